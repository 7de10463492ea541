"""The load's client believes only what enough members say, and waits for no more than that."""

import subprocess
import sys
from collections.abc import Iterator
from threading import Event
from typing import Any

import hiredis
import pytest

from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.byzantine import BroadcastConnection
from faultlab.load.drivers.contract import Indefinite, NotSent, Reply

from tests.support.platforms import needs_linux

SILENT, DOWN = object(), object()
REFUSAL = hiredis.ReplyError("NOTYET")


class Connection:
    def __init__(self, answer: Any, over: Event) -> None:
        if answer is DOWN:
            raise NotSent("refused")
        self._answer, self._over = answer, over

    def request(self, _command: tuple[str, ...], timeout_s: float) -> Reply:
        if self._answer is SILENT:
            self._over.wait(timeout_s)
            raise Indefinite("timeout")
        return Reply(self._answer)

    def close(self) -> None:
        pass


@pytest.fixture
def over() -> Iterator[Event]:
    event = Event()
    yield event
    event.set()


def ask(answers: list[Any], over: Event) -> Any:
    members = [PeerAddress(str(number), "127.0.0.1") for number in range(len(answers))]
    client = BroadcastConnection(members, lambda member, _: Connection(answers[int(member.name)], over))
    return client.request(("CHOSEN",), 3600).value


@pytest.mark.parametrize(
    ("answers", "believed"),
    [
        ([b"forged", SILENT, b"tea", b"tea"], b"tea"),
        ([None, None, b"tea", b"tea"], b"tea"),
        ([b"forged", None, None, None], None),
        ([REFUSAL] * 4, REFUSAL),
    ],
)
def test_enough_equal_answers_are_believed(answers: list[Any], believed: Any, over: Event) -> None:
    assert ask(answers, over) == believed


@pytest.mark.parametrize("answers", [[b"forged", b"tea", DOWN, DOWN], [REFUSAL, REFUSAL, REFUSAL, b"tea"]])
def test_otherwise_the_outcome_is_unknown(answers: list[Any], over: Event) -> None:
    with pytest.raises(Indefinite, match="too few members agree"):
        ask(answers, over)


@needs_linux
@pytest.mark.slow
def test_a_silent_member_blocks_nobody_when_gevent_patches_after_the_import() -> None:
    """A load pod imports and patches in this order."""
    program = """
from faultlab.load.drivers.byzantine import BroadcastConnection, Reply
from gevent import monkey, sleep
monkey.patch_all()
class Connection:
    def __init__(self, member, _timeout_s): self.silent = member == 0
    def request(self, _command, timeout_s):
        sleep(timeout_s if self.silent else 0)
        return Reply(b"tea")
client = BroadcastConnection(range(4), Connection)
assert [client.request(("CHOSEN",), 600).value for _ in range(3)] == [b"tea"] * 3
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=30)
