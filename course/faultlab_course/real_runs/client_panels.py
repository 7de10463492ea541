"""What the clients' history shows of servers that report nothing themselves, such as Redis and etcd. Pure."""

from collections.abc import Iterator, Sequence

from faultlab.history.operations import was_served
from faultlab.text import format_count
from faultlab_course.mechanism import Cell, Lane, Panel, Table, Timeline, Tone, make_row
from faultlab_course.real_runs.followed_key import has_store_history
from faultlab_course.real_runs.lanes import (
    find_last_end_ns,
    get_end_ns,
    make_span,
    merge_into_spans,
    timeline,
)
from faultlab_course.real_runs.storage import draw_storage, find_power_loss
from faultlab_course.real_runs.teaching import HEAL_LAG_NS, FinishedRun
from faultlab_operator.judge.lost_writes import check_durability


class ClientPanels:
    """Draws when lost writes were acknowledged, and what each server answered during a partition."""

    def __init__(self, run: FinishedRun, restarts: Sequence[tuple[str, int]]) -> None:
        """`restarts` has a (member, time in ns) pair for each time that a killed member ran again."""
        self._run = run
        self._restarts = restarts

    def state(self, at_ns: int) -> Iterator[Panel]:
        """Yields the panels for this time of the run; none if the history is not that of a store.

        One shows the acknowledged writes, if a member restarted. Another shows each server's responses during
        the first partition, once it has begun.
        """
        if not has_store_history(self._run):
            return
        if self._restarts:
            yield self._draw_writes(at_ns)
        for fault in self._run.faults:
            if fault.record.cut_off and fault.start_ns <= at_ns:
                until_ns = min(at_ns, fault.end_ns - HEAL_LAG_NS)
                yield self._draw_responses_by_server(fault.record.cut_off, fault.start_ns, until_ns)
                break

    def draw_storage(self, at_ns: int) -> Iterator[Table]:
        """Yields the page cache and the disk of a store's only server, if that loses power."""
        run = self._run
        loss = find_power_loss(run)
        lost = run.get_figure("writesLost")
        if loss is None or at_ns < loss.tracked_from_ns or lost is None or len(run.members) > 1:
            return
        # A reply that was sent just before the failure can arrive after it.
        restart_ns = dict(self._restarts).get(loss.dropped.pod, loss.kill.end_ns)
        ends = [get_end_ns(write) for write in run.operations if write.is_write and write.outcome == "ok"]
        total = sum(end_ns < restart_ns for end_ns in ends)
        stored = sum(end_ns <= at_ns for end_ns in ends) if at_ns < loss.kill.start_ns else total
        title = "Writes that were acknowledged before the power failure"
        yield draw_storage(loss, at_ns, title=title, noun="write", stored=stored, kept=total - round(lost))

    def _draw_writes(self, at_ns: int) -> Timeline:
        """Returns a timeline of the writes acknowledged until `at_ns` and of the killed members' downtime.

        At the end of the run it also shows the lost writes.
        """
        run = self._run
        writes = [
            operation for operation in run.operations if operation.is_write and operation.outcome == "ok"
        ]
        past = [write for write in writes if get_end_ns(write) <= at_ns]
        lanes = [
            Lane(
                name="acknowledged",
                text=format_count(len(past), "write"),
                spans=merge_into_spans(past),
                tone="main",
            )
        ]
        kills = [fault for fault in run.faults if fault.record.action == "kill" and fault.start_ns <= at_ns]
        for member, restart_ns in dict(self._restarts).items():
            starts = [kill.start_ns for kill in kills if member in (kill.record.pods or kill.record.onsets)]
            if starts:
                down = make_span(starts[-1], min(restart_ns, at_ns))
                lanes.append(Lane(name=f"{member} is down", spans=(down,), tone="warn"))
        # Only the final read shows which writes are lost, and the judge's figure decides how many.
        if at_ns >= find_last_end_ns(run) and (lost := run.get_figure("writesLost")) is not None:
            gone = check_durability(run.operations).lost if lost else []
            text = format_count(round(lost), "write")
            tone: Tone = "bad" if lost else "good"
            lanes.append(
                Lane(name="acknowledged, but lost", text=text, spans=merge_into_spans(gone), tone=tone)
            )
        return timeline("When the writes were acknowledged", run, at_ns, lanes)

    def _draw_responses_by_server(self, cut_off: Sequence[str], from_ns: int, until_ns: int) -> Table:
        """Returns a table of each server's successful writes, successful reads and errors in the period."""
        ended = [
            operation
            for operation in self._run.operations
            if from_ns <= operation.start and get_end_ns(operation) <= until_ns
        ]
        rows = []
        for member in self._run.members:
            member_operations = [
                operation
                for operation in ended
                if operation.last_member == member and operation.completed is not None
            ]
            # A compare-and-set that found another value was answered properly.
            served = [operation for operation in member_operations if was_served(operation)]
            writes = sum(operation.is_write for operation in served)
            side = Cell(text="cut off", tone="warn") if member in cut_off else Cell()
            counts = (writes, len(served) - writes, len(member_operations) - len(served))
            rows.append(make_row(member, side, *(f"{count:,}" for count in counts)))
        columns = ("sent to", "", "writes OK", "reads OK", "error or timeout")
        return Table(title="Requests during the partition", columns=columns, rows=tuple(rows))
