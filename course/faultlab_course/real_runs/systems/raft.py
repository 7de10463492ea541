"""The facts that a real Raft cluster's run adds to a lesson. They match those of a simulated run."""

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import StatusSample
from faultlab_course.facts.consensus import (
    compute_counter_facts,
    compute_election_facts,
    compute_foreign_facts,
)
from faultlab_course.facts.stores import compute_clock_facts
from faultlab_course.real_runs.teaching import FinishedRun, Teaching, compute_partition_facts
from faultlab_course.run import Value


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about elections since the fault, client results, lag, clocks and the
    partition.
    """
    start_ns = run.fault[0] if run.fault else 0
    since_fault = [event for event in run.events if (event.time_ns or 0) >= start_ns]
    facts = (
        compute_election_facts(since_fault)
        | compute_counter_facts(run.operations)
        | compute_foreign_facts(run.operations)
    )
    # Only a leader reports the lag, and only in a run that expects something of it.
    samples = [sample.counters for _, sample in with_facts(since_fault, StatusSample)]
    if lags := [counters["lag"] for counters in samples if "lag" in counters]:
        facts["follower_lag"] = int(max(lags))
    if stamps := [event.clocks for event in run.events if event.clocks and event.weight != "checkpoint"]:
        facts |= compute_clock_facts(stamps)
    return facts | compute_partition_facts(run)


def _get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns the size of the member's latest vector clock by this time, as `vector of 3`; "" without one."""
    for event in reversed(run.events):
        if event.clocks and event.subject == member and (event.time_ns or 0) <= at_ns:
            return f"vector of {len(event.clocks.vector)}"
    return ""


TEACHING = Teaching(facts=_compute_facts, caption=_get_caption)
