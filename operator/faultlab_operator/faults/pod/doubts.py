"""The judge's doubt about a PodFault."""

from typing import Final

from faultlab_operator.runs.doubt import Doubt

NO_POD_EVICTED: Final = Doubt(
    name="noPodEvicted",
    condition="PodDisruptionBudgets refused all of a fault's evictions.",
    template="a PodDisruptionBudget let {fault} evict no pod, so a drain would hang: {remedy}",
    remedy="run more replicas than the budget requires, or write `action: delete`",
    invalidates=False,
)
