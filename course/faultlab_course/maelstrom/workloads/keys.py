"""Chooses keys so that transactions and sends collide: few are live, and some are much hotter than others."""

from itertools import accumulate
from random import Random

from faultlab_course.maelstrom.options import Options


class KeyChooser:
    """Picks keys from a live set, in which each is twice as likely as the one before.

    A key that has reached its limit of writes is replaced by a new one.
    """

    def __init__(self, options: Options, rng: Random) -> None:
        self._rng = rng
        self._max_writes = options.max_writes_per_key
        self._live = list(range(options.key_count))
        self._weights = list(accumulate(2.0**index for index in self._live))
        self._writes = [0] * options.key_count
        self._next = options.key_count

    def choose_read(self) -> int:
        """Returns a random live key to read, with hot keys more likely."""
        return self._live[self._choose_index()]

    def choose_write(self) -> tuple[int, int]:
        """Returns a key to write, and a value that it has never had.

        Values begin at 1. A key that has had its maximum of writes is replaced by a new key.
        """
        index = self._choose_index()
        if self._writes[index] == self._max_writes:
            self._live[index] = self._next
            self._writes[index] = 0
            self._next += 1
        self._writes[index] += 1
        return self._live[index], self._writes[index]

    def _choose_index(self) -> int:
        """Returns a random index into the live keys. Each index is twice as likely as the one before."""
        return self._rng.choices(range(len(self._live)), cum_weights=self._weights)[0]
