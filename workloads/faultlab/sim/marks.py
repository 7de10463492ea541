"""Coverage marks: situations that a campaign must reach for its passing to be meaningful."""

from collections.abc import Mapping

from .trace import TraceRecorder


class Marks:
    """Which marks one run has reached, and how often."""

    def __init__(self, recorder: TraceRecorder, known: Mapping[str, str]) -> None:
        """Creates the counters. `known` maps every registered mark to its meaning.

        The trace records the first time that each mark is reached.
        """
        self._recorder = recorder
        self._known = known
        self._counts: dict[str, int] = {}

    def reach(self, mark: str) -> None:
        """Counts a mark as reached, and records it in the trace the first time.

        Raises KeyError if it is not registered.
        """
        if mark not in self._known:
            raise KeyError(f"there is no coverage mark {mark!r}; register it in the system's MARKS")
        count = self._counts.get(mark, 0)
        if not count:
            self._recorder.record("mark", text=mark)
        self._counts[mark] = count + 1

    def counts(self) -> dict[str, int]:
        """Returns the counts of the marks reached, in registry order."""
        return {mark: self._counts[mark] for mark in self._known if mark in self._counts}
