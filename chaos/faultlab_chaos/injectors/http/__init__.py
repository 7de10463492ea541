"""Injects HTTP faults: a pod's new connections to one port pass through a process of `faultlab_chaos.relay`.

The `injector` keeps an `interceptor` for each pod and port. The interceptor runs the relay, renews the
`diversion` of new connections to it, and ends the `direct` connections that were open before.
"""
