"""Renders the evidence of a failed check as tables of operations and events."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from markupsafe import Markup

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.steady.evidence import evidence_tables
from faultlab_operator.replay.values import format_value
from faultlab_operator.report.templating import render


class _Listing(NamedTuple):
    """A table with the sentence that introduces it."""

    about: str
    heads: Sequence[str]
    rows: Sequence[Sequence[object]]


def evidence(found: Any) -> Markup:
    """Renders a check's evidence as tables. Empty without any. `web/src/views/proof.ts` draws the same."""
    if not isinstance(found, Mapping):
        return Markup()
    if tables := evidence_tables(found):
        return render("requests.html", tables=tables)
    listings: list[_Listing] = []
    if found.get("window"):
        about = (
            f"These {len(found['window'])} operations on key {found.get('key')} have no order in which "
            "every answer makes sense, whenever each took effect between its start and its end."
        )
        listings.append(_operations(about, found["window"]))
    if found.get("operations"):
        listings.append(_operations("", found["operations"]))
    if found.get("gone"):
        listings.append(_gone(found["gone"], found["count"]))
    if found.get("stale"):
        listings.append(_stale(found["stale"], found["count"]))
    if found.get("events"):
        listings.append(_events(found["events"], found.get("why")))
    return render("evidence.html", listings=listings) if listings else Markup()


def describe_operation(op: Mapping[str, Any]) -> str:
    """Describes a serialized operation, such as `read → 17`, `write 17` or `cas 16 → 17 (unknown)`."""
    argument = op.get("value")
    if op["f"] in ("read", "get", "dequeue"):
        text = f"{op['f']} → {format_value(op.get('result'))}"
    elif op["f"] == "cas" and isinstance(argument, Sequence) and len(argument) == 2:
        text = f"cas {format_value(argument[0])} → {format_value(argument[1])}"
    elif op["f"] == "incr":
        text = "incr" if op.get("result") is None else f"incr → {op['result']}"
    else:
        text = op["f"] if argument is None else f"{op['f']} {format_value(argument, function=op['f'])}"
    if op["outcome"] == "ok":
        return text
    return f"{text} ({'unknown' if op['outcome'] == 'info' else 'failed'})"


def _operations(about: str, operations: Sequence[Mapping[str, Any]]) -> _Listing:
    heads = ("start (s)", "end (s)", "client", "member", "term", "operation", "error")
    rows = [
        (
            f"{int(op['startNs']) / NS_PER_S:.6f}",
            "never" if op.get("endNs") is None else f"{int(op['endNs']) / NS_PER_S:.6f}",
            op["process"],
            op.get("member") or "",
            "" if op.get("term") is None else op["term"],
            describe_operation(op),
            op.get("error") or "",
        )
        for op in sorted(operations, key=lambda op: int(op["startNs"]))
    ]
    return _Listing(about, heads, rows)


def _gone(writes: Sequence[Mapping[str, Any]], count: int) -> _Listing:
    about = (
        f"{_first(writes, count)}Clients were told that these writes had succeeded. The last reads of "
        "their keys show neither them nor a later write."
    )
    rows = [
        (
            _at(write["endNs"]),
            write.get("member") or "",
            write["key"],
            describe_operation(write),
            write["process"],
        )
        for write in writes
    ]
    heads = ("acknowledged (s)", "by", "key", "operation", "client")
    return _Listing(about, heads, rows)


def _stale(reads: Sequence[Mapping[str, Any]], count: int) -> _Listing:
    about = (
        f"{_first(reads, count)}Each of these reads misses a write that had succeeded before the read began."
    )
    rows = [
        (
            _at(read["startNs"]),
            read.get("member") or "",
            read["key"],
            describe_operation(read),
            describe_operation(read["newer"]),
            _at(read["newer"]["endNs"]),
            read["newer"].get("member") or "",
        )
        for read in reads
    ]
    heads = ("began (s)", "at", "key", "read", "should show", "acknowledged (s)", "by")
    return _Listing(about, heads, rows)


def _first(shown: Sequence[object], count: int) -> str:
    return "" if len(shown) == count else f"The first {len(shown)} of {count:,}. "


def _at(time_ns: int) -> str:
    return f"{time_ns / NS_PER_S:.3f}"


def _events(events: Sequence[Mapping[str, Any]], why: str | None) -> _Listing:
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
    return _Listing(why or "Members reported things that cannot both be true:", heads, rows)
