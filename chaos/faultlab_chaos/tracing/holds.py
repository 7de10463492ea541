"""The agent's end of the processes that hold containers: one each, and one kept ready for the next."""

import json
import select
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, ClassVar, Final
from weakref import WeakValueDictionary

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.errors import KernelRefused

_WORKER: Final = (
    "import sys; sys.path.append(sys.argv[1]); import faultlab_chaos.tracing.worker as w; w.main()"
)
"""Run without site-packages, which would take longer than the rest of its start."""
ANSWER_S: Final = 0.8
"""A container with thousands of threads is held within a tenth of it."""

MOMENT_MS: Final = 1000
"""The lease of a momentary hold: what it lasts at most if the agent is stopped meanwhile."""


class Hold:
    """One container that stands still, or that will at its mark. Not for two threads at once."""

    def __init__(
        self, process: "subprocess.Popen[bytes]", container: Container, patience_s: float, *, mark: bool
    ) -> None:
        self._patience_s = patience_s
        self.container = container
        self.mark = mark
        self.marked_unix_ns = 0
        """The time at which a thread stopped at its mark; 0 until then."""
        self._process = process
        self._unread = b""
        self._unanswered = 0

    @property
    def ended(self) -> bool:
        """Whether nothing is held any more: the lease was over, or the container has ended."""
        return self._process.poll() is not None

    def renew(self, lease_ms: int) -> None:
        """Extends the lease, counting from now; of no effect on one that has ended."""
        self._send({"lease": lease_ms / 1000})

    def read_reports(self) -> None:
        """Takes in whether a thread has come to its mark."""
        if self.mark and not self.marked_unix_ns:
            self._receive(0.0)

    @contextmanager
    def still(self) -> Iterator[None]:
        """Nothing of the container runs inside, whether it is held already or waits for its mark.

        Raises KernelRefused.
        """
        try:
            self._ask({"still": True}, "still")
            yield
        finally:
            self._send({"still": False})

    def write(self, process: int, contents: Mapping[int, bytes]) -> None:
        """Writes at these addresses of a stopped process, in order, even into code. Raises KernelRefused."""
        writes = [(address, content.hex()) for address, content in contents.items()]
        if error := self._ask({"process": process, "write": writes}, "edited"):
            raise KernelRefused(f"cannot write into the memory of process {process}: {error}")

    def map_pages(self, process: int, address: int, scratch: int) -> None:
        """See `Tracee.map_pages`. Raises KernelRefused."""
        if error := self._ask({"process": process, "map": address, "scratch": scratch}, "edited"):
            raise KernelRefused(f"cannot map an executable page into process {process}: {error}")

    def _ask(self, request: dict[str, Any], field: str) -> object:
        """Returns `field` of the answer to this request, skipping late answers to earlier ones."""
        self._send(request)
        self._unanswered += 1
        while answer := self._receive(self._patience_s):
            if not self._unanswered:
                return answer[field]
        raise KernelRefused(f"the container's tracer did not answer within {self._patience_s:g} s")

    def end(self) -> None:
        """Everything runs again when this returns."""
        self._process.kill()
        self._process.communicate()

    def begin(self, lease_ms: int, *, ends: bool = False) -> int:
        """Starts the hold and returns the number of threads. Raises KernelRefused, and then nothing is
        held."""
        container = self.container
        self._send(
            {
                "pid": container.pid,
                "started": container.start_ticks,
                "lease": lease_ms / 1000,
                "mark": self.mark,
                "ends": ends,
            }
        )
        answer = self._receive(self._patience_s)
        if "error" in answer or not answer:
            self.end()
            raise KernelRefused(str(answer.get("error") or f"it did not stop within {self._patience_s:g} s"))
        return int(answer.get("held") or answer.get("waiting") or 0)

    def _send(self, line: dict[str, Any]) -> None:
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):
            self._process.stdin.write(json.dumps(line).encode() + b"\n")
            self._process.stdin.flush()

    def _receive(self, patience_s: float) -> dict[str, Any]:
        """The next line, empty if none comes in time."""
        assert self._process.stdout is not None
        deadline = time.monotonic() + patience_s
        while b"\n" not in self._unread:
            left_s = max(0.0, deadline - time.monotonic())
            if not select.select([self._process.stdout], [], [], left_s)[0]:
                return {}
            came = self._process.stdout.read1(4096)  # type: ignore[attr-defined]
            if not came:
                return {}
            self._unread += came
        line, _, self._unread = self._unread.partition(b"\n")
        found: dict[str, Any] = json.loads(line)
        self.marked_unix_ns = found.get("marked", self.marked_unix_ns)
        if "still" in found or "edited" in found:
            self._unanswered -= 1
        return found


class Holder:
    """Makes holds; a context manager would not do, as they end one by one."""

    _holds: ClassVar["WeakValueDictionary[Container, Hold]"] = WeakValueDictionary()
    """Holds shared by all holders: a process has one tracer, and who wants it to stand still has to ask that
    one."""

    def __init__(self, patience_s: float | None = None) -> None:
        self._patience_s = patience_s or ANSWER_S
        self._spare: subprocess.Popen[bytes] | None = None

    def warm(self) -> None:
        """Has a process ready: to start one takes longer than to hold a container."""
        if self._spare is None or self._spare.poll() is not None:
            self._spare = _start()

    def hold(self, container: Container, lease_ms: int, *, mark: bool = False) -> Hold:
        """Holds all that runs in the container, or with `mark` the first thread that comes to its mark.

        Raises KernelRefused.
        """
        hold = Hold(self._take_spare(), container, self._patience_s, mark=mark)
        hold.begin(lease_ms)
        self._holds[container] = hold
        return hold

    def keep_end(self, container: Container, lease_ms: int) -> Hold:
        """The container runs on, and whoever started it does not learn of its end before the hold's.

        Raises KernelRefused.
        """
        hold = Hold(self._take_spare(), container, self._patience_s, mark=False)
        hold.begin(lease_ms, ends=True)
        return hold

    @contextmanager
    def still(self, container: Container) -> Iterator[Hold]:
        """Nothing of the container runs inside; what holds it already goes on holding it afterwards.

        Raises KernelRefused.
        """
        standing = self._holds.get(container)
        if standing is not None and not standing.ended:
            with standing.still():
                yield standing
            return
        hold = self.hold(container, max(MOMENT_MS, int(self._patience_s * 1000)))
        try:
            yield hold
        finally:
            hold.end()

    def _take_spare(self) -> "subprocess.Popen[bytes]":
        self.warm()
        assert self._spare is not None
        process, self._spare = self._spare, None
        return process

    def close(self) -> None:
        """Ends the spare one."""
        if self._spare is not None:
            self._spare.kill()
            self._spare.communicate()
            self._spare = None


def _start() -> "subprocess.Popen[bytes]":
    command = [sys.executable, "-ISc", _WORKER, str(Path(__file__).parents[2])]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def state_of(process: int) -> str:
    """Returns the state that the kernel reports: `t` for one that a tracer holds, empty where there is
    none."""
    try:
        stat = Path(f"/proc/{process}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    return stat.rpartition(")")[2].split()[0]
