"""The key distributions and their registry.

They draw key numbers from the load's one random generator (`mixture.py`), and the keyspace turns those into
names. The seed determines everything, together with the time for `moving`. A load process knows only what it
wrote itself, so with several processes `latest` means its own latest writes.
"""

import random
from collections import deque
from collections.abc import Callable
from itertools import accumulate
from typing import Final, Protocol

from faultlab.contract.load import Distribution, Keys
from faultlab.load.weighted_choice import make_chooser
from faultlab.load.worker_settings import Share

GOLDEN_RATIO_STEP: Final = 0.618033988749895
"""Steps of this fraction of a circle land far from all recent positions."""


class KeyDistribution(Protocol):
    """Draws the keys' numbers for one process, from 0 up to `Keys.count`."""

    def next(self, *, reads: bool, at_s: float) -> int:
        """Returns the key's number for a read or a write that happens `at_s` after the start."""
        ...


class Weighted:
    """`uniform` and `zipfian`: each key has a weight that never changes.

    Zipf's law: the key of rank r is chosen in proportion to 1 / (r + 1) ** exponent.
    """

    def __init__(self, keys: Keys, generator: random.Random, _worker: int, _workers: int) -> None:
        exponent = 0.0 if keys.distribution == "uniform" else keys.exponent
        numbers = range(keys.count)
        weights = list(accumulate(float((rank + 1) ** -exponent) for rank in numbers))
        self._choose = make_chooser(generator, numbers, weights)

    def next(self, *, reads: bool, at_s: float) -> int:
        """Returns a key's number, drawn by the fixed weights for reads and writes alike."""
        del reads, at_s
        return self._choose()


class HotSpot:
    """`hotspot`: a share of the operations goes to a few keys, or to one: the celebrity."""

    def __init__(self, keys: Keys, generator: random.Random, _worker: int, _workers: int) -> None:
        self._keys = keys
        self._random = generator

    def next(self, *, reads: bool, at_s: float) -> int:
        """Returns a hot key's number with the probability for reads or writes, and otherwise any key's."""
        keys = self._keys
        if self._random.random() < (keys.hot_reads if reads else keys.hot_writes):
            first = keys.first_hot_key + self._get_shift(at_s)
            return (first + self._random.randrange(keys.hot_keys)) % keys.count
        return self._random.randrange(keys.count)

    def _get_shift(self, _at_s: float) -> int:
        """Returns how far the hot keys have moved from `first_hot_key`."""
        return 0


class Moving(HotSpot):
    """`moving`: as `hotspot`, but other keys are hot after a while, far from those before."""

    def _get_shift(self, at_s: float) -> int:
        """Returns how far the hot keys have moved at `at_s`. They jump every `move_every_ms`."""
        step = int(at_s * 1000 / self._keys.move_every_ms)
        return int(step * GOLDEN_RATIO_STEP % 1 * self._keys.count)


class Latest(Weighted):
    """`latest`: all keys are written alike, and reads favour what was written last, by Zipf's law."""

    def __init__(self, keys: Keys, generator: random.Random, worker: int, workers: int) -> None:
        super().__init__(keys, generator, worker, workers)
        self._count = keys.count
        self._random = generator
        self._written = deque(range(keys.count), maxlen=keys.count)
        """The written keys, latest first. Initially it is as if each key had been written once."""

    def next(self, *, reads: bool, at_s: float) -> int:
        """Returns a key's number: for a read mostly a recently written key, for a write any key."""
        if reads:
            return self._written[super().next(reads=reads, at_s=at_s)]
        number = self._random.randrange(self._count)
        self._written.appendleft(number)
        return number


class Sequential:
    """`sequential`: each write takes the next new key, like a database's ids; reads take any earlier key.

    Processes take the numbers in turn. After the last one the first comes again.
    """

    def __init__(self, keys: Keys, generator: random.Random, worker: int, workers: int) -> None:
        self._count = keys.count
        self._random = generator
        self._next = worker
        self._workers = workers
        self.reached = 0
        """The number of the next write; 0 before the first."""

    def take_share(self, share: Share) -> None:
        """Takes another turn among the processes, at a number that none of them has used."""
        first = max(self.reached, share.first_key)
        self._next = first + (share.rank - first) % share.workers
        self._workers = share.workers

    def next(self, *, reads: bool, at_s: float) -> int:
        """Returns an earlier key's number for a read, and this worker's next new number for a write."""
        del at_s
        if reads:
            return self._random.randrange(max(1, min(self._next, self._count)))
        number = self._next % self._count
        self._next += self._workers
        self.reached = self._next
        return number


DISTRIBUTIONS: Final[dict[Distribution, Callable[[Keys, random.Random, int, int], KeyDistribution]]] = {
    "uniform": Weighted,
    "zipfian": Weighted,
    "hotspot": HotSpot,
    "moving": Moving,
    "latest": Latest,
    "sequential": Sequential,
}
"""The constructors by name.

Each takes the keys, the generator, the process's number and the process count.
"""
