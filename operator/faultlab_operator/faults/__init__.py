"""The faults of the lab: each kind has a folder here and a line in FAULTS.

`contract.FaultKind` is all that the shared lifecycle (`reconciler`) and the rest of the operator know
of a kind; they look it up in the table.
"""

from collections.abc import Iterator
from typing import Any, Final

from faultlab_operator.faults import clock, disk, http, lie, network, node, partition, pod, process, stress
from faultlab_operator.faults.contract import FaultKind
from faultlab_operator.faults.verdict_hooks import Comparison
from faultlab_operator.systems.checks import Check

FAULTS: Final[dict[str, FaultKind[Any]]] = {
    fault.resource.kind_name: fault
    for fault in (
        partition.FAULT,
        process.FAULT,
        clock.FAULT,
        network.FAULT,
        disk.FAULT,
        stress.FAULT,
        lie.FAULT,
        pod.FAULT,
        http.FAULT,
        node.FAULT,
    )
}
"""All faults, by the kind of their resource."""


def _iter_checks() -> Iterator[Check[Comparison]]:
    """Yields the verdict checks that the kinds of fault contribute."""
    for kind in FAULTS.values():
        yield from kind.verdict_hooks.checks


FAULT_CHECKS: Final = {check.name: check for check in _iter_checks()}
"""The checks that kinds of fault declare, by name."""


def list_kinds_for_check(name: str) -> list[str]:
    """Returns the kinds that measure what this check of FAULT_CHECKS needs."""
    check = FAULT_CHECKS[name]
    if check in http.FAULT.verdict_hooks.checks:
        return [kind_name for kind_name, kind in FAULTS.items() if kind.relays is not None]
    return [kind_name for kind_name, kind in FAULTS.items() if check in kind.verdict_hooks.checks]
