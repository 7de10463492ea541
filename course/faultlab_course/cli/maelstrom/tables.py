"""The tables of a node's test: the messages that show a failure, the lost values, and the totals."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from faultlab.contract.run import TableRecord
from faultlab_course.maelstrom.formatting import excerpt, format_seconds
from faultlab_course.maelstrom.judge.scene import Scene
from faultlab_course.maelstrom.judge.verdict import Judgement
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import Message

MAX_CELL_LENGTH: Final = 5_000
"""The limit, in characters, for one node's lost values. The evidence in verdict.json has all of them."""


class Tables(NamedTuple):
    messages: TableRecord | None
    lost: TableRecord | None
    totals: TableRecord

    @property
    def proof(self) -> list[TableRecord]:
        """The tables that show a failure."""
        return [table for table in (self.messages, self.lost) if table]


def build_tables(record: Record, judgement: Judgement, scene: Scene) -> Tables:
    """Returns the tables of messages, lost values and totals. The first two are None if not needed."""
    rows = tuple(map(_build_message_row, scene.messages))
    messages = TableRecord("The messages that show it", ("sent", "from", "to", "fate", "body"), rows)
    return Tables(
        messages if rows else None, _build_lost_values_table(judgement), _build_totals_table(record)
    )


def _build_message_row(message: Message) -> tuple[str, ...]:
    """Returns a message's time, sender, receiver, fate and shortened body as table cells."""
    fate = f"dropped: {message.fate}" if message.dropped else message.fate
    return (
        format_seconds(message.sent_ns, 3),
        message.origin,
        message.dest,
        fate,
        excerpt(message.body, 160),
    )


def _build_lost_values_table(judgement: Judgement) -> TableRecord | None:
    """Returns a table of the values that each node lacked in the end, or None if none were lost."""
    lost = next((finding.lost for finding in judgement.findings if finding.lost), None)
    if lost is None:
        return None
    rows = []
    for node, values in lost.items():
        if isinstance(values, Mapping):
            count = sum(map(len, values.values()))
            text = "; ".join(
                f"key {key} at {', '.join(_format_ranges(offsets))}" for key, offsets in values.items()
            )
        else:
            count = len(values)
            text = ", ".join(_format_ranges(values))
        if len(text) > MAX_CELL_LENGTH:
            text = text[:MAX_CELL_LENGTH].rpartition(" ")[0] + " ... (verdict.json has all)"
        rows.append((node, f"{count:,}", text))
    return TableRecord("What each node lacked in the end", ("node", "missing", "which"), tuple(rows), True)


def _format_ranges(ordered: Sequence[int]) -> Iterator[str]:
    """Yields sorted numbers as text, with three or more consecutive numbers shortened to a range.

    For example, 1, 2, 5, 6, 7, 8, 9 give `1`, `2` and `5..9`.
    """
    start = 0
    for end in range(1, len(ordered) + 1):
        if end < len(ordered) and ordered[end] == ordered[end - 1] + 1:
            continue
        if end - start > 2:
            yield f"{ordered[start]}..{ordered[end - 1]}"
        else:
            yield from map(str, ordered[start:end])
        start = end


def _build_totals_table(record: Record) -> TableRecord:
    """Counts the messages in the three groups of Maelstrom's `:net`."""
    traffic = record.traffic
    groups = [
        ("with clients", traffic.clients_sent, traffic.clients_received),
        ("between servers", traffic.servers_sent, traffic.servers_received),
        (
            "all",
            traffic.clients_sent + traffic.servers_sent,
            traffic.clients_received + traffic.servers_received,
        ),
    ]
    rows = tuple(
        (
            name,
            f"{sent:,}",
            f"{received:,}",
            f"{sent / record.operation_count:,.1f}" if record.operation_count else "-",
        )
        for name, sent, received in groups
    )
    return TableRecord("Messages", ("", "sent", "received", "sent per operation"), rows)
