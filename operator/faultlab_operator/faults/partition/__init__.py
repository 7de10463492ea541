"""NetworkPartition: temporarily cuts the links between a system's members."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, UiAction, Variant, Verb
from faultlab_operator.faults.partition.cuts import get_affected_pods, injections
from faultlab_operator.faults.partition.newcomers import admit_newcomers
from faultlab_operator.faults.partition.proof import prove
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.partition.selection import OBSTACLES, choose

FAULT: Final = FaultKind(
    resource=NetworkPartition,
    verb=Verb("cut", "cuts", "cut"),
    needs="nftables",
    # The spec does not say which addresses the pods have: in a run, it is the agent that refuses.
    variants=(Variant("IPv6 pods", ("nftables-ipv6",), lambda _: False),),
    choose=choose,
    admit=admit_newcomers,
    touches=get_affected_pods,
    injections=injections,
    prove=prove,
    probes_links=True,
    covers_predecessors=True,
    obstacles=OBSTACLES,
    gestures=(
        UiAction(
            "cut",
            "Cut off",
            "member",
            lambda member: {"topology": {"type": "isolate", "with": {"members": [member]}}},
        ),
        UiAction(
            "cutEdge",
            "Cut this way",
            "edge",
            lambda source, target: {
                "topology": {
                    "type": "oneWay",
                    "with": {"members": [source]},
                    "towards": {"members": [target]},
                }
            },
        ),
    ),
)
