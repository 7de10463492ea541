"""Peers connect over a link whose round trip is longer than the interval between attempts."""

import asyncio
import socket
import struct
from types import SimpleNamespace

import pytest

from faultlab.runtime.peers import connector
from faultlab.runtime.peers.sockets import SilenceDetector


async def test_a_late_answer_to_an_earlier_attempt_is_used(monkeypatch: pytest.MonkeyPatch) -> None:
    answers: dict[socket.socket, asyncio.Event] = {}

    async def slow_connect(sock: socket.socket, _address: object) -> None:
        await answers.setdefault(sock, asyncio.Event()).wait()

    monkeypatch.setattr(asyncio.get_running_loop(), "sock_connect", slow_connect)
    monkeypatch.setattr(connector, "ATTEMPT_TIMEOUT_S", 60)
    dialler = connector.Connector()
    for _ in range(2):
        with pytest.raises(TimeoutError):
            await dialler.connect(socket.AF_INET, ("127.0.0.1", 1), 0.001)
    first, second = answers
    answers[first].set()
    with await dialler.connect(socket.AF_INET, ("127.0.0.1", 1), 60) as connected:
        assert connected is first
    await asyncio.sleep(0)
    assert second.fileno() == -1


@pytest.mark.parametrize(("microseconds", "seconds"), [(200_000, 0.2), (2**32 - 1, 0)])
def test_the_round_trip_is_the_shortest_that_the_kernel_measured(microseconds: int, seconds: float) -> None:
    kernel = SimpleNamespace(getsockopt=lambda *_: struct.pack("=148xI", microseconds))
    assert SilenceDetector(kernel).round_trip_s() == seconds  # type: ignore[arg-type]
