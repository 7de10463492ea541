"""Counts one process's users and the exceptions of their Locust file, for the load's `UsersReport`."""

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Final

from msgspec.structs import replace

from faultlab.contract.audits import Audit
from faultlab.contract.locustfile.left_behind import Miss
from faultlab.contract.users import (
    ENDING_LIMIT_S,
    ExceptionTally,
    FailedAtEnd,
    PrecedingOutcome,
    UserClass,
    UsersReport,
)
from faultlab.load.service.errors import UserCode, format_error_message, locate
from faultlab.load.service.recorder import MAX_KEY_LENGTH
from faultlab.masking.load import SECRETS

MAX_KINDS: Final = 200
"""Further kinds of exceptions are not listed, but still count as failed requests.

Exceptions at the end of the load do not count as requests, so they get as much room again.
"""


class UserLog:
    """Counts one process's users, exceptions and audits. `clock` is the history's clock, in nanoseconds."""

    def __init__(self, source: UserCode, clock: Callable[[], int]) -> None:
        self.source = source
        """The locustfile whose lines the report names."""
        self.completed_tasks: set[str] = set()
        self.needed_users: dict[str, int] = {}
        self.audits: list[Audit] = []
        self.may_audit: Callable[[], bool] = bool
        self.unaudited_pods: tuple[str, ...] = ()
        self.cut_off_after_s: float | None = None
        """Set if the end of the load gave up waiting for a listener."""
        self.misses: Callable[[], tuple[Miss, ...]] = tuple
        """Returns the files that the locustfile has missed so far."""
        self.old_connections: Callable[[], tuple[tuple[int, int], ...] | None] = lambda: None
        self._exit_code = 0
        self._last_at_end: BaseException | None = None
        self._failed_at_end: dict[str, FailedAtEnd] = {}
        self._clock = clock
        self._classes: dict[str, UserClass] = {}
        self._exceptions: dict[tuple[str, str, int | None, str, PrecedingOutcome, bool], ExceptionTally] = {}

    def record_start(self, name: str) -> None:
        """Records that a user of this class has started."""
        users = self._classes.setdefault(name, UserClass(name))
        users.started += 1
        users.running += 1

    def record_dismissal(self, name: str) -> None:
        """Records that Locust has stopped a user, because the user count was lowered."""
        users = self._classes[name]
        users.running -= 1
        users.first_dismissed_ns = users.first_dismissed_ns or self._clock()

    def record_end(self, name: str, cause: ExceptionTally | None) -> None:
        """Records that a user has died of this exception or, if `cause` is None, has stopped by itself."""
        users = self._classes[name]
        users.running -= 1
        users.last_end_ns = self._clock()
        if cause is None:
            users.stopped += 1
        else:
            users.died += 1
            cause.deaths += 1

    def record_exception(
        self,
        error: BaseException,
        task: str = "",
        after: PrecedingOutcome = "nothing",
        *,
        at_end: bool = False,
    ) -> ExceptionTally:
        """Counts an exception, and returns the entry of its kind: its type, line, task and circumstances.

        Once there are too many kinds, the entry of a new kind is returned but not kept.
        """
        now_ns = self._clock()
        kind = type(error).__name__
        file, line = locate(error, self.source)
        key = kind, file, line, task, after, at_end
        if (known := self._exceptions.get(key)) is not None:
            known.count += 1
            known.last_ns = now_ns
            return known
        entry = ExceptionTally(
            kind, file, line, format_error_message(error), task, after, now_ns, now_ns, at_end=at_end
        )
        if len(self._exceptions) < (2 * MAX_KINDS if at_end else MAX_KINDS):
            self._exceptions[key] = entry
        return entry

    def record_exception_at_end(self, error: BaseException) -> None:
        """Counts an exception of `on_stop` or of a listener once, although several places may report it."""
        if error is not self._last_at_end:
            self._last_at_end = error
            self.record_exception(error, at_end=True)

    def record_failure_at_end(self, endpoint: str, error: str) -> None:
        """Counts a failed request of `on_stop` or of a listener, when the load ends.

        Keeps the first error of each endpoint, for up to `MAX_KINDS` endpoints.
        """
        endpoint = SECRETS.mask_name(endpoint)[:MAX_KEY_LENGTH]
        if endpoint in self._failed_at_end:
            self._failed_at_end[endpoint].count += 1
        elif len(self._failed_at_end) < MAX_KINDS:
            self._failed_at_end[endpoint] = FailedAtEnd(endpoint, error)

    def record_exit_code(self, code: object) -> None:
        """Keeps the first exit code that means a failure. As for `sys.exit`, a text stands for 1."""
        if code and not self._exit_code:
            self._exit_code = int(code) if isinstance(code, int) else 1

    def report(self) -> UsersReport:
        """Returns what this process has recorded about its users, exceptions, audits and missed files."""
        return UsersReport(
            tuple(self._classes.values()),
            tuple(self._exceptions.values()),
            tuple(self.completed_tasks),
            tuple(self._failed_at_end.values()),
            self._exit_code,
            self.cut_off_after_s is not None,
            self.needed_users,
            self.misses(),
            audits=tuple(self.audits),
            may_audit=self.may_audit(),
            unaudited_pods=self.unaudited_pods,
            waited_s=self.cut_off_after_s or ENDING_LIMIT_S,
            old_connections=self.old_connections(),
        )


def merge_reports(reports: Sequence[UsersReport]) -> UsersReport:
    """Merges the user counts, exceptions and audits of a load's processes into one report.

    Adds up the counts, sorts the exceptions by time, and keeps the first exit code that is not 0.
    """
    classes: dict[str, UserClass] = {}
    exceptions: list[ExceptionTally] = []
    completed: set[str] = set()
    failed: dict[str, FailedAtEnd] = {}
    needed: dict[str, int] = {}
    misses: dict[tuple[str, ...], Miss] = {}
    for report in reports:
        for miss in report.misses:
            misses.setdefault(miss.include, miss)
        needed |= report.needed_users
        for requests in report.failed_at_end:
            failed.setdefault(requests.endpoint, replace(requests, count=0)).count += requests.count
        exceptions += report.exceptions
        completed.update(report.completed_tasks)
        for users in report.classes:
            known = classes.get(users.name, UserClass(users.name))
            ends = [end_ns for end_ns in (known.last_end_ns, users.last_end_ns) if end_ns is not None]
            dismissals = filter(None, (known.first_dismissed_ns, users.first_dismissed_ns))
            classes[users.name] = replace(
                known,
                started=known.started + users.started,
                running=known.running + users.running,
                died=known.died + users.died,
                stopped=known.stopped + users.stopped,
                last_end_ns=max(ends, default=None),
                first_dismissed_ns=min(dismissals, default=None),
            )
    exceptions.sort(key=lambda entry: entry.first_ns)
    followed = [report.old_connections for report in reports if report.old_connections is not None]
    return UsersReport(
        tuple(classes.values()),
        tuple(exceptions),
        tuple(sorted(completed)),
        tuple(failed.values()),
        next((report.exit_code for report in reports if report.exit_code), 0),
        any(report.unfinished for report in reports),
        needed,
        tuple(misses.values()),
        audits=tuple(chain.from_iterable(report.audits for report in reports)),
        may_audit=any(report.may_audit for report in reports),
        unaudited_pods=tuple(sorted({pod for report in reports for pod in report.unaudited_pods})),
        waited_s=next((report.waited_s for report in reports if report.unfinished), ENDING_LIMIT_S),
        old_connections=tuple(chain.from_iterable(followed)) if followed else None,
    )
