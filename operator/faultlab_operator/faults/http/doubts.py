"""Declares the doubts about an HttpFault and its relays. `validity` finds them."""

from typing import Final

from faultlab_operator.faults.http.amplification import AMPLIFICATION
from faultlab_operator.runs.doubt import Doubt

NO_REQUEST_AFFECTED: Final = Doubt(
    name="noRequestAffected",
    condition="An HTTP fault affected no request: none arrived, none matched, or the port uses TLS.",
    template="{fault} affected no request, so it tested nothing: {why}",
    remedy="choose a port without TLS, and requests that the load causes",
    invalidates=True,
    explains=AMPLIFICATION.name,
)
RELAY_LOST: Final = Doubt(
    name="relayLost",
    condition="The relay of an HTTP fault, or its node's agent, ended during the run.",
    template="the HTTP relay in {pods} ended during the run: its connections broke, and new ones went "
    "straight to the server; {remedy}",
    remedy="read the log of the node's agent, and run it again",
    invalidates=True,
)
RELAY_BROKE_CALLS: Final = Doubt(
    name="relayBrokeCalls",
    condition="While the load ran, an HTTP fault ended an older connection that was in use, or its relay "
    "reached a limit.",
    template="the lab itself reset {connections} in use, because a relay came after them or was at its "
    "limit; {remedy}",
    remedy="replace no target while the load runs, and use fewer connections",
    invalidates=True,
)
RELAY_SATURATED: Final = Doubt(
    name="relaySaturated",
    condition="The relay of an HTTP fault used nearly a whole core.",
    template="a relay of {fault} used {percent}% of a core, so the lab may have slowed the requests: "
    "{remedy}",
    remedy="use a lower rate, or more replicas",
    invalidates=True,
)
RELAY_BYPASSED: Final = Doubt(
    name="relayBypassed",
    condition="During an HTTP fault, requests reached its pods on connections older than the relay.",
    template="{size} of requests escaped {fault} on older connections: {remedy}",
    remedy="leave `openConnections: keep` out, and replace no target during the fault",
    invalidates=False,
)

DOUBTS: Final = (NO_REQUEST_AFFECTED, RELAY_LOST, RELAY_BROKE_CALLS, RELAY_SATURATED, RELAY_BYPASSED)
