"""DiskFault: members' disks are slow or full, fail, lose unsynced writes or corrupt files."""

from typing import Any, Final

from faultlab_operator.faults.contract import FaultKind, NemesisFault, UiAction, Verb
from faultlab_operator.faults.disk.disks import choose, choose_verb, get_label, injections
from faultlab_operator.faults.disk.resource import DiskFault
from faultlab_operator.faults.roles import get_targets
from faultlab_operator.faults.traced.counters import measure, prove


def _make_spec(members: list[str], **action: object) -> dict[str, Any]:
    """Returns the spec of a DiskFault that applies `action` to the named members."""
    return {"target": {"members": members}, "action": action}


FAULT: Final = FaultKind(
    resource=DiskFault,
    verb=Verb("disturb the disk of", "disturbs the disk of", "disturbed the disk of"),
    needs="disk",
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    measure=measure,
    makes=get_label,
    verb_for=choose_verb,
    gestures=(
        UiAction("slowDisk", "Slow disk", "member", lambda member: _make_spec([member], slow="200ms")),
        UiAction("fullDisk", "Full disk", "member", lambda member: _make_spec([member], full=True)),
    ),
    nemesis=(
        NemesisFault(
            "slowDisk",
            lambda members, rng: _make_spec(members, slow=f"{rng.randint(20, 200)}ms"),
            needs_minority=False,
        ),
        NemesisFault("fullDisk", lambda members, _: _make_spec(members, full=True), needs_minority=False),
        NemesisFault("fsyncError", lambda members, _: _make_spec(members, error="EIO"), needs_minority=False),
        NemesisFault(
            "flipBits",
            lambda members, _: _make_spec(members, flipBits=1) | {"path": "/"},
            needs_checksums=True,
        ),
    ),
)
