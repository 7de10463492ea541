"""The registry's HTTP API, with kube-apiserver's paths, formats and streams.

Deliberate differences from Kubernetes:
- Any valid token may do anything. RBAC objects and NetworkPolicies are stored but not enforced.
- Responses are JSON or YAML; protobuf is read but never written. OpenAPI is v3 only.
- Lists always read the current state, even when continued. Asking for an exact older version gives 410.
- Field ownership starts with the first apply of an object (see `store.patches.apply`).
- CRD conversion between versions changes only apiVersion. A CRD is Established as soon as it is stored.
- A pod is bound by patching spec.nodeName. pods/proxy and services/proxy do not upgrade connections.
- CEL rules run without a cost limit. Schemas are checked for being structural only as far as this server
  relies on it.
- Events are limited by number, besides expiring after an hour.

The real control plane could run without root too. But it starts more slowly, needs more memory and a large
download, and would still need a kubelet. The node calls this server's store in the same process, and a
simulated run admits its manifests with that store on any operating system.
"""
