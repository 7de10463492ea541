"""The judge's doubt about a PodFault."""

from typing import Final

from faultlab.contract.run import FaultRecord
from faultlab_operator.runs.doubt import Doubt, Reason

NO_POD_EVICTED: Final = Doubt(
    name="noPodEvicted",
    condition="PodDisruptionBudgets refused all of a fault's evictions.",
    template="a PodDisruptionBudget let {fault} evict no pod, so a drain would hang: {remedy}",
    remedy="run more replicas than the budget requires, or write `action: delete`",
    invalidates=False,
)


def find_untested_doubt(fault: FaultRecord) -> Reason | None:
    """Returns a reason if the fault's evictions were refused, and it removed no pod."""
    if fault.replacement and fault.replacement.refused and not fault.replacement.removed:
        return NO_POD_EVICTED.make_reason(fault=fault.name)
    return None
