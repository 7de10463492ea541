"""Effects that delay system calls or make them fail."""

import errno
import fcntl
import time
from contextlib import suppress
from fnmatch import fnmatchcase
from itertools import chain
from random import Random

from faultlab_chaos.tracing import syscalls
from faultlab_chaos.tracing.effects.base import Effect
from faultlab_chaos.tracing.syscalls import Call

_CALLS = {"read": syscalls.READS, "write": syscalls.WRITES | syscalls.OTHER_WRITES, "fsync": syscalls.SYNCS}
_STALL_S = 0.25
"""A delay longer than this counts as proven as soon as a thread is stopped in the call, because the fault may
end before the call does.
"""


def matches_path(path: str, pattern: str) -> bool:
    """Returns whether the shell-style pattern names this file or a directory above it."""
    return bool(path) and (fnmatchcase(path, pattern) or fnmatchcase(path, pattern.rstrip("/") + "/*"))


class FileCalls(Effect):
    """Delays or fails a share of the calls on some files."""

    def __init__(
        self,
        process: int,
        *,
        path: str,
        calls: list[str],
        delay_s: float,
        error: int,
        share: float,
        seed: int,
    ) -> None:
        super().__init__(process)
        self.delay_s = delay_s
        self.error = error
        self.problem = f"no {' or '.join(calls)} under {path} has been affected yet"
        self._path = path
        self._share = share
        self._random = Random(seed)
        self._requested_calls = frozenset(chain.from_iterable(_CALLS[name] for name in calls))
        self.intercepts = (
            self._requested_calls | syscalls.WRITES if "fsync" in calls else self._requested_calls
        )
        self._credit = 0.0
        self._threshold = self._random.random()

    def selects(self, call: Call) -> bool:
        """Returns whether to disturb this call.

        Counts the calls that match the path and the requested kinds, and picks the configured share of them.
        A picked call counts as affected if the effect delays it.
        """
        if not matches_path(call.path, self._path) or not (
            call.number in self._requested_calls or call.syncs
        ):
            return False
        self.counters["calls"] += 1
        # One call at a random position in each run of 1/share calls: the share is exact even over few calls.
        self._credit += self._share
        if self._credit <= self._threshold:
            return False
        self._credit = self._credit - 1
        self._threshold = self._random.random()
        if self.delay_s:
            self.counters["affected"] += 1
        if self.delay_s > _STALL_S:
            self.problem = ""
        return True

    def after_call(self, call: Call, result: int) -> None:
        """Counts the call as delayed or, if it returned an error, as affected, and then clears `problem`."""
        if self.delay_s:
            self.counters["delays"] += 1
            self.counters["delaySeconds"] += self.delay_s + (call.late_s or 0.0)
            self.problem = ""
        elif result < 0:
            self.counters["affected"] += 1
            self.problem = ""


class WatchCalls(Effect):
    """Changes nothing: times the calls on some files and counts their errors, whatever causes them.

    The counters are `fsync.calls`, `fsync.seconds`, `fsync.EIO` and so on, and the same for read and write.
    A synchronous write counts as both.
    """

    intercepts = frozenset(chain.from_iterable(_CALLS.values()))

    def __init__(self, process: int, path: str) -> None:
        super().__init__(process)
        self._path = path

    def selects(self, call: Call) -> bool:
        """Returns whether the call is on a file that matches the watched path."""
        return matches_path(call.path, self._path)

    def after_call(self, call: Call, result: int) -> None:
        """Adds the call, its duration and any errno to the counters for its kind of call."""
        names = {name for name, numbers in _CALLS.items() if call.number in numbers}
        with suppress(OSError):
            names.update(["fsync"] if call.syncs else [])
        for name in names:
            self.counters[f"{name}.calls"] += 1
            self.counters[f"{name}.seconds"] += time.monotonic() - call.entered_at
            if -result in errno.errorcode:
                self.counters[f"{name}.{errno.errorcode[-result]}"] += 1


class NoDescriptors(Effect):
    """Fails every call that would create a file descriptor. Open ones keep working."""

    problem = "it has not asked for a new file descriptor yet"
    intercepts = syscalls.NEW_DESCRIPTORS | {syscalls.FCNTL}
    error = errno.EMFILE

    def selects(self, call: Call) -> bool:
        """Returns True for every intercepted call except an fcntl that duplicates no descriptor."""
        return call.number != syscalls.FCNTL or call.arguments[1] in (fcntl.F_DUPFD, fcntl.F_DUPFD_CLOEXEC)

    def after_call(self, _call: Call, result: int) -> None:
        """Counts the call as affected, and clears `problem`, if it failed with the injected error."""
        if result == -self.error:
            self.counters["affected"] += 1
            self.problem = ""
