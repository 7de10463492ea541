"""Holds the processes of one container, for as long as its lease is renewed.

Started by `holds.py` ahead of time, since that takes longer than all that follows; it imports only
the standard library and `tracee.py`. Lines of JSON come in, and go out:

    {"pid": 41, "started": 8123, "lease": 3.0, "mark": false}    hold this process and its descendants
    {..., "ends": true}                                         let it run, and keep its end from its parent
    {"lease": 3.0}                                              go on for so long from now
    {"still": true}, {"still": false}                           stop all for a moment, also before the mark
    {"process": 41, "write": [[ADDRESS, "HEX"], ...]}           while stopped: see `Tracee.write`
    {"process": 41, "map": ADDRESS, "scratch": ADDRESS}         while stopped: see `Tracee.map_pages`
    -> {"held": 12, "ms": 3.1} or {"error": "..."}; with a mark {"waiting": 12}, then {"marked": UNIX_NS};
       {"still": 12} once they have stopped; {"edited": "", or why not} after "write" and "map"

With `mark` everything runs until a thread raises SIGWINCH, which programs do not hear; then all are held,
and that one exactly there. There is no command for the end: when this process ends, by itself when its lease
is over, with its input or by SIGKILL, the kernel lets everything go that it holds.
"""

import contextlib
import json
import os
import select
import signal
import sys
import time
from typing import Any

from faultlab_chaos.tracing.tracee import (
    ALL_THREADS,
    CONT,
    EVENT_STOP,
    INTERRUPT,
    LISTEN,
    SEIZE,
    TRACE_SYSGOOD,
    Tracee,
    ptrace,
)

FOLLOW = 0x02 | 0x04 | 0x08  # fork, vfork and clone: what is begun is seized as well
MAX_ROUNDS = 100
LOOK_S = 0.2
STILL_S = 1.0  # nothing ends in the moment for which all are stopped


class Refused(Exception):
    """The hold could not be established."""


def started_ticks(process: int) -> int:
    """Returns the process's start time, which detects PID reuse. Raises OSError."""
    with open(f"/proc/{process}/stat", encoding="utf-8", errors="replace") as stat:
        fields = stat.read().rpartition(")")[2].split()
    return int(fields[19])


def ancestors() -> set[int]:
    """This process and those above it: whoever held them would hold himself."""
    found, process = set(), os.getpid()
    while process and process not in found:
        found.add(process)
        with open(f"/proc/{process}/stat", encoding="utf-8", errors="replace") as stat:
            process = int(stat.read().rpartition(")")[2].split()[1])
    return found


def threads_of(process: int) -> set[int]:
    """All threads of the process and of its descendants, as far as they are there now."""
    return {thread for threads in tree_of(process).values() for thread in threads}


def tree_of(process: int) -> dict[int, list[int]]:
    """The process and its descendants, each with its threads."""
    found: dict[int, list[int]] = {}
    processes = [process]
    for one in processes:
        try:
            own = [int(name) for name in os.listdir(f"/proc/{one}/task")]
        except OSError:
            continue
        found[one] = own
        for thread in own:
            try:
                with open(f"/proc/{one}/task/{thread}/children", encoding="ascii") as children:
                    processes += [int(child) for child in children.read().split()]
            except OSError:
                continue
    return found


class Holder:
    """The tracer: one thread, as the kernel wants it."""

    def __init__(self, process: int, started: int, *, mark: bool) -> None:
        """Raises Refused."""
        try:
            if process in ancestors() or process <= 1:
                raise Refused(f"process {process} is the agent itself, or the node")
            if started_ticks(process) != started:
                raise Refused("the container has ended")
        except FileNotFoundError as error:
            raise Refused("the container has ended") from error
        self._process = process
        self._mark = mark
        self.held: set[int] = set()
        self.marked: int | None = None
        """The thread that has come to its mark; all others are held as well."""
        self.marked_unix_ns = 0
        self._stopped: dict[int, int] = {}
        """The wait status of each thread that is stopped now."""
        self._still = False

    def take(self) -> None:
        """Seizes every thread until a round finds no new one, and stops them unless a mark is waited for."""
        for _ in range(MAX_ROUNDS):
            new = threads_of(self._process) - self.held
            if not new:
                break
            for thread in new:
                try:
                    self._seize(thread, FOLLOW if self._mark else 0)
                    if not self._mark:
                        ptrace(INTERRUPT, thread)
                except ProcessLookupError:
                    continue  # it has ended meanwhile
                self.held.add(thread)
            for thread in () if self._mark else new & self.held:
                self._record(*os.waitpid(thread, ALL_THREADS))
        if not self.held:
            raise Refused("the container has ended")

    def _seize(self, thread: int, options: int) -> None:
        """Raises Refused, or ProcessLookupError where it has ended."""
        try:
            ptrace(SEIZE, thread, options | TRACE_SYSGOOD)
        except ProcessLookupError:
            raise
        except OSError as error:
            raise Refused(
                f"thread {thread} cannot be stopped: {error.strerror} (another tracer has it, or see sysctl "
                "kernel.yama.ptrace_scope)"
            ) from error

    def poll_tracees(self) -> bool:
        """Takes in what became of the threads; whether any is left."""
        while True:
            try:
                thread, status = os.waitpid(-1, ALL_THREADS | os.WNOHANG)
            except ChildProcessError:
                return False
            if not thread:
                return True
            if self._record(thread, status) and self._mark:
                self._pass(thread, status)

    def _record(self, thread: int, status: int) -> bool:
        """Whether the thread has stopped, and not ended."""
        if os.WIFSTOPPED(status):
            self.held.add(thread)
            self._stopped[thread] = status
            return True
        self.held.discard(thread)
        self._stopped.pop(thread, None)
        return False

    def still(self) -> int:
        """Stops every thread until `go_on`, and returns how many there are."""
        self._still = True
        for thread in self.held - self._stopped.keys():
            with contextlib.suppress(ProcessLookupError):
                ptrace(INTERRUPT, thread)
        while self.held - self._stopped.keys():
            self._record(*os.waitpid(-1, ALL_THREADS))
        return len(self.held)

    def go_on(self) -> None:
        """Each thread does what it was about to do, unless the container is paused."""
        self._still = False
        for thread, status in list(self._stopped.items()) if self._mark else ():
            self._pass(thread, status)

    def edit(self, asked: dict[str, Any]) -> str:
        """Writes or maps memory in a stopped process. Returns why that failed; empty if it did not."""
        own = self._stopped.keys() & tree_of(asked["process"]).get(asked["process"], [])
        # A thread that is stopped inside fork or clone cannot start another system call.
        usable = [
            Tracee(each, self._stopped[each]) for each in own if self._stopped[each] >> 16 in (0, EVENT_STOP)
        ]
        if not usable:
            return "it has ended, or is just forking"
        tracee = usable[0]
        try:
            if "map" in asked:
                # A thread that waits in the kernel is not inside a restartable sequence (rseq).
                tracee = next(filter(Tracee.in_system_call, usable), tracee)
                tracee.map_pages(asked["map"], asked["scratch"])
            for address, content in asked.get("write", ()):
                tracee.write(address, bytes.fromhex(content))
        except OSError as error:
            return str(error.strerror)
        finally:
            self._record(tracee.thread, tracee.status)
        return ""

    def _pass(self, thread: int, status: int) -> None:
        """Lets a thread go on that has stopped, with its signal, until one has come to its mark."""
        if self._still or self.marked is not None:
            return
        number, event = os.WSTOPSIG(status), status >> 16
        if event == 0 and number == signal.SIGWINCH:
            self.marked, self.marked_unix_ns = thread, time.time_ns()
            for other in self.held - {thread}:
                with contextlib.suppress(ProcessLookupError):
                    ptrace(INTERRUPT, other)
            return
        self._stopped.pop(thread, None)
        try:
            if event == EVENT_STOP and number != signal.SIGTRAP:
                ptrace(LISTEN, thread)  # stopped by a signal of somebody else's: it stays so
            else:
                ptrace(CONT, thread, 0 if event or number == signal.SIGTRAP else number)
        except ProcessLookupError:
            self.held.discard(thread)


class Mourner(Holder):
    """Traces a process that runs until it is killed. Its parent learns of its end when this one is gone: the
    kernel tells a tracer first, and the parent not before the tracer has taken it in or ended."""

    def take(self) -> None:
        """Stops nothing."""
        try:
            self._seize(self._process, 0)
        except ProcessLookupError as error:
            raise Refused("the container has ended") from error
        self.held.add(self._process)

    def poll_tracees(self) -> bool:
        """Hands it its signals. Its end is only looked at: to take it in would be to pass it on."""
        seen = os.waitid(
            os.P_PID, self._process, os.WEXITED | os.WSTOPPED | os.WNOHANG | os.WNOWAIT | ALL_THREADS
        )
        if seen is not None and seen.si_code == os.CLD_TRAPPED:
            self._pass(self._process, seen.si_status << 8)
        return True


def send(**payload: object) -> None:
    """A line to the agent."""
    sys.stdout.write(json.dumps(payload) + "\n")
    sys.stdout.flush()


def main() -> None:
    """One container, from the first line to the end."""
    first = sys.stdin.buffer.readline()
    if not first:
        return
    asked, began = json.loads(first), time.perf_counter()
    try:
        kind = Mourner if asked.get("ends") else Holder
        holder = kind(asked["pid"], asked["started"], mark=asked["mark"])
        holder.take()
    except Refused as error:
        send(error=str(error))
        return
    took_ms = round((time.perf_counter() - began) * 1000, 1)
    send(**({"waiting": len(holder.held)} if asked["mark"] else {"held": len(holder.held), "ms": took_ms}))
    serve_requests(holder, time.monotonic() + asked["lease"])


def serve_requests(holder: Holder, until: float) -> None:
    """Serves requests until the lease expires, the agent is gone or nothing is left to hold."""
    reading, writing = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(writing)
    reported, line = False, b""
    while holder.poll_tracees() and (left_s := until - time.monotonic()) > 0:
        if holder.marked is not None and not reported:
            reported = True
            send(marked=holder.marked_unix_ns)
        ready, _, _ = select.select([0, reading], [], [], min(left_s, LOOK_S))
        if reading in ready:
            os.read(reading, 4096)
        if 0 in ready:
            came = os.read(0, 4096)
            if not came:
                return
            *whole, line = (line + came).split(b"\n")
            for asked in map(json.loads, whole):
                if "lease" in asked:
                    until = time.monotonic() + asked["lease"]
                elif "process" in asked:
                    send(edited=holder.edit(asked))
                    until = max(until, time.monotonic() + STILL_S)
                elif asked["still"]:
                    until = max(until, time.monotonic() + STILL_S)
                    send(still=holder.still())
                else:
                    holder.go_on()
