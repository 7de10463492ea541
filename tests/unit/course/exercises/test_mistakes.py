"""Whatever a student's code does, the result is a plain message, and the protocol is itself again."""

import pytest

from faultlab.runtime import logical_clocks
from faultlab_course.exercises import list_exercises
from faultlab_course.exercises.checking import check
from faultlab_course.exercises.student import MAX_OUTPUT_LINES

from tests.support.sentences import Fact, assert_mentions

HEAD = "def lamport_on_receive(own, received):\n"
PROMISE = "from faultlab.systems.paxos.protocol import DurableState\ndef promise(state, ballot):\n"
KEY = "def idempotency_key(order, action):\n  return order.id + action\n"
CONSUMER = KEY + "async def commit_once(self, order, key, effects):\n"


@pytest.mark.parametrize(
    ("code", "line", "words"),
    [
        (HEAD + "  own += 1\n  while True: pass", 3, ["does not seem to end"]),
        (
            HEAD + "  while True:\n    try:\n      while True: pass\n    except: pass",
            2,
            ["does not seem to end"],
        ),
        (
            HEAD + "  import itertools\n  return max(n for n in itertools.count())",
            3,
            ["does not seem to end"],
        ),
        ("\nwhile True: pass", 2, ["does not seem to end"]),
        (HEAD + "  return lamport_on_receive(own, received)", 2, ["calls itself without end"]),
        (HEAD + "  x = 1\n  return own // 0", 3, ["raised ZeroDivisionError"]),
        (HEAD + "  return recieved", 2, ["It was called with `own="]),
        (HEAD + "  raise KeyboardInterrupt", 2, ["raised KeyboardInterrupt"]),
        ("import nowhere", 1, ["No module named 'nowhere'"]),
        (HEAD + "  if own > received\n    return own", 2, ["Python", "expected ':'"]),
        (HEAD + "  x = 1\n\treturn x", 3, ["Python cannot read this"]),
        (HEAD + "  pass\nreturn 1", 3, ["'return' outside function"]),
        (HEAD + "  x = 1\n  return '1'", 3, ["`'1'`", "must return", "int"]),
        (HEAD + "  return own < received", 2, ["must return an int"]),
        (HEAD + "  own += 1", 1, ["ended without `return`"]),
        (HEAD + "  exit()", 2, ["calls `exit()`"]),
        ("import sys\nsys.exit(0)", 2, ["calls `exit()`"]),
        (HEAD + "  return int(input())", 2, ["Nobody can type"]),
        (HEAD + "  for n in range(9000):\n    print(n)", 3, ["prints too much"]),
        ("def lamport_on_receive(own):\n  return own", 1, ["calls your function as"]),
        ("", None, ["must define `def lamport_on_receive(own, received)`"]),
        ("#" * 20_001, None, ["longer than 20,000 characters"]),
    ],
    ids=lambda value: repr(value)[-40:],
)
def test_a_mistake_gets_a_plain_message_with_its_line(code: str, line: int | None, words: list[Fact]) -> None:
    real = logical_clocks.lamport_on_receive
    result = check("lamport-clock", code)
    assert (result.outcome, result.line) == ("error", line), result.message
    assert_mentions(result.message, *words)
    assert logical_clocks.lamport_on_receive is real


@pytest.mark.parametrize(
    ("name", "code", "line", "words"),
    [
        ("paxos-promise", PROMISE + "  return DurableState(7)", 3, "`DurableState` or None"),
        ("paxos-promise", PROMISE + "  state.ballot = ballot", 3, "immutable"),
        ("idempotent-consumer", CONSUMER + "  return self.commit(order, *effects)", 4, "lacks its `await`"),
        ("idempotent-consumer", CONSUMER + "  return await self.commit(order, effects)", 4, "list"),
        ("idempotent-consumer", CONSUMER + "  while True: await self.commit(order)", 4, "does not stop"),
    ],
    ids=lambda value: repr(value)[-40:],
)
def test_a_mistake_with_the_protocols_types_gets_one_too(name: str, code: str, line: int, words: str) -> None:
    result = check(name, code)
    assert (result.outcome, result.line) == ("error", line), result.message
    assert words in result.message


def test_only_the_prints_of_the_disaster_are_shown(capsys: pytest.CaptureFixture[str]) -> None:
    result = check("lamport-clock", HEAD + "  print('\\x1b', own, received)\n  return own + 1")
    assert (result.outcome, result.output) == ("disaster", "  0 1")
    assert capsys.readouterr().out == ""


def test_printing_in_every_call_is_no_flood() -> None:
    result = check("lamport-clock", HEAD + "  print('line\\n' * 100)\n  return max(own, received) + 1")
    assert result.outcome == "passed"
    assert len(result.output.split("\n")) == MAX_OUTPUT_LINES


def test_the_disaster_has_only_the_steps_that_it_needs() -> None:
    run = check("lamport-clock", HEAD + "  return own + 1").run
    assert run is not None
    _opening, send, receipt, _verdict = run.steps
    assert "sends a message" in send.text
    assert [message.label for message in receipt.messages] == ["time 1"]


def test_a_stub_gives_nothing_away() -> None:
    for exercise in list_exercises():
        assert len(exercise.hints) >= 2
        assert exercise.solution.splitlines()[-1] not in exercise.stub.splitlines()
