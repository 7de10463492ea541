"""The doubts, figures and notes that a user's own client adds to a store's run. Pure."""

from collections.abc import Iterator

from faultlab.contract.locustfile.left_behind import describe_miss
from faultlab.contract.summary import Figure
from faultlab.history.operations import CAS_MISMATCH
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.own_client.contents import DUPLICATES
from faultlab_operator.judge.own_client.ending import select_last_reads
from faultlab_operator.judge.own_client.workloads import COLLECTIONS
from faultlab_operator.judge.validity import failed_to_start


def find_client_doubts(run: RecordedRun) -> Iterator[Reason]:
    """Yields the doubts about the user's own client. Yields nothing for the lab's own clients."""
    if run.contents is None or failed_to_start(run.record):
        return
    problems, final_reads, misses, assertions = run.client_notes
    for miss in misses:
        yield doubts.MISSING_FILES.make_reason(miss=describe_miss(miss))
    if mistake := next((problem for problem in problems if problem.what == "mistake"), None):
        yield doubts.CLIENT_MISTAKE.make_reason(mistake=mistake.message)
    if restart := next((problem for problem in problems if problem.what == "restart"), None):
        yield doubts.CLIENT_RESTARTED.make_reason(why=restart.message)
    if write := run.contents.failed_write_read:
        cause = "it returned False" if write.error == CAS_MISMATCH else f"of {write.error}"
        yield doubts.FAILED_WRITE_READ.make_reason(
            f=write.f, time=format_history_time(write.start), why=cause
        )
    # An assertion may have rejected the responses, and then more time would not help.
    if final_reads is not None and not assertions and not select_last_reads(run.operations, final_reads):
        yield doubts.FINAL_READS_UNANSWERED.make_reason()


def build_client_figures(run: RecordedRun) -> tuple[Figure, ...]:
    """Returns the figure for duplicated values.

    They are counted in every run, but fail only one that forbids them.
    """
    if run.contents is None or run.record.workload not in COLLECTIONS or not run.contents.checked:
        return ()
    duplicates = run.contents.violations.get(DUPLICATES)
    return (Figure("duplicates", "Duplicated values", duplicates.total if duplicates else 0),)


def build_client_notes(run: RecordedRun) -> tuple[str, ...]:
    """Returns a note on duplicated values if there were some and no expectation mentions them."""
    duplicates = run.contents.violations.get(DUPLICATES) if run.contents else None
    expect = run.record.scenario_spec.expect
    if duplicates is None or any(
        entry.check == DUPLICATES or entry.anomaly == "duplicatedValues" for entry in expect
    ):
        return ()
    return (
        f"{format_count(duplicates.total, 'value')} appeared more than once. Drivers resend by themselves, "
        f"so that fails a run only if it expects {DUPLICATES}.",
    )
