"""Each exercise passes right answers however they are written, and draws a disaster for wrong ones."""

import textwrap

import pytest

from faultlab_course.exercises import list_exercises
from faultlab_course.exercises.checking import check

pytestmark = pytest.mark.slow

EXERCISES = {exercise.name: exercise for exercise in list_exercises()}
KEY = "return f'{order.id}:{action}'"
ONCE = "return await self.commit(order, once(key), *effects)"
FREE = "voted_for in (None, request.sender)"
UP_TO_DATE = "(request.last_term, request.last_index) >= (last_term, last_index)"
PROMISED = "DurableState(ballot, state.accepted, state.value)"
HAVE = "have = [p for p in promises if p.value is not None]\n"
WAIT = "if len(replies) < quorum: return None\n"

Answer = str | tuple[str, ...]
"""The body of each of an exercise's functions."""

RIGHT: dict[str, list[Answer]] = {
    "lamport-clock": ["if received > own:\n    own = received\nreturn own + 1"],
    "vector-clocks": [
        "a, b = self.vector, other.vector\nreturn a != b and all(n <= b.get(h, 0) for h, n in a.items())"
    ],
    "quorum-read": [WAIT + "return max(replies, key=lambda reply: reply.timestamp)"],
    "last-writer-wins": [
        "return ours if (ours.timestamp, theirs.actor) > (theirs.timestamp, ours.actor) else theirs",
        "return max(ours, theirs, key=lambda v: (v.timestamp, v.value))",
    ],
    "causal-delivery": [
        "for site in causes:\n    if site not in applied or applied[site] < causes[site]:\n"
        "        return False\nreturn True"
    ],
    "idempotent-consumer": [
        ("return action + ' of ' + order.id", "return await self.commit(order, *effects, once(key))")
    ],
    "commit-decision": ["return sum(votes.values()) == len(participants)"],
    "paxos-promise": [
        "if ballot > state.ballot:\n    return DurableState(ballot, state.accepted, state.value)\nreturn None"
    ],
    "paxos-value": [HAVE + "return sorted(have, key=lambda p: p.accepted)[-1].value if have else own"],
    "raft-vote": [
        "if voted_for is not None: return False\n"
        "if request.last_term != last_term: return request.last_term > last_term\n"
        "return request.last_index >= last_index"
    ],
    "raft-commit": [
        "return max([commit] + [n for n in range(commit + 1, replicated + 1) if term_of(n) == current_term])"
    ],
}

WRONG: dict[str, list[tuple[Answer, str]]] = {
    "lamport-clock": [
        ("return own + 1", "clock condition"),
        ("return received + 1", "clock condition"),
        ("return max(own, received)", "clock condition"),
        ("return max(own, received + 1)", "clock condition"),
        ("return max(own + 1, received)", "clock condition"),
        ("return own + received + 1", "no needless jumps"),
    ],
    "vector-clocks": [
        ("return False", "causality"),
        ("return self.lamport < other.lamport", "causality"),
        ("return sum(self.vector.values()) < sum(other.vector.values())", "causality"),
        ("return all(n < other.vector.get(h, 0) for h, n in self.vector.items())", "causality"),
        ("return all(n <= other.vector.get(h, 0) for h, n in self.vector.items())", "causality"),
        ("return any(n < other.vector.get(h, 0) for h, n in self.vector.items())", "causality"),
        (
            "a, b = self.vector, other.vector\nreturn a != b and all(a[h] <= b[h] for h in a if h in b)",
            "causality",
        ),
    ],
    "quorum-read": [
        ("return None", "liveness"),
        ("return max(replies, key=lambda r: r.timestamp)", "fresh reads"),
        (WAIT + "return replies[0]", "fresh reads"),
        (WAIT + "return replies[-1]", "fresh reads"),
        (WAIT + "return max(replies, key=lambda r: r.values)", "fresh reads"),
        (WAIT + "return max(replies, key=lambda r: (bool(r.values), r.timestamp))", "fresh reads"),
        (WAIT + "return replies[0] if replies[0] == replies[1] else None", "liveness"),
        ("return max(replies, key=lambda r: r.timestamp) if len(replies) > quorum else None", "liveness"),
    ],
    "last-writer-wins": [
        ("return ours", "convergence"),
        ("return theirs", "convergence"),
        ("return ours if ours.timestamp >= theirs.timestamp else theirs", "convergence"),
        ("return ours if ours.timestamp > theirs.timestamp else theirs", "convergence"),
        (
            "return ours if ours.timestamp > theirs.timestamp or ours.actor > theirs.actor else theirs",
            "convergence",
        ),
        ("return max(ours, theirs, key=lambda v: v.value)", "last writer wins"),
        ("return min(ours, theirs)", "last writer wins"),
    ],
    "causal-delivery": [
        ("return True", "causal order"),
        ("return False", "liveness"),
        ("return not causes or any(t <= applied.get(s, 0) for s, t in causes.items())", "causal order"),
        ("return all(s in applied for s in causes)", "causal order"),
        ("return all(t <= applied[s] for s, t in causes.items() if s in applied)", "causal order"),
        ("return all(t <= applied.get(s, 0) + 1 for s, t in causes.items())", "causal order"),
        ("return max(causes.values(), default=0) <= max(applied.values(), default=0)", "causal order"),
        ("return sum(causes.values()) <= sum(applied.values())", "causal order"),
        ("return all(t < applied.get(s, 0) for s, t in causes.items())", "liveness"),
        ("return all(t == applied.get(s, 0) for s, t in causes.items())", "liveness"),
    ],
    "idempotent-consumer": [
        ((KEY, "return await self.commit(order, *effects)"), "effects once"),
        ((KEY, "return TransactionResult('duplicate')"), "liveness"),
        (("return order.id", ONCE), "liveness"),
        ((KEY, "return await self.commit(order, once(key), *effects[1:])"), "atomicity"),
        (("return f'{order.customer}/{order.item}/{action}'", ONCE), "liveness"),
        (("import uuid\nreturn str(uuid.uuid4())", ONCE), "effects once"),
        (
            (
                KEY,
                "seen = globals().setdefault('seen', set())\n"
                "if key in seen: return TransactionResult('duplicate')\n"
                "seen.add(key)\nreturn await self.commit(order, *effects)",
            ),
            "effects once",
        ),
        (
            (
                KEY,
                "noted = await self.commit(order, once(key))\n"
                "return noted if noted.refusal else await self.commit(order, *effects)",
            ),
            "liveness",
        ),
        (
            (KEY, "await self.commit(order, *effects)\nreturn await self.commit(order, once(key))"),
            "effects once",
        ),
    ],
    "commit-decision": [
        ("return False", "liveness"),
        ("return all(votes.values())", "atomicity"),
        ("return any(votes.values())", "atomicity"),
        ("return all(votes) and len(votes) == len(participants)", "atomicity"),
        ("return sum(votes.values()) > len(participants) / 2", "atomicity"),
        ("return all(votes.get(each, False) for each in participants[1:])", "atomicity"),
        ("return all(votes.get(each, False) for each in participants[:-1])", "atomicity"),
    ],
    "paxos-promise": [
        ("return None", "liveness"),
        ("return DurableState(ballot, state.accepted, state.value)", "agreement"),
        ("return state if ballot >= state.ballot else None", "agreement"),
        ("return DurableState(ballot) if ballot >= state.ballot else None", "agreement"),
        ("return DurableState(ballot, ballot, state.value) if ballot >= state.ballot else None", "agreement"),
        ("return DurableState(ballot, value=state.value) if ballot >= state.ballot else None", "agreement"),
        (
            f"return {PROMISED} if ballot > state.accepted else None",
            "agreement",
        ),
        (
            f"return {PROMISED} if ballot[0] >= state.ballot[0] else None",
            "agreement",
        ),
        (
            "return DurableState(ballot) if ballot > state.ballot and state.value is None else None",
            "liveness",
        ),
    ],
    "paxos-value": [
        ("return None", "liveness"),
        ("return own", "agreement"),
        ("return b'green'", "validity"),
        (HAVE + "return have[0].value if have else own", "agreement"),
        (HAVE + "return have[-1].value if have else own", "agreement"),
        (HAVE + "return max(p.value for p in have) if have else own", "agreement"),
        (HAVE + "return min(have, key=lambda p: p.accepted).value if have else own", "agreement"),
        (HAVE + "return max(have, key=lambda p: p.accepted[0]).value if have else own", "agreement"),
        (
            HAVE + "votes = [p.value for p in have]\n"
            "return max(have, key=lambda p: (votes.count(p.value), p.accepted)).value if have else own",
            "agreement",
        ),
    ],
    "raft-vote": [
        ("return False", "liveness"),
        (f"return {FREE}", "leader completeness"),
        (f"return {UP_TO_DATE} and voted_for in (None, request.sender, request.to)", "election safety"),
        (f"return {UP_TO_DATE}", "election safety"),
        (f"return {FREE} and request.last_index >= last_index", "leader completeness"),
        (f"return {FREE} and request.last_term >= last_term", "leader completeness"),
        (
            f"return {FREE} and (request.last_index, request.last_term) >= (last_index, last_term)",
            "leader completeness",
        ),
        (
            f"return {FREE} and (request.last_term > last_term or request.last_index >= last_index)",
            "leader completeness",
        ),
        (
            f"return {FREE} and (request.term, request.last_index) >= (last_term, last_index)",
            "leader completeness",
        ),
        (
            f"return {FREE} and request.last_term >= last_term and request.last_index >= last_index",
            "liveness",
        ),
        (f"return {FREE} and (request.last_term, request.last_index) > (last_term, last_index)", "liveness"),
    ],
    "raft-commit": [
        ("return commit", "liveness"),
        ("return replicated", "leader completeness"),
        ("return replicated if term_of(replicated) <= current_term else commit", "leader completeness"),
        ("return replicated if term_of(commit) == current_term else commit", "liveness"),
        ("return replicated - 1 if term_of(replicated) == current_term else commit", "liveness"),
        ("return replicated + 1 if term_of(replicated) == current_term else commit", "commitment"),
    ],
}


def filled_in(name: str, answer: Answer) -> str:
    """Returns the exercise's stub, as a student would complete it."""
    code = EXERCISES[name].stub
    for body in [answer] if isinstance(answer, str) else answer:
        code = code.replace("    raise NotImplementedError", textwrap.indent(body, "    "), 1)
    return code


def test_each_exercise_has_answers_of_both_kinds_here() -> None:
    assert len(EXERCISES) >= 8
    assert list(RIGHT) == list(WRONG) == list(EXERCISES)
    for answers in WRONG.values():
        invariants = [invariant for _, invariant in answers]
        assert len(invariants) - invariants.count("liveness") >= 2


@pytest.mark.parametrize("name", EXERCISES)
def test_the_solution_passes(name: str) -> None:
    result = check(name, EXERCISES[name].solution)
    assert result.outcome == "passed", result.message


@pytest.mark.parametrize("name", EXERCISES)
def test_the_stub_fails_and_points_to_the_line_to_write(name: str) -> None:
    stub = EXERCISES[name].stub
    result = check(name, stub)
    assert result.outcome == "unwritten"
    assert result.line is not None
    assert stub.splitlines()[result.line - 1] == "    raise NotImplementedError"
    assert check(name, stub.replace("raise NotImplementedError", "pass")).outcome in ("error", "disaster")


@pytest.mark.parametrize(("name", "answer"), [(name, answer) for name in RIGHT for answer in RIGHT[name]])
def test_a_right_answer_in_other_words_passes(name: str, answer: Answer) -> None:
    result = check(name, filled_in(name, answer))
    assert result.outcome == "passed", result.message


@pytest.mark.parametrize(
    ("name", "answer", "invariant"), [(name, *case) for name in WRONG for case in WRONG[name]]
)
def test_a_wrong_answer_gets_a_small_disaster(name: str, answer: Answer, invariant: str) -> None:
    result = check(name, filled_in(name, answer))
    assert (result.outcome, result.invariant) == ("disaster", invariant), result.message
    assert result.run is not None
    assert 3 <= len(result.run.steps) <= 25
    assert result.run.steps[-1].text == result.message
    assert any(member.tone == "bad" for member in result.run.steps[-1].members)
    for step in result.run.steps:
        names = {member.name for member in step.members}
        assert all({message.source, message.target} <= names for message in step.messages)
        assert all(len(member.caption) <= 16 for member in step.members)
