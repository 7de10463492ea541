"""Runs many seeds in parallel processes and yields their outcomes in order."""

import contextlib
import itertools
import multiprocessing
import signal
import traceback
from collections import deque
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor

import msgspec

from faultlab.runtime.child_cleanup import end_descendants_with_me

from .outcome import SimulationOutcome

_BATCH_SIZE = 8
"""Seeds per batch for a worker process; sending them singly has too much overhead."""

_BATCHES_PER_JOB = 4
"""Batches submitted ahead for each process, so that none idles while the oldest batch is awaited."""


RunSeed = Callable[[int, str | None], SimulationOutcome]
"""Runs one seed of a system, optionally with a broken rule. Must be a picklable, module-level function."""


class CampaignTally(msgspec.Struct):
    """The running totals of a campaign."""

    runs: int = 0
    failed: list[SimulationOutcome] = []
    marks: dict[str, int] = {}
    """The number of seeds that reached each mark."""
    virtual_s: float = 0.0
    operations: int = 0

    def add(self, outcome: SimulationOutcome) -> None:
        """Adds a run's time, operations and marks to the totals, and keeps its outcome if it failed."""
        self.runs += 1
        self.virtual_s += outcome.virtual_s
        self.operations += outcome.operations
        for mark in outcome.marks:
            self.marks[mark] = self.marks.get(mark, 0) + 1
        if not outcome.ok:
            self.failed.append(outcome)


def run_campaign(
    run_seed: RunSeed, seeds: Sequence[int], jobs: int, rule: str | None = None
) -> Generator[SimulationOutcome]:
    """Runs all `seeds` on `jobs` processes, and yields the outcomes in the order of `seeds`.

    Close the iterator to stop early, which also ends the processes. A run that raises yields a failed
    outcome: the simulator or a member is broken, and the seed reproduces it.
    """
    if jobs == 1:
        for seed in seeds:
            yield run_seed_safely(run_seed, seed, rule)
        return
    end_descendants_with_me()
    # Not forked: the parent has threads of its own (a progress bar), which a fork would lose half-way.
    context = multiprocessing.get_context("spawn")
    batches = iter([seeds[offset : offset + _BATCH_SIZE] for offset in range(0, len(seeds), _BATCH_SIZE)])
    ignore_sigint = signal.SIGINT, signal.SIG_IGN
    pool = ProcessPoolExecutor(
        max_workers=jobs, mp_context=context, initializer=signal.signal, initargs=ignore_sigint
    )
    pending: deque[Future[list[SimulationOutcome]]] = deque()
    try:
        with _block_interrupts():
            # All processes are started here: one with each batch, until there are enough.
            for batch in itertools.islice(batches, _BATCHES_PER_JOB * jobs):
                pending.append(pool.submit(_run_batch, run_seed, batch, rule))
        while pending:
            # The oldest batch comes first, so that the first failure does not depend on the processes' speed.
            yield from pending.popleft().result()
            for batch in itertools.islice(batches, 1):
                pending.append(pool.submit(_run_batch, run_seed, batch, rule))
    finally:
        pool.shutdown(wait=True, cancel_futures=True)


@contextlib.contextmanager
def _block_interrupts() -> Generator[None]:
    """Blocks SIGINT while workers start, so that only the parent handles Ctrl-C and stops them.

    Workers inherit the signal mask. Ignoring the signal instead would lose a Ctrl-C meant for the parent.
    Windows has no signal masks, so there workers ignore it once they run.
    """
    if not hasattr(signal, "pthread_sigmask"):
        yield
        return
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def run_seed_safely(run_seed: RunSeed, seed: int, rule: str | None = None) -> SimulationOutcome:
    """Runs one seed, and turns an exception into a failed outcome."""
    try:
        return run_seed(seed, rule)
    except Exception as error:
        frame = traceback.extract_tb(error.__traceback__)[-1]
        return SimulationOutcome(
            seed=seed,
            ok=False,
            violation=f"broken simulation: {error!r} at {frame.name}, line {frame.lineno}",
            hash="",
            marks={},
            virtual_s=0.0,
            steps=0,
            operations=0,
        )


def _run_batch(run_seed: RunSeed, seeds: Sequence[int], rule: str | None) -> list[SimulationOutcome]:
    """Runs the seeds one after another, and returns the outcome of each."""
    return [run_seed_safely(run_seed, seed, rule) for seed in seeds]
