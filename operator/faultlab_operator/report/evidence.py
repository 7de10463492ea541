"""Renders the evidence of a failed check as tables of operations and events."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from markupsafe import Markup

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.steady.evidence import build_evidence_tables
from faultlab_operator.replay.values import format_value
from faultlab_operator.report.templating import render


class Listing(NamedTuple):
    """A table with the sentence that introduces it."""

    about: str
    heads: Sequence[str]
    rows: Sequence[Sequence[object]]


def render_evidence(proof: Any) -> Markup:
    """Renders a check's evidence as tables. Empty without any. `web/src/views/proof.ts` draws the same."""
    if not isinstance(proof, Mapping):
        return Markup()
    if tables := build_evidence_tables(proof):
        return render("requests.html", tables=tables)
    listings = list_evidence(proof)
    return render("evidence.html", listings=listings) if listings else Markup()


def list_evidence(proof: Mapping[str, Any], max_rows: int | None = None) -> list[Listing]:
    """Returns the tables of the operations and events in a check's evidence.

    `max_rows` limits the lost writes and the stale reads. Other tables prove something only as a whole.
    """
    listings: list[Listing] = []
    if proof.get("window"):
        about = (
            f"These {len(proof['window'])} operations on key {proof.get('key')} are not linearizable: "
            "no order explains every answer, whenever each took effect between its start and its end."
        )
        listings.append(_list_operations(about, proof["window"]))
    if proof.get("operations"):
        listings.append(_list_operations("", proof["operations"]))
    if proof.get("gone"):
        listings.append(_list_lost_writes(proof["gone"][:max_rows], proof["count"]))
    if proof.get("stale"):
        listings.append(_list_stale_reads(proof["stale"][:max_rows], proof["count"]))
    if proof.get("events"):
        listings.append(_list_events(proof["events"], proof.get("why")))
    return listings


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


def _list_operations(about: str, operations: Sequence[Mapping[str, Any]]) -> Listing:
    """Returns a table of the operations in order of their start, introduced by `about`."""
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
    return Listing(about, heads, rows)


def _list_lost_writes(writes: Sequence[Mapping[str, Any]], count: int) -> Listing:
    """Returns a table of writes that were acknowledged and then lost, with an explanation for the report.

    `count` is the total number of lost writes, of which `writes` may be only a part.
    """
    about = (
        f"{_format_truncation(writes, count)}Clients were told that these writes had succeeded. "
        "The last reads of their keys show neither them nor a later write."
    )
    rows = [
        (
            _format_seconds(write["endNs"]),
            write.get("member") or "",
            write["key"],
            describe_operation(write),
            write["process"],
        )
        for write in writes
    ]
    heads = ("acknowledged (s)", "by", "key", "operation", "client")
    return Listing(about, heads, rows)


def _list_stale_reads(reads: Sequence[Mapping[str, Any]], count: int) -> Listing:
    """Returns a table of the stale reads, each with the write that it missed. `count` is their total."""
    about = (
        f"{_format_truncation(reads, count)}Each of these reads misses a write that had succeeded "
        "before the read began."
    )
    rows = [
        (
            _format_seconds(read["startNs"]),
            read.get("member") or "",
            read["key"],
            describe_operation(read),
            describe_operation(read["newer"]),
            _format_seconds(read["newer"]["endNs"]),
            read["newer"].get("member") or "",
        )
        for read in reads
    ]
    heads = ("began (s)", "at", "key", "read", "should show", "acknowledged (s)", "by")
    return Listing(about, heads, rows)


def _format_truncation(listed: Sequence[object], count: int) -> str:
    """Returns "The first N of M. ", or an empty string if everything is listed."""
    return "" if len(listed) == count else f"The first {len(listed)} of {count:,}. "


def _format_seconds(time_ns: int) -> str:
    return f"{time_ns / NS_PER_S:.3f}"


def _list_events(events: Sequence[Mapping[str, Any]], why: str | None) -> Listing:
    """Returns a table of the members' events that violate an invariant, introduced by `why` if given."""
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
    return Listing(why or "Members reported things that cannot both be true:", heads, rows)
