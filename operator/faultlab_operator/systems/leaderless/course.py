"""The facts that a real run of a QuorumStore adds to a lesson."""

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.stores import Repairs
from faultlab.course.facts.stores import copy_facts, repair_facts
from faultlab.course.run import Value
from faultlab_operator.systems.course import FinishedRun, Teaching, partition_facts


def _facts(run: FinishedRun) -> dict[str, Value]:
    reports = [report for event in run.events if (report := facts_of(event, Repairs))]
    return copy_facts(run.operations, run.fault) | repair_facts(reports) | partition_facts(run)


TEACHING = Teaching(facts=_facts)
