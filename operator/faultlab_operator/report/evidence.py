"""Renders the evidence of a failed check as tables of operations and events."""

from collections.abc import Mapping, Sequence
from html import escape
from typing import Any

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.steady.evidence import evidence_tables

MAX_LENGTH = 60
"""The maximum length of a read's result in a table; a list can be very long."""


def evidence(found: Any) -> str:
    """A check's evidence as tables; empty without any. `web/src/views/proof.ts` draws the same."""
    if not isinstance(found, Mapping):
        return ""
    if tables := evidence_tables(found):
        return "".join(
            f'<h3>{escape(each.title)}</h3><div class="long">{table(each.heads, each.rows)}</div>'
            for each in tables
        )
    parts = []
    if found.get("window"):
        parts.append(_window(str(found.get("key")), found["window"]))
    if found.get("operations"):
        parts.append(_table(found["operations"]))
    if found.get("gone"):
        parts.append(_gone(found["gone"], found["count"]))
    if found.get("stale"):
        parts.append(_stale(found["stale"], found["count"]))
    if found.get("events"):
        parts.append(_events(found["events"], found.get("why")))
    if not parts:
        return ""
    return f'<details class="evidence"><summary>What proves it, as a list</summary>{"".join(parts)}</details>'


def _window(key: str, operations: Sequence[Mapping[str, Any]]) -> str:
    text = (
        f"<p>These {len(operations)} operations on key <code>{escape(key)}</code> have no order in which "
        "every answer makes sense, whenever each took effect between its start and its end.</p>"
    )
    return text + _table(operations)


def describe(op: Mapping[str, Any]) -> str:
    """`read → 17`, `write 17`, `cas 16 → 17 (unknown)`."""
    asked = op.get("value")
    if op["f"] in ("read", "get"):
        text = f"{op['f']} → {op.get('result') if op.get('result') is not None else 'nothing'}"
    elif op["f"] == "cas" and isinstance(asked, Sequence) and len(asked) == 2:
        text = f"cas {asked[0]} → {asked[1]}"
    elif op["f"] == "incr":
        text = "incr" if op.get("result") is None else f"incr → {op['result']}"
    else:
        text = op["f"] if asked is None else f"{op['f']} {asked}"
    return text if op["outcome"] == "ok" else f"{text} ({'unknown' if op['outcome'] == 'info' else 'failed'})"


def _table(operations: Sequence[Mapping[str, Any]]) -> str:
    heads = ("start (s)", "end (s)", "client", "member", "term", "operation", "error")
    rows = [
        (
            f"{int(op['startNs']) / NS_PER_S:.6f}",
            "never" if op.get("endNs") is None else f"{int(op['endNs']) / NS_PER_S:.6f}",
            op["process"],
            op.get("member") or "",
            "" if op.get("term") is None else op["term"],
            _shortened(describe(op)),
            op.get("error") or "",
        )
        for op in sorted(operations, key=lambda each: int(each["startNs"]))
    ]
    return table(heads, rows)


def _gone(writes: Sequence[Mapping[str, Any]], count: int) -> str:
    text = (
        f"<p>{_first(writes, count)} Clients were told that these writes had succeeded. The last reads of "
        "their keys show neither them nor a later write.</p>"
    )
    rows = [
        (_at(write["endNs"]), write.get("member") or "", write["key"], describe(write), write["process"])
        for write in writes
    ]
    heads = ("acknowledged (s)", "by", "key", "operation", "client")
    return f'{text}<div class="long">{table(heads, rows)}</div>'


def _stale(reads: Sequence[Mapping[str, Any]], count: int) -> str:
    text = (
        f"<p>{_first(reads, count)} Each of these reads misses a write that had succeeded before the "
        "read began.</p>"
    )
    rows = [
        (
            _at(read["startNs"]),
            read.get("member") or "",
            read["key"],
            _shortened(describe(read)),
            describe(read["newer"]),
            _at(read["newer"]["endNs"]),
            read["newer"].get("member") or "",
        )
        for read in reads
    ]
    heads = ("began (s)", "at", "key", "read", "should show", "acknowledged (s)", "by")
    return f'{text}<div class="long">{table(heads, rows)}</div>'


def _first(shown: Sequence[object], count: int) -> str:
    return "" if len(shown) == count else f"The first {len(shown)} of {count:,}."


def _at(time_ns: int) -> str:
    return f"{time_ns / NS_PER_S:.3f}"


def _shortened(text: str) -> str:
    """Shortens the text but keeps its end, which shows a list's latest values."""
    return text if len(text) <= MAX_LENGTH else f"{text[:8]} … {text[8 - MAX_LENGTH :]}"


def _events(events: Sequence[Mapping[str, Any]], why: str | None) -> str:
    heads = ("time (UTC)", "member", "event", "term", "index", "digest", "what")
    rows = [
        (
            str(event["wallTime"])[11:26],
            event.get("subject") or "",
            event["type"],
            event.get("term", ""),
            event.get("index", ""),
            event.get("digest", ""),
            event["message"],
        )
        for event in events
    ]
    return f"<p>{escape(why or 'Members reported things that cannot both be true:')}</p>" + table(heads, rows)


def table(heads: Sequence[str], rows: Sequence[Sequence[Any]], class_: str = "") -> str:
    """A table of escaped cells."""
    head = "".join(f"<th>{escape(text)}</th>" if text else "<td></td>" for text in heads)
    body = "".join(
        "<tr>" + "".join(f"<td>{escape(str(cell))}</td>" for cell in row) + "</tr>" for row in rows
    )
    return (
        f'<div class="scroll"><table class="{class_}"><thead><tr>{head}</tr></thead>'
        f"<tbody>{body}</tbody></table></div>"
    )
