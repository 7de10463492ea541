"""The container runtime: starts processes in namespaces and reaps them."""
