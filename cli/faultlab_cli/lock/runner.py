"""Implements `faultlab lock`: acquire, run, extend, end the command when the lock is lost, release."""

import math
import os
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from multiprocessing import Pipe
from typing import Final

from faultlab.locks import Busy, Hold, Locker, LockError, locker
from faultlab.locks.lease_renewal import LeaseRenewer
from faultlab_cli.errors import CliError
from faultlab_cli.lock.supervisor import FORWARDED_SIGNALS, Abort, JobResult, Renewed, Signalled, supervise

EXIT_UNAVAILABLE: Final = 69
"""EX_UNAVAILABLE of sysexits.h: the backend or the command cannot be used."""
EXIT_LOCK_LOST: Final = 75
"""EX_TEMPFAIL: the lock was lost while the command ran."""
GRACE_S: Final = 2.0
"""The time from SIGTERM to SIGKILL after a lost lock, capped at a fifth of the lease. If no server answers,
the command is gone before another client can get the lock."""
_TERMINAL_SIGNALS: Final = (signal.SIGINT, getattr(signal, "SIGQUIT", None))


def run_locked(
    backend: str,
    name: str,
    command: Sequence[str],
    *,
    lease: str,
    wait: str | None,
    at_most: str | None,
    conflict_code: int,
) -> int:
    """Runs the command while holding the lock `name`, and returns the exit code.

    `lease`, `wait` and `at_most` are durations such as `10s`. Returns `conflict_code` if the lock was not
    free in time. Raises CliError for an invalid option, or if the backend or the command cannot be used.
    """
    if sys.platform != "linux":
        raise CliError(
            "faultlab lock needs Linux: elsewhere a command could outlive its lock",
            code=EXIT_UNAVAILABLE,
        )
    lease_s = _parse_seconds("--lease", lease)
    wait_s = None if wait is None else _parse_seconds("--wait", wait)
    at_most_s = math.inf if at_most is None else _parse_seconds("--at-most", at_most)
    environment = dict(os.environ)
    # Otherwise gRPC prints a message to the terminal when the command is started.
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"
    try:
        with locker(backend, lease_s) as lock_client:
            tenure = lock_client.acquire(name, lease_s, wait_s)
            if tenure.token is not None:
                environment["FAULTLAB_LOCK_TOKEN"] = str(tenure.token)
            try:
                # A server may grant a lock and refuse its renewal, which would stop the job halfway.
                tenure = lock_client.extend(tenure, lease_s)
                outcome = _run_job(lock_client, tenure, command, environment, lease_s, at_most_s)
            finally:
                _release(lock_client, tenure)
    except Busy as error:
        print(f"faultlab: {error}", file=sys.stderr)
        return conflict_code
    except LockError as error:
        raise CliError(str(error), code=EXIT_UNAVAILABLE) from error
    if outcome.error:
        raise CliError(outcome.error, code=EXIT_UNAVAILABLE)
    if outcome.abort_reason:
        print(f"faultlab: lost the lock and stopped the command: {outcome.abort_reason}", file=sys.stderr)
        return EXIT_LOCK_LOST
    return outcome.code


def _release(lock_client: Locker, tenure: Hold) -> None:
    """Releases the lock, and prints why if that fails. The lock then ends with its lease."""
    try:
        lock_client.release(tenure)
    except LockError as error:
        print(f"faultlab: could not release the lock: {error}", file=sys.stderr)


def _run_job(
    lock_client: Locker,
    tenure: Hold,
    command: Sequence[str],
    environment: dict[str, str],
    lease_s: float,
    at_most_s: float,
) -> JobResult:
    """Runs the command under supervision, and returns the job's result.

    Renews the lease and forwards signals until the command and everything that it started have ended. The job
    is aborted if the lease cannot be renewed.
    """
    grace_s = min(GRACE_S, lease_s / 5)
    # Threads and signal handlers share the writer without a mutex: a short message is one atomic write.
    reader, writer = Pipe(duplex=False)
    writer.send(Renewed(tenure.valid_until))
    renewal = LeaseRenewer(
        lock_client,
        tenure,
        lease_s,
        lambda reason: writer.send(Abort(reason)),
        notice_s=grace_s,
        at_most_s=at_most_s,
        on_extended=lambda renewed: writer.send(Renewed(renewed.valid_until)),
    )
    with reader, writer, _forward_signals(writer.send), renewal:
        try:
            outcome = supervise(command, environment, grace_s, reader)
        except OSError as error:
            return JobResult(error=f"cannot supervise {command[0]}: {error.strerror}")
    if outcome.abort_reason and renewal.error:
        return outcome._replace(abort_reason=f"{outcome.abort_reason}: {renewal.error}")
    return outcome


@contextmanager
def _forward_signals(send: Callable[[Signalled], None]) -> Iterator[None]:
    """Passes the signals that this process receives during the block to `send`."""

    def forward(number: int, _frame: object) -> None:
        send(Signalled(number, from_terminal=number in _TERMINAL_SIGNALS and _is_in_foreground()))

    previous_handlers = {number: signal.signal(number, forward) for number in FORWARDED_SIGNALS}
    try:
        yield
    finally:
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)


def _is_in_foreground() -> bool:
    """Returns whether our process group is in the foreground, so that Ctrl-C reaches the command too."""
    for descriptor in range(3):
        with suppress(OSError, AttributeError):
            return os.tcgetpgrp(descriptor) == os.getpgrp()
    return False


def _parse_seconds(option: str, text: str) -> float:
    """Converts a duration such as `1m30s` to seconds. Raises CliError, naming the option, if invalid."""
    # Imported late, because this module imports pydantic.
    from faultlab_operator.resources.duration import Duration

    try:
        return Duration(text).seconds
    except ValueError as error:
        raise CliError(f"{option}: {error}") from error
