"""The facts that a real run of a QuorumStore adds to a lesson."""

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.stores import Repairs
from faultlab.course.facts.stores import compute_copy_facts, compute_repair_facts
from faultlab.course.run import Value
from faultlab_operator.systems.course import FinishedRun, Teaching, compute_partition_facts


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about the run's copies, repairs and partition."""
    reports = [report for event in run.events if (report := facts_of(event, Repairs))]
    return (
        compute_copy_facts(run.operations, run.fault)
        | compute_repair_facts(reports)
        | compute_partition_facts(run)
    )


TEACHING = Teaching(facts=_compute_facts)
