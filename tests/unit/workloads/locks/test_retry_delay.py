"""When a client of Redlock tries again, on a virtual clock and with the longest delay that it may choose."""

from collections.abc import Iterable
from itertools import chain, repeat
from typing import Any, cast

import pytest

from faultlab.locks import Busy, redlock
from faultlab.locks.redlock import Redlock
from faultlab.locks.servers import NoAnswer, Servers

QUICK_S, SLOW_S = 0.0003, 0.02
REFUSED, GRANTED, SILENT = None, b"OK", NoAnswer("no answer")
LEASE_S = 10.0

Attempt = tuple[float, Any]
"""How long the servers take, and what each answers."""


class Script:
    """The servers and the clock of one client."""

    def __init__(self, servers: int, attempts: Iterable[Attempt]) -> None:
        self.names = [f"server-{number}" for number in range(servers)]
        self.now = 0.0
        self.pauses: list[float] = []
        self._attempts = iter(attempts)

    def __len__(self) -> int:
        return len(self.names)

    def send(self, *command: str | int, **_: int) -> list[Any]:
        if command[0] != "SET":
            return [1] * len(self)
        took_s, answer = next(self._attempts)
        self.now += took_s
        return [answer] * len(self)

    def monotonic(self) -> float:
        return self.now

    def sleep(self, pause_s: float) -> None:
        self.pauses.append(round(pause_s, 3))
        self.now += pause_s


def client(
    monkeypatch: pytest.MonkeyPatch, attempts: Iterable[Attempt], servers: int = 5
) -> tuple[Redlock, Script]:
    script = Script(servers, chain(attempts, repeat((QUICK_S, GRANTED))))
    monkeypatch.setattr(redlock, "time", script)
    return Redlock(cast("Servers", script), jitter=max), script


@pytest.mark.parametrize("servers", [1, 5])
@pytest.mark.parametrize(
    ("attempts", "pauses"),
    [
        pytest.param([(QUICK_S, REFUSED)] * 20, [0.1] * 20, id="stays while the lock is merely held"),
        pytest.param([(0.003, REFUSED), (0.008, REFUSED)], [0.3, 0.8], id="grows with the attempts"),
        pytest.param([(0.5, REFUSED)] * 2, [1.0, 1.0], id="is bounded"),
        pytest.param([(SLOW_S, REFUSED), (QUICK_S, REFUSED)], [1.0, 0.1], id="falls at once"),
        pytest.param([(0.2, SILENT)] * 2, [0.1, 0.1], id="is short in an outage"),
    ],
)
def test_the_delay_follows_the_time_that_attempts_take(
    monkeypatch: pytest.MonkeyPatch, servers: int, attempts: list[Attempt], pauses: list[float]
) -> None:
    lock, script = client(monkeypatch, attempts, servers)
    lock.acquire("job", LEASE_S, None)
    assert script.pauses == pauses


@pytest.mark.parametrize("wait_s", [0.0, 0.5, 3.3, 12.0])
def test_a_long_delay_neither_shortens_nor_extends_the_wait(
    monkeypatch: pytest.MonkeyPatch, wait_s: float
) -> None:
    lock, script = client(monkeypatch, repeat((SLOW_S, REFUSED)))
    with pytest.raises(Busy):
        lock.acquire("job", LEASE_S, wait_s)
    assert script.now > wait_s - 0.1
    assert round(script.now, 3) <= wait_s + SLOW_S


@pytest.mark.parametrize(("wait_s", "longest_s"), [(1.0, 0.1), (6.0, 0.6), (60.0, 1.0)])
def test_the_delay_grows_to_a_tenth_of_the_wait_at_most(
    monkeypatch: pytest.MonkeyPatch, wait_s: float, longest_s: float
) -> None:
    """The lessons' clients wait for a second. Even on a busy machine they must notice a free lock soon."""
    lock, script = client(monkeypatch, [(SLOW_S, REFUSED)] * 6)
    lock.acquire("job", LEASE_S, wait_s)
    assert max(script.pauses) == longest_s
