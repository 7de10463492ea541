"""Tells users how to reach a pod, in the two places where they see its IP address.

The address exists only inside the embedded world. Dialled from outside, it leaves by the machine's default
route and may reach somebody else. Objects, and the default columns, are the same as on a cluster.
"""

from __future__ import annotations

from aiohttp import web

from faultlab_embedded.kinds.columns import Column

ACCESS_COLUMN = Column(
    name="Access",
    value=lambda _: "IP is internal: use faultlab connect, port-forward or exec",
    description="How to reach the pod from this machine.",
    priority=1,
)
"""An extra column for `get pods -o wide`. A warning would also appear without `-o wide`, which sends the same
request."""

ACCESS_WARNING = (
    "pod IPs exist only inside the embedded world; from this machine use `faultlab connect STORE`, "
    "`faultlab port-forward POD PORT` or `faultlab exec POD -- COMMAND`"
)


def is_describe(request: web.Request) -> bool:
    """Returns whether the request comes from `kubectl describe` or `faultlab describe`.

    Both name their subcommand in a header (KEP-859).
    """
    return request.headers.get("Kubectl-Command", "").endswith(" describe")
