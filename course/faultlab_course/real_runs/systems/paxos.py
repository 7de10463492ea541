"""What the course shows of a real Paxos group's run: the values that its clients were given."""

from collections.abc import Iterator

from faultlab_course.facts.consensus import compute_decision_facts
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun, Teaching
from faultlab_course.run import Message


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields a cue for the first proposal that got another client's value, and for the next with a third
    value.
    """
    answered = [op for op in run.operations if op.f == "propose" and op.outcome == "ok"]
    answered.sort(key=lambda op: op.completed or 0)
    first = next((op for op in answered if op.result != op.value), None)
    if first is None:
        return
    later = [op for op in answered[answered.index(first) :] if op.result != first.result]
    for op in (first, *later[:1]):
        arrow = Message(source=op.last_member or "", target=CLIENTS, label=str(op.result))
        text = f"A client proposes {op.value}, and is told that {op.result} is chosen."
        yield Cue(op.completed or op.start, text, (arrow,))


TEACHING = Teaching(
    facts=lambda run: compute_decision_facts(run.operations), moments=_iter_cues, term="ballot"
)
