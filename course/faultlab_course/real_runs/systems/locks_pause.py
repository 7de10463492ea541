"""Finds the pause of a lock's holder in a run, which the course's lessons on locks are about. Pure."""

from typing import Final, NamedTuple

from faultlab.history.operations import Operation
from faultlab_course.errors import CourseError
from faultlab_course.real_runs.teaching import FinishedRun, InjectedFault
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.locks.tenures import Tenure, extract_tenures

CLOCK_MARGIN_NS: Final = 5 * NS_PER_MS
"""The recorded times of a pause are slightly off, so the holder's own steps are kept this far outside it."""


class HolderPause(NamedTuple):
    """A pause of the client that had the lock."""

    fault: InjectedFault
    tenure: Tenure
    """The tenure that the pause interrupted."""
    others: list[Tenure]
    """The tenures that began during the pause."""
    write: Operation | None
    """The write of the interrupted tenure."""

    @property
    def began_ns(self) -> int:
        """When the interrupted tenure began; at the latest `CLOCK_MARGIN_NS` before the pause."""
        return min(self.tenure.from_ns, self.fault.start_ns - CLOCK_MARGIN_NS)

    @property
    def written_ns(self) -> int:
        """When the holder got the reply to its write; at the earliest `CLOCK_MARGIN_NS` after the pause."""
        return max((self.write and self.write.completed) or 0, self.fault.end_ns + CLOCK_MARGIN_NS)

    def has_run_out(self, at_ns: int) -> bool:
        """Returns whether the lease of the interrupted tenure has expired by this time."""
        return self.tenure.expired and (self.tenure.until_ns or 0) <= at_ns


def find_holder_pause(run: FinishedRun) -> HolderPause | None:
    """Returns the first pause that hit a holder of the lock, or None.

    The result has the interrupted tenure, its write, and the tenures that began before the holder resumed.
    """
    tenures = extract_tenures(run.operations).values()
    for fault in run.faults:
        middle_ns = (fault.start_ns + fault.end_ns) // 2
        of_targets = [
            tenure for tenure in tenures if tenure.pod in fault.record.onsets and tenure.from_ns < middle_ns
        ]
        if fault.record.action == "pause" and of_targets:
            interrupted = of_targets[-1]
            write = find_write(run, interrupted)
            resumed_ns = fault.end_ns if write is None else min(write.start, fault.end_ns)
            others = [tenure for tenure in tenures if interrupted.from_ns < tenure.from_ns < resumed_ns]
            return HolderPause(fault, interrupted, others, write)
    return None


def find_write(run: FinishedRun, tenure: Tenure) -> Operation | None:
    """Returns the answered write to the storage that was made during a tenure, or None."""
    writes = (op for op in run.operations if op.f == "guarded" and op.outcome == "ok")
    return next((write for write in writes if write.value == tenure.name), None)


def is_accepted(write: Operation) -> bool:
    """Returns whether the register that checks fencing tokens accepted the write."""
    return bool(write.result[2])


def find_member(run: FinishedRun, suffix: str) -> str:
    """Returns the full name of the member whose name ends in `-SUFFIX`.

    Raises CourseError if there is none.
    """
    for member in run.members:
        if member.endswith(f"-{suffix}"):
            return member
    raise CourseError(
        f"the run's record has no member whose name ends in -{suffix}, which every LockComparison has, so it "
        "cannot show this lesson. Run it again"
    )
