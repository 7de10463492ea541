"""The facts that a real run of a QuorumStore adds to a lesson."""

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.stores import Repairs
from faultlab_course.facts.stores import compute_copy_facts, compute_repair_facts
from faultlab_course.real_runs.teaching import FinishedRun, Teaching, compute_partition_facts
from faultlab_course.run import Value


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about the run's copies, repairs and partition."""
    reports = [report for event in run.events if (report := facts_of(event, Repairs))]
    return (
        compute_copy_facts(run.operations, run.fault)
        | compute_repair_facts(reports)
        | compute_partition_facts(run)
    )


TEACHING = Teaching(facts=_compute_facts)
