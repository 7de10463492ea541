"""LieFault: members of the lab's own systems lie."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, Verb
from faultlab_operator.faults.lie.lies import OBSTACLES, choose, get_targets, injections, prove, verb_for
from faultlab_operator.faults.lie.resource import LieFault

FAULT: Final = FaultKind(
    resource=LieFault,
    verb=Verb("make", "makes", "made", "lie"),
    verb_for=verb_for,
    needs="lie",
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    obstacles=OBSTACLES,
    makes=lambda _: "lying",
)
