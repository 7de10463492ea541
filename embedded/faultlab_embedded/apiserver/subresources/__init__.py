"""Subresources: logs, eviction, exec, attach, port-forward, proxy and scale."""
