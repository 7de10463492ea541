"""Plain Kubernetes manifests in a scenario: what they may contain, and what is created from them."""
