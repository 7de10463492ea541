"""What the course shows of a real Byzantine group's run: who lied, and what each member decided."""

from collections.abc import Iterator

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.byzantine import Decision
from faultlab.course.facts.consensus import agreement_facts, decision_facts
from faultlab.course.run import Value
from faultlab_operator.systems.course import FinishedRun, Moment, Teaching


def _facts(run: FinishedRun) -> dict[str, Value]:
    by_member = [(event.subject or "", event) for event in run.events]
    return decision_facts(run.operations) | agreement_facts(by_member)


def _moments(run: FinishedRun) -> Iterator[Moment]:
    """Yields a cue for every decision, because a fork may show only in the last one."""
    for event, decision in with_facts(run.events, Decision):
        yield Moment(event.time_ns or 0, f"{event.subject} decides {decision.value}.")


def _caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns the value that the member has decided by this time, or ""."""
    for event, decision in with_facts(run.events, Decision):
        if event.subject == member and (event.time_ns or 0) <= at_ns:
            return decision.value
    return ""


TEACHING = Teaching(facts=_facts, moments=_moments, caption=_caption, term="view", retold=Decision.EVENTS)
