"""A run as a space-time diagram (Lamport 1978): one self-contained HTML page.

Members are lanes, time runs to the right, messages are arrows from lane to lane. Lanes are coloured by role
and carry terms, commits, crashes, pauses; faults are drawn above them, clients' operations below.
A click on an event shows, by its vector clock, what happened before it, after it and concurrently.

This module prepares the data. web/src/diagram draws it, and `make page` builds that into assets/.
"""

import json
from collections.abc import Sequence
from importlib.resources import files
from typing import Any

import msgspec

from .formatting import TraceFormatter, describe_event
from .trace import TraceEvent

MAX_MESSAGES = 20_000
"""The limit on messages in the diagram. The last ones are drawn, since a violation is at the end."""
_MARKS = frozenset({"configuration", "snapshot", "installed", "disk", "mark", "told", "violation"})
_PAGE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Faultlab: space-time diagram</title>
<style>{style}</style>
</head>
<body>
<script type="application/json" id="run">{run}</script>
<script>{script}</script>
</body>
</html>
"""


class Headline(msgspec.Struct, frozen=True, rename="camel"):
    """The heading shown above the diagram."""

    title: str
    verdict: str
    """`ok`, or what was violated."""
    facts: dict[str, str]
    """Seed, hash, options and the like, in the order to be shown."""


def render(
    headline: Headline,
    events: Sequence[TraceEvent],
    formatter: TraceFormatter,
    focus: tuple[int, int] | None = None,
) -> str:
    """Returns the diagram's HTML page. `events` are those of one run, in order of time.

    `focus` is a time range with a few chosen messages: the page opens on it, and labels those messages.
    """
    document = {"headline": msgspec.to_builtins(headline), **build_diagram_data(events, formatter)}
    if focus:
        document["focus"] = focus
    # A client's value with "</script>" or "<!--" would change where the element ends.
    run = json.dumps(document, separators=(",", ":")).replace("<", "\\u003c")
    return _PAGE.format(style=_read_asset("diagram.css"), run=run, script=_read_asset("diagram.js"))


def _read_asset(name: str) -> str:
    """Returns the text of a file in the package's `assets` directory."""
    return files(__package__).joinpath("assets").joinpath(name).read_text(encoding="utf-8")


def build_diagram_data(events: Sequence[TraceEvent], formatter: TraceFormatter) -> dict[str, Any]:
    """Returns the data that the page draws: `EncodedRun` in web/src/diagram/run.ts, without the headline."""
    lanes = sorted(
        {event.member for event in events if event.kind in ("started", "sent")}, key=_natural_sort_key
    )
    lane_of = {name: index for index, name in enumerate(lanes)}
    end = max((event.at_ns for event in events), default=0)
    messages, endpoints, left_out = _build_arrows(events, formatter, lane_of, end)
    return {
        "lanes": lanes,
        "states": dict(formatter.states),
        "end": end,
        "spans": _build_spans(events, formatter.begins, lane_of, end),
        "messages": messages,
        "leftOut": left_out,
        "steps": _build_steps(events, formatter, lane_of, endpoints),
        "commits": [
            [lane_of[event.member], event.at_ns, event.index]
            for event in events
            if event.kind == "commit" and event.member in lane_of
        ],
        "marks": [
            [lane_of.get(event.member, -1), event.at_ns, event.kind, describe_event(event, formatter)]
            for event in events
            if event.kind in _MARKS
        ],
        "crashes": [
            [lane_of[event.member], event.at_ns, describe_event(event, formatter)]
            for event in events
            if event.kind in ("crashed", "stopped") and event.member in lane_of
        ],
        "faults": _assign_rows(_build_faults(events, formatter, end), end),
        "operations": _build_operations(events, end),
        "phases": [[event.at_ns, event.text] for event in events if event.kind == "phase"],
    }


def _build_arrows(
    events: Sequence[TraceEvent], formatter: TraceFormatter, lane_of: dict[str, int], end: int
) -> tuple[list[list[Any]], list[tuple[TraceEvent, int]], int]:
    """Returns (arrows, endpoints, number of omitted messages).

    An arrow is [from lane, to lane, sent at, arrived at, label, is routine, fate], where fate is 0 for
    received, 1 for dropped and 2 for still in flight. An endpoint is a send, receipt or drop event with the
    index of its arrow.
    """
    endpoints: list[tuple[TraceEvent, int]] = []
    sent: dict[int, TraceEvent] = {}
    arrows: list[list[Any]] = []
    fates: dict[int, list[TraceEvent]] = {}
    for event in events:
        if event.kind == "sent":
            sent[event.number] = event
        elif event.kind in ("received", "dropped"):
            fates.setdefault(event.number, []).append(event)
    kept = list(sent)[-MAX_MESSAGES:]
    for number in kept:
        event = sent[number]
        if event.member not in lane_of or event.other not in lane_of:
            continue
        common = [lane_of[event.member], lane_of[event.other], event.at_ns]
        label = [formatter.frame(event), int(formatter.is_routine(event))]
        message_fates = fates.get(number, [])
        endpoints.append((event, len(arrows)))
        for fate in message_fates:
            endpoints.append((fate, len(arrows)))
            arrows.append([*common, fate.at_ns, *label, int(fate.kind == "dropped")])
        if not message_fates:
            arrows.append([*common, end, *label, 2])
    return arrows, endpoints, len(sent) - len(kept)


def _build_steps(
    events: Sequence[TraceEvent],
    formatter: TraceFormatter,
    lane_of: dict[str, int],
    endpoints: list[tuple[TraceEvent, int]],
) -> list[list[Any]]:
    """Returns the members' steps in a causal order.

    A step is [lane, at, Lamport time, vector clock by lane, kind, description or a message's index].
    """
    labelled: list[tuple[TraceEvent, str | int]] = [*endpoints]
    roles: dict[str, str] = {}
    for event in events:
        if event.kind in ("sent", "received") or event.clocks is None:
            continue
        description = describe_event(event, formatter)
        if event.kind != "role" or roles.get(event.member) != description:
            labelled.append((event, description))
        if event.kind in ("role", "started"):
            roles[event.member] = description
    steps: list[list[Any]] = []
    for event, label in labelled:
        stamp = event.clocks
        if stamp is not None and stamp.host in lane_of:
            vector = [stamp.vector.get(lane, 0) for lane in lane_of]
            steps.append([lane_of[stamp.host], event.at_ns, stamp.lamport, vector, event.kind, label])
    return sorted(steps, key=lambda step: step[1:3])


def _build_spans(
    events: Sequence[TraceEvent], initial_role: str, lane_of: dict[str, int], end: int
) -> list[list[Any]]:
    """Returns each machine's states over time, without gaps, as [lane, from, to, state, term]."""
    since: dict[str, tuple[int, str, int]] = {}
    paused: dict[str, str] = {}
    spans: list[list[Any]] = []

    def change_state(member: str, at: int, state: str, term: int) -> None:
        before = since.get(member)
        if before is not None and at > before[0]:
            spans.append([lane_of[member], before[0], at, before[1], before[2]])
        since[member] = (at, state, term)

    for event in events:
        member = event.member
        if member not in lane_of:
            continue
        term = since.get(member, (0, "", 0))[2]
        if event.kind == "started":
            change_state(member, event.at_ns, initial_role, event.term)
        elif event.kind in ("crashed", "stopped"):
            change_state(member, event.at_ns, "down", term)
        elif event.kind == "role":
            change_state(member, event.at_ns, event.text, event.term)
        elif event.kind == "paused":
            paused[member] = since.get(member, (0, initial_role, 0))[1]
            change_state(member, event.at_ns, "paused", term)
        elif event.kind == "resumed" and member in paused:
            change_state(member, event.at_ns, paused.pop(member), term)
    for member in lane_of:
        if member in since:
            change_state(member, end, "", 0)
    return spans


def _build_faults(events: Sequence[TraceEvent], formatter: TraceFormatter, end: int) -> list[list[Any]]:
    """Returns the faults as [from, to, description].

    An action that is never undone has no length; a `trouble` event lasts to the end.
    """
    faults: dict[int, list[Any]] = {}
    permanent: list[list[Any]] = []
    for event in events:
        if event.kind == "action":
            faults[event.number] = [event.at_ns, event.at_ns, describe_event(event, formatter)]
        elif event.kind == "undone" and event.number in faults:
            faults[event.number][1] = min(event.at_ns, end)
        elif event.kind == "trouble":
            permanent.append([event.at_ns, end, describe_event(event, formatter)])
    return [*faults.values(), *permanent]


def _assign_rows(faults: list[list[Any]], end: int) -> list[list[Any]]:
    """Appends [row, label limit] to each fault, so that neither faults nor labels overlap within a row."""
    free_from: list[int] = []
    last_in_row: list[list[Any]] = []
    for fault in faults:
        row = next((row for row, until in enumerate(free_from) if until <= fault[0]), len(free_from))
        if row == len(free_from):
            free_from.append(0)
            last_in_row.append(fault)
        else:
            last_in_row[row][4] = fault[0]
            last_in_row[row] = fault
        # Leave room for a label, however short the fault was.
        free_from[row] = max(fault[1], fault[0] + end // 12)
        fault += [row, None]
    return faults


def _build_operations(events: Sequence[TraceEvent], end: int) -> list[list[Any]]:
    """Returns the clients' operations as [process, from, to, request, reply].

    An unanswered one lasts until `end`.
    """
    pending: dict[int, TraceEvent] = {}
    operations: list[list[Any]] = []
    for event in events:
        if event.kind == "invoke":
            pending[event.number] = event
        elif event.kind == "complete" and event.number in pending:
            invoke = pending.pop(event.number)
            request = f"{invoke.member}: {invoke.text}"
            operations.append([event.number, invoke.at_ns, event.at_ns, request, event.text])
    for process, invoke in pending.items():
        operations.append([process, invoke.at_ns, end, f"{invoke.member}: {invoke.text}", "no answer"])
    return operations


def _natural_sort_key(name: str) -> tuple[str, int]:
    """Returns a sort key that puts m2 before m10."""
    digits = name[len(name.rstrip("0123456789")) :]
    return name[: len(name) - len(digits)], int(digits or 0)
