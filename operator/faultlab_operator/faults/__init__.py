"""The faults of the lab: each kind has a folder here and a line in FAULTS.

`contract.FaultKind` is all that the shared lifecycle (`reconciler`) and the rest of the operator know
of a kind; they look it up in the table.
"""

from typing import Any, Final

from faultlab_operator.faults import clock, disk, http, lie, network, partition, pod, process, stress
from faultlab_operator.faults.contract import FaultKind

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
    )
}
"""All faults, by the kind of their resource."""
