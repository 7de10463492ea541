"""Judges the members of a store that did not serve again after the faults. Pure."""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from faultlab.text import join_clauses
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry

MAX_DESCRIBED: Final = 5


def select_required(
    problems: Mapping[str, str], expect: Iterable[ExpectEntry], corrupted: Collection[str]
) -> dict[str, str]:
    """Returns the problems of the members that must serve again for a Pass.

    A scenario that expects an anomaly means to break its store, and a member is right to refuse to run on
    corrupted data.
    """
    if any(entry.anomaly and not entry.forbidden for entry in expect):
        return {}
    return {member: problem for member, problem in problems.items() if member not in corrupted}


def describe_members(problems: Mapping[str, str]) -> str:
    """Formats members with their problems, as in `db-0 (it is not ready)`; empty if there are none."""
    described = [f"{member} ({problems[member]})" for member in sorted(problems)]
    return join_clauses(described, MAX_DESCRIBED, ", ")


def find_recovery_doubts(record: RunRecord) -> list[Reason]:
    """Returns a reason against a Pass if a member had to serve again and did not."""
    required = select_required(record.not_serving, record.scenario_spec.expect, record.corrupted)
    return [doubts.MEMBER_NOT_SERVING.make_reason(members=describe_members(required))] if required else []


def describe_excused_members(record: RunRecord) -> list[str]:
    """Returns a note on the members that the run did not wait for, unless their pods already have one."""
    mentioned = set(select_required(record.not_serving, record.scenario_spec.expect, record.corrupted))
    mentioned.update(container.pod for container in record.unready)
    excused = {member: problem for member, problem in record.not_serving.items() if member not in mentioned}
    return [f"The run ended without waiting for {describe_members(excused)}."] if excused else []
