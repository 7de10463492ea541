"""Judges the load on a service: did its users keep sending requests, and did their Locust file work? Pure."""

from collections.abc import Iterator, Sequence

from faultlab.contract.load import LoadChange
from faultlab.contract.locustfile.left_behind import describe_miss
from faultlab.contract.run import ExceptionRecord, TableRecord, UserCounts
from faultlab.contract.users import ExceptionTally, describe_exception
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time, format_times
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import RECOVERED, resolve_check_name
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.periods import Timeline, read_users_report
from faultlab_operator.judge.steady.requests import MAX_NAMED, make_printable
from faultlab_operator.judge.windows import find_load_end, to_history_ns


class LoadUsers:
    """What a service's load reported about its users. The report is empty if not measured."""

    def __init__(self, run: RecordedRun, timeline: Timeline, changes: Sequence[LoadChange]) -> None:
        self._record = run.record
        self._timeline = timeline
        self._changes = changes
        self._report = read_users_report(run)
        self.exceptions = _group_by_line(self._report.exceptions)

    @property
    def counts(self) -> UserCounts | None:
        """How many users started, still run, died and stopped, or None if the load reported no classes."""
        classes = self._report.classes
        if not classes:
            return None
        return UserCounts(
            started=sum(user_class.started for user_class in classes),
            running=sum(user_class.running for user_class in classes),
            died=sum(user_class.died for user_class in classes),
            stopped=sum(user_class.stopped for user_class in classes),
        )

    @property
    def departed_count(self) -> int:
        """The number of users who stopped, or whom a shape took away."""
        return sum(
            user_class.started - user_class.running - user_class.died for user_class in self._report.classes
        )

    @property
    def has_dwindled(self) -> bool:
        """Whether users ended after the start-up, so that throughput fell through no fault of the service."""
        return any(
            (user_class.last_end_ns or 0) > self._timeline.start_ns for user_class in self._report.classes
        )

    def were_dismissed(self, until_ns: int) -> bool:
        """Returns whether a shape had taken users away by this time."""
        return any(
            (user_class.first_dismissed_ns or until_ns) < until_ns for user_class in self._report.classes
        )

    def may_have_left(self, window: Window) -> bool:
        """Returns whether a shape took users away by the window's end, or a class ended in the window."""
        ended = (
            user_class for user_class in self._report.classes if user_class.stopped and not user_class.running
        )
        return self.were_dismissed(window.end_ns) or any(
            window.contains(user_class.last_end_ns or 0) for user_class in ended
        )

    def find_broken_load_doubts(self) -> list[Reason]:
        """Returns the reasons that make the run invalid: the Locust file lacks data, or fails by itself."""
        reasons = [doubts.MISSING_FILES.make_reason(miss=describe_miss(miss)) for miss in self._report.misses]
        broken = [raised for raised in self._report.exceptions if self._breaks_load(raised)]
        return reasons + [
            doubts.LOAD_BROKEN.make_reason(exception=text) for text in self._describe_most_frequent(broken)
        ]

    def find_doubts(self) -> list[Reason]:
        """Returns the reasons why the load rules out a Pass, such as exceptions or an early end.

        A bound that the load's requests broke is still broken.
        """
        suspects: list[ExceptionTally] = []
        for raised in self._report.exceptions:
            # A task that always raises never gets to its later requests.
            always = raised.after != "failure" and self._never_completes(raised)
            if (raised.deaths or always) and not self._breaks_load(raised):
                suspects.append(raised)
        reasons = list(self._find_doubts_at_end())
        reasons += [
            doubts.TASKS_NOT_RUN.make_reason(exception=text)
            for text in self._describe_most_frequent(suspects)
        ]
        return [
            *reasons,
            *self._find_classes_without_users(),
            *self._find_stopped_classes(),
            *self._find_early_end(),
        ]

    def describe(self) -> list[str]:
        """Returns sentences on how many users ran or ended early, and what the Locust file raised.

        The list is empty for the lab's own users, which raise nothing.
        """
        counts = self.counts
        if counts is None or not self._record.scenario_spec.load.locustfile:
            return []
        users = format_count(counts.started, "user")
        sentences: list[str] = []
        if counts.died:
            sentences.append(f"{counts.died:,} of {users} died of an exception.")
        if counts.stopped:
            sentences.append(f"{counts.stopped:,} of {users} stopped voluntarily.")
        if dismissed := self.departed_count - counts.stopped:
            sentences.append(f"{users} ran, of whom the shape took {dismissed:,} away.")
        if not sentences:
            sentences.append(f"{users} ran, and none ended early.")
        raised = [
            f"{error.type} {format_times(error.count)}, in {_format_location(error)}"
            for error in self.exceptions[:MAX_NAMED]
        ]
        return [*sentences, *(f"The Locust file raised {what}." for what in raised or ["no exception"])]

    def build_tables(self) -> tuple[TableRecord, ...]:
        """Returns the table of the Locust file's exceptions, or no table if it raised none."""
        rows = tuple(
            (
                _format_location(raised),
                raised.type,
                f"{raised.count:,}",
                format_history_time(raised.first_ns),
                raised.message,
            )
            for raised in self.exceptions[:MAX_ROWS]
        )
        heads = ("where", "exception", "count", "first at", "first message")
        return (TableRecord("Exceptions in the Locust file", heads, rows),) if rows else ()

    def _breaks_load(self, raised: ExceptionTally) -> bool:
        """Returns whether the exception came before the first fault, and killed a user or is a bug."""
        is_early = not self._timeline.end_ns or raised.first_ns < self._timeline.onset_ns
        return is_early and not raised.at_end and (bool(raised.deaths) or self._is_bug(raised))

    def _is_bug(self, raised: ExceptionTally) -> bool:
        """Returns whether no response of the service led to the exception.

        One that was raised only during the start-up is excused, since a task may still lack what others
        fetch.
        """
        if raised.after != "nothing":
            return False
        return not raised.task or self._never_completes(raised) or raised.last_ns > self._timeline.start_ns

    def _never_completes(self, raised: ExceptionTally) -> bool:
        """Returns whether the exception came from a task that never once ran to its end."""
        return bool(raised.task) and raised.task not in self._report.completed_tasks

    def _describe_most_frequent(self, exceptions: Sequence[ExceptionTally]) -> list[str]:
        """Describes the few exceptions that were raised most often."""
        return [self._describe(raised) for raised in _group_by_line(exceptions)[:MAX_NAMED]]

    def _describe(self, raised: ExceptionRecord) -> str:
        """Describes the exception, with how many users died of it or else how often it was raised."""
        text = describe_exception(raised.type, raised.file, raised.line, raised.message)
        counts = self.counts
        if raised.deaths and counts is not None:
            return f"{raised.deaths:,} of {format_count(counts.started, 'user')} died of {text}"
        return f"{text} ({format_times(raised.count)})"

    def _find_doubts_at_end(self) -> Iterator[Reason]:
        """Yields what went wrong when the load ended, outside every period.

        A failed audit is a check instead.
        """
        report = self._report
        for requests in report.failed_at_end[:MAX_NAMED]:
            text = f"{make_printable(requests.endpoint)} failed {format_times(requests.count)}"
            yield doubts.REPORTED_AT_END.make_reason(what=f"that {text} ({make_printable(requests.error)})")
        for raised in self._describe_most_frequent(
            [exception for exception in report.exceptions if exception.at_end]
        ):
            yield doubts.REPORTED_AT_END.make_reason(what=f"an exception: {raised}")
        if report.exit_code:
            yield doubts.REPORTED_AT_END.make_reason(what=f"the exit code {report.exit_code}")
        if report.unfinished:
            yield doubts.LISTENER_UNFINISHED.make_reason(limit_s=round(report.waited_s))

    def _find_classes_without_users(self) -> Iterator[Reason]:
        """Yields a doubt for each of the first few user classes that got no users while others ran."""
        ran = {user_class.name for user_class in self._report.classes}
        missing = {name: users for name, users in self._report.needed_users.items() if name not in ran}
        if ran and missing:
            # The one that needs most comes first: enough users for it are enough for all.
            for name in sorted(missing, key=lambda name: -missing[name])[:MAX_NAMED]:
                users = format_count(missing[name], "user")
                yield doubts.CLASS_WITHOUT_USERS.make_reason(name=make_printable(name), users=users)

    def _find_stopped_classes(self) -> Iterator[Reason]:
        """Yields a doubt for each class whose last user stopped in the time that is judged.

        `StopUser` is not an error, but then nobody sends the requests of that class any more.
        """
        for user_class in self._report.classes:
            end_ns = user_class.last_end_ns or 0
            if (
                user_class.stopped
                and not user_class.running
                and self._timeline.onset_ns <= end_ns < self.get_judged_until_ns()
            ):
                yield doubts.CLASS_STOPPED.make_reason(
                    name=make_printable(user_class.name), time=format_history_time(end_ns)
                )

    @property
    def expects_after_faults(self) -> bool:
        """Whether the scenario expects the service to recover, or checks the period `after` or `settle`."""
        return any(
            resolve_check_name(entry) == RECOVERED or set(entry.periods) & {"after", "settle"}
            for entry in self._record.scenario_spec.expect
        )

    def get_judged_until_ns(self) -> int:
        """Returns the time up to which the expectations judge the load, or 0 in a run without faults."""
        if self.expects_after_faults:
            return self._timeline.end_ns
        timeline = self._timeline
        windows = [
            *(fault.window for fault in timeline.faults),
            *map(timeline.get_rollout_window, timeline.rollouts),
        ]
        return max((window.end_ns for window in windows), default=0)

    def _find_early_end(self) -> Iterator[Reason]:
        """Yields a doubt if the load ended before the faults did.

        The scenario's own `stop` and `findLimit` are exempt: they may end a load under a fault, to find where
        the service breaks.
        """
        record = self._record
        ended = find_load_end(self._changes)
        if ended is None or not (record.faults or record.scenario_spec.changes):
            return
        load = record.scenario_spec.load
        if ended.by == "plan" and (load.stop or load.find_limit):
            return
        for phase in record.phases:
            if phase.name == "Heal" and ended.time_ns < to_history_ns(record, phase.started_at):
                planned = "faults" if record.faults else "changes"
                yield doubts.LOAD_ENDED_EARLY.make_reason(planned=planned, end=ended.message)


def _group_by_line(exceptions: Sequence[ExceptionTally]) -> tuple[ExceptionRecord, ...]:
    """Returns one record for each exception type and source line, the most frequent first."""
    groups: dict[tuple[str, str, int | None], list[ExceptionTally]] = {}
    for raised in sorted(exceptions, key=lambda raised: raised.first_ns):
        groups.setdefault((raised.type, raised.file, raised.line), []).append(raised)
    records: list[ExceptionRecord] = []
    for (kind, file, line), group in groups.items():
        record = ExceptionRecord(
            type=make_printable(kind),
            file=make_printable(file),
            line=line,
            count=sum(raised.count for raised in group),
            message=make_printable(group[0].message),
            first_ns=group[0].first_ns,
            deaths=sum(raised.deaths for raised in group),
        )
        records.append(record)
    return tuple(sorted(records, key=lambda record: -record.count))


def _format_location(raised: ExceptionRecord) -> str:
    """Returns the file in which the exception was raised, with the line if it is known."""
    return raised.file if raised.line is None else f"{raised.file}, line {raised.line}"
