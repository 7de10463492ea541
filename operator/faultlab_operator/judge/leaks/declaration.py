"""Declares `noLeaks`. The Scenario's model imports this module, so it imports little."""

from typing import Final

from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check

DEFAULT_DRAIN_TIMEOUT: Final = Duration("30s")

NO_LEAKS: Final = Check(
    name="noLeaks",
    question="Did each container's memory, file descriptors and threads return to their level before the "
    "faults?",
    details="`tolerance` sets how much growth is allowed, `drainTimeout` how long the run waits, and `of` "
    "selects a workload, pod or container. A container that crashed or has no samples makes it unknown.",
    held="no container leaked",
    violated="a container leaked",
    anomaly="resourceLeak",
    subject="any",
    rule="The usage grew each time that the fault was repeated.",
    remedy="Close connections and end tasks on the error path too.",
    severity=20,
    depends_on_cpu=True,
    options=("of", "tolerance", "drainTimeout"),
    compares_with_start=True,
    by=None,
)


def is_leak_check(entry: ExpectEntry) -> bool:
    """Returns whether an entry of `spec.expect` names `noLeaks` or its anomaly."""
    return entry.check == NO_LEAKS.name or entry.anomaly == NO_LEAKS.anomaly
