"""NetworkPartition: temporarily cuts the links between a system's members."""

from typing import Any, Final

from faultlab_operator.faults.contract import FaultKind, NemesisFault, UiAction, Variant, Verb
from faultlab_operator.faults.partition.cuts import get_affected_pods, injections
from faultlab_operator.faults.partition.proof import prove
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.partition.selection import OBSTACLES, choose


def _make_minority_spec(members: list[str], direction: str = "both") -> dict[str, Any]:
    """Returns the spec of a NetworkPartition that cuts exactly these members off as a minority."""
    return {
        "topology": {
            "type": "minority",
            "with": {"members": members},
            "size": len(members),
            "direction": direction,
        }
    }


FAULT: Final = FaultKind(
    resource=NetworkPartition,
    verb=Verb("cut", "cuts", "cut"),
    needs="nftables",
    # The spec does not say which addresses the pods have: in a run, it is the agent that refuses.
    variants=(Variant("IPv6 pods", ("nftables-ipv6",), lambda _: False),),
    choose=choose,
    touches=get_affected_pods,
    injections=injections,
    prove=prove,
    probes_links=True,
    obstacles=OBSTACLES,
    nemesis=(
        NemesisFault("partition", lambda members, _: _make_minority_spec(members)),
        NemesisFault("oneWay", lambda members, rng: _make_minority_spec(members, rng.choice(("in", "out")))),
        NemesisFault("flapping", lambda members, _: {**_make_minority_spec(members), "flapping": {}}),
    ),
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
