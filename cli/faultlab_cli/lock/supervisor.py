"""Runs the job of `faultlab lock`: a command and every process that it starts.

`supervise` returns only when the whole job has ended, and the job is killed before its lease expires.

The supervisor is a process of its own, so this also holds when `faultlab lock` is killed or paused. It is a
subreaper of Linux, which neither `setsid` nor a double fork escapes. The job stays in the caller's process
group and so keeps the terminal.
"""

import math
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection, Pipe
from typing import Final, NamedTuple

from faultlab_cli.lock.process_tree import ProcessTree, become_subreaper

FORWARDED_SIGNALS: Final = tuple(
    getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT") if hasattr(signal, name)
)
POLL_S: Final = 0.05
KILL_AFTER_FRACTION: Final = 0.9
"""The share of the grace period after which SIGKILL is sent. The rest is time for it to take effect."""
NOTICE_AFTER_S: Final = 2.0
"""The delay before reporting that processes which outlive the command still hold the lock."""


class Renewed(NamedTuple):
    """The lease lasts until this value of `time.monotonic()`."""

    valid_until: float


class Signalled(NamedTuple):
    """`faultlab lock` received a signal. A signal from the terminal has already reached the command."""

    number: int
    from_terminal: bool = False


class Abort(NamedTuple):
    """The lock is lost."""

    reason: str


class JobResult(NamedTuple):
    """The result of a job."""

    code: int = 0
    """The command's exit code, or 128 plus the signal that ended it."""
    abort_reason: str = ""
    """The reason why the job was stopped, if any."""
    error: str = ""
    """The reason why the command could not start, if any."""


def supervise(
    command: Sequence[str], environment: Mapping[str, str], grace_s: float, messages: Connection
) -> JobResult:
    """Runs the job to its end. `messages` brings Renewed, Signalled and Abort; its closing aborts the job.

    The job gets SIGTERM when it is aborted or has `grace_s` of its lease left, and SIGKILL within `grace_s`.
    """
    become_subreaper()  # to inherit the job if the supervisor is killed
    tree = ProcessTree()
    results, result_writer = Pipe(duplex=False)
    descriptors = (messages.fileno(), result_writer.fileno())
    program = [sys.executable, "-P", "-c", f"from {__name__} import main; main()"]
    # The supervisor inherits the mask, so a signal to the whole process group or cgroup does not end it.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED_SIGNALS)
    try:
        process = subprocess.Popen(
            [*program, *map(str, descriptors), str(grace_s), *command], env=environment, pass_fds=descriptors
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        result_writer.close()
    with process, results, suppress(EOFError):
        outcome: JobResult = results.recv()
        return outcome
    while tree.has_children():
        tree.kill()
        time.sleep(POLL_S)
    return JobResult(abort_reason="the process that supervised the command died")


def main() -> None:
    """Runs the job as a subreaper, and sends its result back through a pipe.

    This is the entry point of the supervisor process, whose arguments `supervise` provides.
    """
    messages, results, grace_s, *command = sys.argv[1:]
    become_subreaper()
    outcome = _Supervisor(float(grace_s), Connection(int(messages))).run(command)
    with suppress(BrokenPipeError):
        Connection(int(results)).send(outcome)


class _Supervisor:
    def __init__(self, grace_s: float, messages: Connection) -> None:
        self._grace_s = grace_s
        self._messages = messages
        self._tree = ProcessTree()
        self._abort_at = math.inf
        self._kill_at = math.inf
        self._abort_reason = ""
        self._forwarded: set[int] = set()

    def run(self, command: Sequence[str]) -> JobResult:
        """Starts the command, forwards signals to it, and enforces the lease until the whole job has ended.

        Returns the exit code (128 + N after signal N) and the reason for an abort, if any. The command is not
        started if a signal or an abort came first.
        """
        if early_signals := self._receive(0.0):
            return JobResult(128 + early_signals[0].number)
        if self._abort_reason:
            return JobResult(abort_reason=self._abort_reason)
        try:
            child = subprocess.Popen(command, preexec_fn=_prepare_child)
        except OSError as error:
            return JobResult(error=f"{command[0]}: {error.strerror}")
        os.setsid()  # out of reach of Ctrl-Z, and of SIGKILL to the job's process group
        while self._is_job_running(child) and child.returncode is None:
            for received in self._step():
                if not received.from_terminal:
                    self._forwarded.add(received.number)
                    child.send_signal(received.number)
        code = child.wait()
        self._await_orphans(child)
        return JobResult(code if code >= 0 else 128 - code, self._abort_reason)

    def _await_orphans(self, child: subprocess.Popen[bytes]) -> None:
        """Waits for the processes that outlive the command, and terminates them if the job was told to stop.

        A shell dies of a signal without passing it on. Its orphans get SIGTERM whatever the signal was,
        because a shell's background processes ignore SIGINT and SIGQUIT.
        """
        # A SIGHUP that the command survived meant "reload", not "stop".
        if self._forwarded & {signal.SIGINT, signal.SIGTERM, -child.returncode}:
            self._tree.terminate()
        notice_at = time.monotonic() + NOTICE_AFTER_S
        while self._is_job_running(child):
            if self._step():
                self._tree.terminate()
            if time.monotonic() >= notice_at and not self._abort_reason:
                notice_at = math.inf
                pids = ", ".join(str(process.pid) for process in self._tree.find_alive())
                notice = f"faultlab: holding the lock until the command's other processes end (pid {pids})"
                # In a thread, because a full pipe must not keep us from enforcing the lease.
                threading.Thread(target=_warn, args=(notice,), daemon=True).start()

    def _is_job_running(self, child: subprocess.Popen[bytes]) -> bool:
        """Returns whether any process of the job is left.

        Reaps ended children, and sets `child.returncode`.
        """
        try:
            while (reaped := os.waitpid(-1, os.WNOHANG))[0]:
                if reaped[0] == child.pid and child.returncode is None:
                    child.returncode = os.waitstatus_to_exitcode(reaped[1])
        except ChildProcessError:
            return False
        return True

    def _step(self) -> list[Signalled]:
        """Handles messages for a short while, and kills the job if an abort's grace period is over.

        Returns the signals that arrived meanwhile.
        """
        due_at = self._kill_at if self._abort_reason else self._abort_at
        remaining_s = due_at - time.monotonic()
        signals = self._receive(min(POLL_S, max(remaining_s, POLL_S / 10)))
        if time.monotonic() >= self._kill_at:
            self._tree.kill()
        return signals

    def _receive(self, wait_s: float) -> list[Signalled]:
        """Handles the pending messages, waiting up to `wait_s` for the first, and returns the signals.

        A renewal postpones the abort. Aborts the job on request, if `faultlab lock` has died, or if the lease
        is about to expire.
        """
        signals = []
        if self._messages.closed:
            time.sleep(wait_s)
        try:
            while not self._messages.closed and self._messages.poll(wait_s):
                wait_s = 0.0
                match self._messages.recv():
                    case Renewed(valid_until):
                        self._abort_at = valid_until - self._grace_s
                    case Abort(reason):
                        self._abort(reason)
                    case Signalled() as received:
                        signals.append(received)
        except EOFError:
            self._messages.close()
            self._abort("faultlab lock was killed")
        if time.monotonic() >= self._abort_at:
            self._abort("its lease could not be renewed in time")
        return signals

    def _abort(self, reason: str) -> None:
        """Tells the job's processes to terminate, and sets the time to kill them.

        Only the first call has an effect.
        """
        if not self._abort_reason:
            self._abort_reason = reason
            self._kill_at = min(time.monotonic(), self._abort_at) + self._grace_s * KILL_AFTER_FRACTION
            self._tree.terminate()


def _prepare_child() -> None:
    """Makes the command's process die with the supervisor, and unblocks the forwarded signals.

    Runs in that process, before exec.
    """
    from faultlab_embedded.node.runtime.syscalls import die_with_parent

    die_with_parent(signal.SIGKILL)  # in case the supervisor and `faultlab lock` are killed together
    signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED_SIGNALS)


def _warn(text: str) -> None:
    """Writes a line to stderr without buffering, and ignores a failure to write."""
    with suppress(OSError):
        os.write(2, f"{text}\n".encode())
