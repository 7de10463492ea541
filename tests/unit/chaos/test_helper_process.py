"""A shaper or relay that answers late is waited for, and one that blocks its traffic is killed."""

import os
import signal
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from faultlab_chaos import helper_process
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.helper_process import HelperProcess
from faultlab_chaos.tracing.attachments import read_process_state

from tests.support.polling import MAX_WAIT_S, wait_until

LATE_ECHO = """
import os, sys
os.write(0, (sys.stdin.readline() + sys.stdin.readline()).encode())
sys.stdin.read()
"""


class Message(msgspec.Struct):
    text: str
    number: int = 0


@pytest.fixture
def helper(tmp_path: Path) -> Iterator[HelperProcess]:
    """A process that has left a request unanswered, and answers it together with the next one."""
    (tmp_path / "late_echo.py").write_text(LATE_ECHO)
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    with closing(HelperProcess("echo", "late_echo", Message, closing_s=0, environment=environment)) as made:
        with pytest.raises(KernelRefused, match="did not answer"):
            made.call(Message("first"), 0.01)
        yield made


def test_a_late_reply_is_not_taken_for_the_next_one(
    helper: HelperProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(helper_process, "STUCK_AFTER_S", 0)
    assert helper.call(Message("second"), MAX_WAIT_S).text == "second"
    assert helper.is_alive()


@pytest.mark.parametrize("stopped", [True, False], ids=["stopped", "stuck"])
def test_a_process_that_cannot_answer_is_killed(
    helper: HelperProcess, monkeypatch: pytest.MonkeyPatch, stopped: bool
) -> None:
    monkeypatch.setattr(helper_process, "STUCK_AFTER_S", 3600 if stopped else 0)
    if stopped:
        os.kill(helper.pid, signal.SIGSTOP)
    wait_until(lambda: not helper.is_alive())
    wait_until(lambda: read_process_state(helper.pid) in ("", "Z"))
