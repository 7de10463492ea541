"""Judges the load on a service: did its users go on asking, and did their Locust file work? Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from faultlab.contract.load import LoadChange
from faultlab.contract.locustfile.left_behind import describe_miss
from faultlab.contract.run import ExceptionRecord, TableRecord, UserCounts
from faultlab.contract.users import USERS, Raised, UsersReport, describe_exception
from faultlab.history.operations import NEMESIS
from faultlab.history.table import StoredHistory
from faultlab_operator.common.formatting import counted, seconds, times
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import RECOVERED, check_of
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.periods import Timeline
from faultlab_operator.judge.steady.requests import printable
from faultlab_operator.judge.windows import history_ns, load_end

MOST_TOLD: Final = 3
"""Exceptions in the reasons and in the story; the table and verdict.json have more."""


class Users:
    """What a service's load reported about its users. Histories of earlier releases have no such report."""

    def __init__(self, run: RecordedRun, timeline: Timeline, changes: Sequence[LoadChange]) -> None:
        self._record, self._timeline, self._changes = run.record, timeline, changes
        self._report = report_in(run)
        self.exceptions = _by_line(self._report.exceptions)

    @property
    def counts(self) -> UserCounts | None:
        classes = self._report.classes
        if not classes:
            return None
        return UserCounts(
            started=sum(each.started for each in classes),
            running=sum(each.running for each in classes),
            died=sum(each.died for each in classes),
            stopped=sum(each.stopped for each in classes),
        )

    @property
    def left(self) -> int:
        """The users who stopped, or whom a shape took away."""
        return sum(each.started - each.running - each.died for each in self._report.classes)

    @property
    def dwindled(self) -> bool:
        """Whether users ended after the start-up, so that throughput fell through no fault of the service."""
        return any((each.last_end_ns or 0) > self._timeline.start_ns for each in self._report.classes)

    def were_dismissed(self, until_ns: int) -> bool:
        """Whether a shape had taken users away by then."""
        return any((each.first_dismissed_ns or until_ns) < until_ns for each in self._report.classes)

    def may_have_left(self, window: Window) -> bool:
        """Whether a shape had taken users away by its end, or the last user of a class stopped in it."""
        gone = (each for each in self._report.classes if each.stopped and not each.running)
        return self.were_dismissed(window.end_ns) or any(window.holds(each.last_end_ns or 0) for each in gone)

    def broken(self) -> list[Reason]:
        """Why the run does not count, whatever the service did: the file lacks data or fails by itself."""
        reasons = [doubts.MISSING_FILES.about(miss=describe_miss(each)) for each in self._report.misses]
        broken = [each for each in self._report.exceptions if self._breaks_load(each)]
        return reasons + [doubts.LOAD_BROKEN.about(exception=each) for each in self._most_frequent(broken)]

    def doubts(self) -> list[Reason]:
        """Why the run cannot pass. A bound that its requests broke is broken all the same."""
        suspects = []
        for each in self._report.exceptions:
            # A task that always raises never gets to its later requests.
            always = each.after != "failure" and self._never_ends(each)
            if (each.deaths or always) and not self._breaks_load(each):
                suspects.append(each)
        reasons = list(self._reported_at_end())
        reasons += [doubts.TASKS_NOT_RUN.about(exception=each) for each in self._most_frequent(suspects)]
        return [*reasons, *self._classes_without_users(), *self._gone_classes(), *self._early_end()]

    def sentences(self) -> list[str]:
        """For the story. The lab's own users raise nothing, so only a user's file is told of."""
        counts = self.counts
        if counts is None or not self._record.scenario_spec.load.locustfile:
            return []
        users, sentences = counted(counts.started, "user"), []
        if counts.died:
            sentences.append(f"{counts.died:,} of {users} died of an exception.")
        if counts.stopped:
            sentences.append(f"{counts.stopped:,} of {users} stopped by their own wish.")
        if dismissed := self.left - counts.stopped:
            sentences.append(f"{users} ran, of whom the shape took {dismissed:,} away.")
        if not sentences:
            sentences.append(f"{users} ran, and none ended early.")
        raised = [f"{one.type} {times(one.count)}, in {_place(one)}" for one in self.exceptions[:MOST_TOLD]]
        return [*sentences, *(f"The Locust file raised {what}." for what in raised or ["no exception"])]

    def tables(self) -> tuple[TableRecord, ...]:
        rows = tuple(
            (_place(each), each.type, f"{each.count:,}", seconds(each.first_ns), each.message)
            for each in self.exceptions[:MAX_ROWS]
        )
        heads = ("where", "exception", "count", "first at", "first message")
        return (TableRecord("Exceptions in the Locust file", heads, rows),) if rows else ()

    def _breaks_load(self, raised: Raised) -> bool:
        is_early = not self._timeline.end_ns or raised.first_ns < self._timeline.onset_ns
        return is_early and not raised.at_end and (bool(raised.deaths) or self._is_bug(raised))

    def _is_bug(self, raised: Raised) -> bool:
        """No answer of the service led to it. In the start-up a task may still lack what others fetch."""
        if raised.after != "nothing":
            return False
        return not raised.task or self._never_ends(raised) or raised.last_ns > self._timeline.start_ns

    def _never_ends(self, raised: Raised) -> bool:
        return bool(raised.task) and raised.task not in self._report.completed_tasks

    def _most_frequent(self, exceptions: Sequence[Raised]) -> list[str]:
        """Describes the few that were raised most often."""
        return [self._describe(each) for each in _by_line(exceptions)[:MOST_TOLD]]

    def _describe(self, raised: ExceptionRecord) -> str:
        what = describe_exception(raised.type, raised.file, raised.line, raised.message)
        counts = self.counts
        if raised.deaths and counts is not None:
            return f"{raised.deaths:,} of {counted(counts.started, 'user')} died of {what}"
        return f"{what} ({times(raised.count)})"

    def _reported_at_end(self) -> Iterator[Reason]:
        """What went wrong when the load ended, outside every period. A failed audit is a check instead."""
        report = self._report
        for requests in report.failed_at_end[:MOST_TOLD]:
            what = f"{printable(requests.endpoint)} failed {times(requests.count)}"
            yield doubts.REPORTED_AT_END.about(what=f"that {what} ({printable(requests.error)})")
        for raised in self._most_frequent([each for each in report.exceptions if each.at_end]):
            yield doubts.REPORTED_AT_END.about(what=f"an exception: {raised}")
        if report.exit_code:
            yield doubts.REPORTED_AT_END.about(what=f"the exit code {report.exit_code}")
        if report.unfinished:
            yield doubts.LISTENER_UNFINISHED.about(limit_s=round(report.waited_s))

    def _classes_without_users(self) -> Iterator[Reason]:
        ran = {each.name for each in self._report.classes}
        missing = {name: users for name, users in self._report.needed_users.items() if name not in ran}
        if ran and missing:
            # The one that needs most comes first: enough users for it are enough for all.
            for name in sorted(missing, key=lambda name: -missing[name])[:MOST_TOLD]:
                users = counted(missing[name], "user")
                yield doubts.CLASS_WITHOUT_USERS.about(name=printable(name), users=users)

    def _gone_classes(self) -> Iterator[Reason]:
        """`StopUser` is no error, but somebody has to go on asking for what these users asked for."""
        for each in self._report.classes:
            end_ns = each.last_end_ns or 0
            if each.stopped and not each.running and self._timeline.onset_ns <= end_ns < self.judged_until():
                yield doubts.CLASS_STOPPED.about(name=printable(each.name), time=seconds(end_ns))

    @property
    def judges_after(self) -> bool:
        """Whether an expectation is about the time after the faults."""
        return any(
            check_of(entry) == RECOVERED or set(entry.periods) & {"after", "settle"}
            for entry in self._record.scenario_spec.expect
        )

    def judged_until(self) -> int:
        """The end of the last period that an expectation is about; 0 if that is before any fault."""
        if self.judges_after:
            return self._timeline.end_ns
        return max((fault.window.end_ns for fault in self._timeline.faults), default=0)

    def _early_end(self) -> Iterator[Reason]:
        """The scenario's own `stop` may end a load under a fault, to find where the service breaks."""
        record = self._record
        ended = load_end(self._changes)
        if ended is None or not (record.faults or record.scenario_spec.changes):
            return
        if ended.by == "plan" and record.scenario_spec.load.stop:
            return
        for phase in record.phases:
            if phase.name == "Heal" and ended.time_ns < history_ns(record, phase.started_at):
                planned = "faults" if record.faults else "changes"
                yield doubts.LOAD_ENDED_EARLY.about(planned=planned, end=ended.message)


def report_in(run: RecordedRun) -> UsersReport:
    """Returns an empty report if the history has none."""
    events = run.history.nemesis if isinstance(run.history, StoredHistory) else run.history
    for event in events:
        if event.process == NEMESIS and event.f == USERS:
            return msgspec.convert(event.value, UsersReport)
    return UsersReport()


def _by_line(exceptions: Sequence[Raised]) -> tuple[ExceptionRecord, ...]:
    """One record for each type and line, the most frequent first."""
    groups: dict[tuple[str, str, int | None], list[Raised]] = {}
    for each in sorted(exceptions, key=lambda each: each.first_ns):
        groups.setdefault((each.type, each.file, each.line), []).append(each)
    records = [
        ExceptionRecord(
            type=printable(kind),
            file=printable(file),
            line=line,
            count=sum(each.count for each in group),
            message=printable(group[0].message),
            first_ns=group[0].first_ns,
            deaths=sum(each.deaths for each in group),
        )
        for (kind, file, line), group in groups.items()
    ]
    return tuple(sorted(records, key=lambda each: -each.count))


def _place(raised: ExceptionRecord) -> str:
    return raised.file if raised.line is None else f"{raised.file}, line {raised.line}"
