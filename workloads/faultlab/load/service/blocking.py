"""Decides from samples of a load's main thread whether the Locust file kept gevent's loop from running. Pure.

Some line is always running when a machine starves or stops a process. So a line gets only the time in which
the thread computed there, or slept there while the process was free to run.
"""

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from faultlab.contract.load import Blocker
from faultlab.load.change_log import MIN_STALL_NS

SAMPLE_NS: Final = 50_000_000
SHORT_DELAY_NS: Final = 100_000_000
"""Shorter delays of the loop are ordinary, however many there are."""
ADDS_UP_WITHIN_NS: Final = 3_000_000_000
"""Short delays count as a stall if the file's lines cause `MIN_STALL_NS` of them within this time."""
LONG_BLOCK_NS: Final = MIN_STALL_NS // 2
"""A line that blocks for this long is named even if the machine caused most of the stall."""


class CodeLocation(NamedTuple):
    """The innermost line of the user's own files."""

    file: str
    line: int
    library: str
    """See `Blocker.library`."""


class Sample(NamedTuple):
    """The main thread's time since the previous sample."""

    at_ns: int
    length_ns: int
    cpu_ns: int
    queued_ns: int
    """The thread's wait for a core.

    The kernel reports a wait once it is over, so it may have begun samples ago.
    """
    was_stopped: bool
    """Whether the whole process did not run: it was stopped, frozen or swapped out."""
    location: CodeLocation | None
    """None if the loop was on time, or the thread was not in the user's code."""
    greenlet: int = 0
    """A number that identifies the greenlet that was running."""


class Stall(NamedTuple):
    """A period in which gevent's loop did not run, with its cause."""

    start_ns: int
    end_ns: int
    blocker: Blocker | None
    """None if the machine caused it."""


class _LineShare(NamedTuple):
    """The share of a sample for which its line is responsible."""

    location: CodeLocation
    own_ns: int
    cpu_ns: int
    is_block: bool
    """False if the loop was late only because many greenlets each computed a little, as in any overload."""


class StallDetector:
    """Turns the delays of one loop into stalls."""

    def __init__(self) -> None:
        self._short: deque[tuple[int, list[_LineShare]]] = deque()
        """The recent short delays: when each began, and the blocks in it."""

    def add_delay(self, start_ns: int, end_ns: int, samples: Sequence[Sample]) -> Stall | None:
        """Returns the stall that this delay is, or completes together with recent short delays of the Locust
        file; None if there is none. `samples` must reach beyond the delay's end.
        """
        length_ns = end_ns - start_ns
        shares = list(_attribute_samples(samples, start_ns, end_ns))
        blocks = [share for share in shares if share.is_block]
        if length_ns >= MIN_STALL_NS:
            is_blamed = _total_ns(shares) >= length_ns / 2 or _total_ns(blocks) >= LONG_BLOCK_NS
            return Stall(start_ns, end_ns, _find_blocker(shares, repeated=False) if is_blamed else None)
        if length_ns < SHORT_DELAY_NS or not blocks:
            return None
        self._short.append((start_ns, blocks))
        while self._short[0][0] < end_ns - ADDS_UP_WITHIN_NS:
            self._short.popleft()
        recent: list[_LineShare] = []
        for _, delay_blocks in self._short:
            recent += delay_blocks
        if _total_ns(recent) < MIN_STALL_NS:
            return None
        first_ns = self._short[0][0]
        self._short.clear()
        return Stall(first_ns, end_ns, _find_blocker(recent, repeated=True))


def _attribute_samples(samples: Sequence[Sample], start_ns: int, end_ns: int) -> Iterator[_LineShare]:
    """Yields the share of each sample in a delay for which its line is responsible.

    It goes backwards, so that a wait for a core is deducted from the samples that it covered.
    """
    samples_by_greenlet = Counter(
        sample.greenlet for sample in samples if sample.location and start_ns < sample.at_ns <= end_ns
    )
    queued_ns = 0
    for sample in reversed(samples):
        idle_ns = max(sample.length_ns - sample.cpu_ns, 0)
        queued_ns += sample.queued_ns
        asleep_ns = 0 if sample.was_stopped else max(idle_ns - queued_ns, 0)
        queued_ns = max(queued_ns - idle_ns, 0)
        if sample.location is None or not start_ns < sample.at_ns <= end_ns:
            continue
        # One call that holds the GIL makes a single long sample.
        ran_on = samples_by_greenlet[sample.greenlet] > 1 or sample.cpu_ns > 2 * SAMPLE_NS
        own_ns = min(sample.cpu_ns + asleep_ns, sample.at_ns - start_ns)
        yield _LineShare(
            sample.location, own_ns, min(sample.cpu_ns, own_ns), ran_on or asleep_ns > sample.cpu_ns
        )


def _total_ns(shares: Sequence[_LineShare]) -> int:
    """Returns the total time for which the shares' lines are responsible."""
    return sum(share.own_ns for share in shares)


def _find_blocker(shares: Sequence[_LineShare], *, repeated: bool) -> Blocker:
    """Returns the line that is responsible for the most time, with the total time of all shares and whether
    that line mostly computed.
    """
    by_location: Counter[CodeLocation] = Counter()
    for share in shares:
        by_location[share.location] += share.own_ns
    ((location, own_ns),) = by_location.most_common(1)
    cpu_ns = sum(share.cpu_ns for share in shares if share.location == location)
    return Blocker(
        file=location.file,
        line=location.line,
        library=location.library,
        blocked_ns=_total_ns(shares),
        computed=cpu_ns > own_ns / 2,
        repeated=repeated,
    )
