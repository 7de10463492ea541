"""LieFault: members of the lab's own systems lie."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, Verb
from faultlab_operator.faults.lie.lies import OBSTACLES, choose, choose_verb, injections, prove
from faultlab_operator.faults.lie.resource import LieFault
from faultlab_operator.faults.roles import get_targets

FAULT: Final = FaultKind(
    resource=LieFault,
    verb=Verb("make", "makes", "made", "lie"),
    verb_for=choose_verb,
    needs="lie",
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    obstacles=OBSTACLES,
    makes=lambda _: "lying",
)
