"""HTTP faults: an unprivileged process in a pod's network carries the connections to one of its ports.

    caller --> nftables tproxy --> relay --> the pod's server

`client` runs in the agent and controls the process in `main` with `messages`. A `connection` passes bytes on,
and lets `http1` or `http2` parse them. Those two consult the `rules` about what to do to each request.
"""
