"""Generates histories from a simulated store that is linearizable by construction, for tests and benchmarks.

Each operation takes effect at one instant between its invocation and its completion. The seed determines
everything. Tests that need a violation corrupt such a history themselves.
"""

import heapq
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from faultlab.history.events import Event

Apply = Callable[[Any, str, Any], tuple[Any, Any, bool]]
"""Maps (state, f, argument) to the new state, the result, and whether the operation succeeded."""


def apply_to_register(state: Any, f: str, argument: Any) -> tuple[Any, Any, bool]:
    """Applies a read, write or cas to a register that is initially null; see `Apply`."""
    if f == "read":
        return state, state, True
    if f == "write":
        return argument, argument, True
    return (argument[1], argument, True) if state == argument[0] else (state, argument, False)


def apply_to_string(state: Any, f: str, argument: Any) -> tuple[Any, Any, bool]:
    """Applies a get, put or append to a string that is initially empty; see `Apply`."""
    state = state or ""
    if f == "get":
        return state, state, True
    return (argument if f == "put" else state + argument), argument, True


def apply_to_counter(state: Any, f: str, argument: Any) -> tuple[Any, Any, bool]:
    """Applies a get, set, incr or del to a key of the Raft store; see `Apply`."""
    if f == "get":
        return state, state, True
    if f == "set":
        return str(argument), "OK", True
    if f == "del":
        return None, int(state is not None), True
    after = int(state or "0") + 1
    return str(after), after, True


@dataclass(frozen=True)
class Workload:
    """The parameters of a synthetic history. Times are simulated nanoseconds."""

    operations: int = 1000
    processes: int = 20
    keys: int = 10
    hot: float = 0.0
    """The share of all operations that go to the key `k0`, in addition to its even share of the rest."""
    info: float = 0.01
    """Share of operations whose completion nobody saw; half of them never take effect."""
    weights: dict[str, float] = field(default_factory=lambda: {"read": 50, "write": 35, "cas": 15})
    values: int | None = None
    """The number of distinct values to write; None makes every written value unique."""
    apply: Apply = apply_to_register
    duration_ns: int = 1_000_000
    """The mean time from invocation to completion."""
    pause_ns: int = 200_000
    """The mean time between a process's operations."""


def generate(workload: Workload, seed: int) -> list[Event]:
    """Returns the events of a simulated run, ordered by time. The last operations may stay open."""
    return _Simulation(workload, random.Random(seed)).run()


class _Simulation:
    def __init__(self, workload: Workload, rng: random.Random) -> None:
        self._workload = workload
        self._rng = rng
        self._store: dict[str, Any] = {}
        self._written = 0
        self._events: list[Event] = []
        self._agenda: list[tuple[int, int, Callable[[int], None]]] = []
        self._sequence = 0
        self._operations_left = workload.operations
        self._next_process = workload.processes

    def run(self) -> list[Event]:
        for process in range(self._workload.processes):
            self._schedule(self._draw_pause_ns(), lambda now, process=process: self._invoke(now, process))  # type: ignore[misc]
        while self._agenda:
            now, _, action = heapq.heappop(self._agenda)
            action(now)
        return self._events

    def _schedule(self, when: int, action: Callable[[int], None]) -> None:
        self._sequence += 1
        heapq.heappush(self._agenda, (when, self._sequence, action))

    def _draw_pause_ns(self) -> int:
        return int(self._rng.expovariate(1 / max(1, self._workload.pause_ns)))

    def _draw_argument(self, f: str, key: str) -> Any:
        if f in ("read", "get", "incr", "del"):
            return None
        if f == "cas":
            return [self._store.get(key), self._draw_value()]
        if f == "append":
            return f"{self._draw_value()},"
        return self._draw_value()

    def _draw_value(self) -> int | str:
        self._written += 1
        limit = self._workload.values
        number = self._written if limit is None else self._rng.randrange(limit)
        return str(number) if self._workload.apply is apply_to_string else number

    def _invoke(self, now: int, process: int) -> None:
        if self._operations_left <= 0:
            return
        self._operations_left -= 1
        workload, rng = self._workload, self._rng
        key = "k0" if rng.random() < workload.hot else f"k{rng.randrange(workload.keys)}"
        f = rng.choices(list(workload.weights), list(workload.weights.values()))[0]
        argument = self._draw_argument(f, key)
        self._events.append(Event(process, "invoke", f, key, argument, now))
        end = now + 1 + int(rng.expovariate(1 / workload.duration_ns))
        lost = rng.random() < workload.info
        effect_time = rng.randint(now, end)
        if lost:
            effect_time += rng.choice((0, 20 * workload.duration_ns))
        if not lost or rng.random() < 0.5:
            self._schedule(
                effect_time, lambda _: self._take_effect(process, f, key, argument, None if lost else end)
            )
        if lost:
            self._schedule(end, lambda when: self._time_out(when, process, f, key, argument))

    def _take_effect(self, process: int, f: str, key: str, argument: Any, end: int | None) -> None:
        state, result, happened = self._workload.apply(self._store.get(key), f, argument)
        self._store[key] = state
        if end is not None:
            outcome = Event(process, "ok" if happened else "fail", f, key, result, end)
            self._schedule(end, lambda when: self._complete(when, process, outcome))

    def _complete(self, now: int, process: int, outcome: Event) -> None:
        self._events.append(outcome)
        self._schedule(now + self._draw_pause_ns(), lambda when: self._invoke(when, process))

    def _time_out(self, now: int, process: int, f: str, key: str, argument: Any) -> None:
        self._events.append(Event(process, "info", f, key, argument, now, error="timeout"))
        fresh = self._next_process
        self._next_process += 1
        self._schedule(now + self._draw_pause_ns(), lambda when: self._invoke(when, fresh))
