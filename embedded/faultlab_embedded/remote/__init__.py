"""The protocols of `kubectl exec`, `attach`, `cp` and `port-forward`, for server and clients.

Kubernetes has two ways to carry several streams over one connection, and both are here:
- *channels* over WebSocket: one byte that names the channel stands before the data (`channels`). `exec` and
  `attach` of kubectl 1.31 and later, every client in a browser, and `client` here.
- SPDY/3.1 (`spdy`), as it is or tunnelled in WebSocket messages: `port-forward`, and kubectl before 1.31.

`commands` and `ports` do the work above them and do not know which one it is.
"""
