"""The phases of every seed's run: chaos, then the system's own phases, until an invariant is violated."""

import gc
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from faultlab.garbage_collector import pause_garbage_collector
from faultlab.history.events import Event

from .outcome import SimulationOutcome
from .simulation import Simulation


def run_phases(
    simulation: Simulation[Any],
    *,
    start: Callable[[], None],
    chaos_ns: int,
    after_chaos: Sequence[Callable[[], None]],
    violation: Callable[[], str | None],
    operations: Callable[[], int],
    history: Sequence[Event] = (),
) -> SimulationOutcome:
    """Runs a simulation whose faults are already scheduled, closes it, and returns the outcome.

    `start` starts members and clients. `after_chaos` are the later phases, such as recovery and a check of
    the history; a violation skips the remaining ones. `history` is the list that the clients fill.
    """
    simulation.transport.steps_clocks = simulation.recorder.has_sink  # Only a trace shows the logical clocks.
    simulation.recorder.record("phase", text="chaos")
    start()
    simulation.loop.run(chaos_ns)
    for phase in after_chaos:
        if violation() is None:
            phase()
    outcome = SimulationOutcome(
        seed=simulation.streams.seed,
        ok=violation() is None,
        violation=violation(),
        hash=simulation.recorder.digest(),
        marks=simulation.marks.counts(),
        virtual_s=simulation.loop.now / 1e9,
        steps=simulation.loop.steps,
        operations=operations(),
        history=tuple(history),
    )
    simulation.close()
    return outcome


@contextmanager
def collect_garbage_afterwards() -> Iterator[None]:
    """Disables the garbage collector during the block, and collects once afterwards.

    A run leaves many reference cycles, and collecting them once is faster.
    """
    with pause_garbage_collector():
        try:
            yield
        finally:
            gc.collect(0)
