"""Network faults: packets that arrive in a pod take a detour through the node's shaper process.

    pod: eth0 --nftables fwd--> faultlabXXXXXX ==veth==> shaper's own network: drop, hold, change
    pod: IP stack <------------ faultlabXXXXXX <=veth===

Packets to hosts outside the cluster take a second such detour when they leave, and then go on through eth0.

The network injector drives the `shaper`, which sets up a `detour` in each pod and passes the
packets through a `pipeline` of `traffic.stages`. The shaper imports no injector, so it starts quickly.

A netem qdisc would outlive the agent, and many kernels lack it. A packet that its sender's kernel drops is
also reported to TCP, which resends it at once. NFQUEUE throttles the sender of a delayed packet, and drops
what it holds whenever a chain in the pod is deleted. The price is that affected packets pass through Python.
"""
