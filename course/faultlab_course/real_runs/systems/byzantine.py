"""What the course shows of a real Byzantine group's run: who lied, and what each member decided."""

from collections.abc import Iterator

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.byzantine import Decision
from faultlab_course.facts.consensus import compute_agreement_facts, compute_decision_facts
from faultlab_course.real_runs.teaching import Cue, FinishedRun, Teaching
from faultlab_course.run import Value


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about the decisions that clients saw, and about the members' agreement."""
    by_member = [(event.subject or "", event) for event in run.events]
    return compute_decision_facts(run.operations) | compute_agreement_facts(by_member)


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields a cue for every decision, because a fork may show only in the last one."""
    for event, decision in with_facts(run.events, Decision):
        yield Cue(event.time_ns or 0, f"{event.subject} decides {decision.value}.")


def _get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns the value that the member has decided by this time, or ""."""
    for event, decision in with_facts(run.events, Decision):
        if event.subject == member and (event.time_ns or 0) <= at_ns:
            return decision.value
    return ""


TEACHING = Teaching(
    facts=_compute_facts,
    moments=_iter_cues,
    caption=_get_caption,
    term="view",
    covered_events=Decision.EVENTS,
)
