"""Injects HTTP faults: a pod's new connections to one port pass through a process of `faultlab_chaos.relay`.

The `injector` keeps an `interceptor` for each pod and port. The interceptor runs the relay, renews the
`diversion` of new connections to it, and ends the `direct` connections that were open before.

A sidecar would need a restart. An nftables `redirect` would need connection tracking, under which older
connections are reset in mid-request or escape unnoticed. The server does not see the caller's address,
because that would need a routing rule, which no lease removes.
"""
