"""Formats a run's events for debugging, one line each."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

from .trace import TraceEvent

_FRAMES = frozenset({"sent", "received", "dropped"})

_LABELS = {"action": "FAULT", "undone": "END OF FAULT", "mark": "mark:"}


class TraceFormatter(NamedTuple):
    """Formats the system's members and messages for traces."""

    frame: Callable[[TraceEvent], str]
    """Describes a `sent` frame."""
    is_routine: Callable[[TraceEvent], bool]
    """Returns whether a frame carries nothing new, like a heartbeat. Text traces omit such frames."""
    states: Mapping[str, str]
    """The roles that a member may have, each with the name of its colour in web/src/diagram/diagram.css."""
    begins: str = ""
    """The role in which a process starts."""


def format_seconds(at_ns: int) -> str:
    """Formats a time of the run in seconds: `1.234567`."""
    return f"{at_ns / 1e9:.6f}"


def describe_event(event: TraceEvent, formatter: TraceFormatter) -> str:
    """Describes an event without its time: `m2 is leader in term 5`."""
    member = event.member
    match event.kind:
        case "sent":
            return f"{member} --> {event.other}  #{event.number} {formatter.frame(event)}"
        case "received":
            return f"{member} ->> {event.other}  #{event.number} arrives"
        case "dropped":
            return f"{member} -x  {event.other}  #{event.number} is lost"
        case "started":
            details = f", {event.text}" if event.text else f", term {event.term}, log to {event.index}"
            return f"{member} starts as {event.other}, life {event.number}{details}"
        case "stopped" | "crashed":
            return f"{member} {event.kind}{f': {event.text}' if event.text else ''}"
        case "paused" | "resumed":
            return f"{member} is paused" if event.kind == "paused" else f"{member} goes on"
        case "role":
            follows = f", follows {event.other}" if event.other and event.text != "leader" else ""
            return f"{member} is {event.text} in term {event.term}{follows}"
        case "commit":
            return f"{member} knows entries up to {event.index} as committed"
        case "configuration":
            return f"{member} uses configuration {event.index}: {event.text}"
        case "snapshot":
            return f"{member} has a snapshot up to {event.index}"
        case "installed":
            return f"{member} has installed a snapshot up to {event.index}"
        case "action" | "undone" | "mark":
            label = _LABELS[event.kind]
            return f"{label} {event.text} ({member})" if member else f"{label} {event.text}"
        case "trouble":
            return f"FAULT to the end: {event.text} ({member})"
        case "disk":
            return f"{member}'s disk: {event.text}"
        case "invoke":
            return f"client {event.number} asks {member}: {event.text}"
        case "complete":
            return f"client {event.number} hears: {event.text}"
        case "phase":
            return f"=== {event.text} ==="
        case "told":
            return event.text
        case "violation":
            return f"VIOLATION {event.text}"


def format_lines(
    events: Iterable[TraceEvent], formatter: TraceFormatter, *, routine: bool = False
) -> Iterator[str]:
    """Yields one line per event, with its time in seconds. Routine messages are omitted unless `routine`."""
    left_out: set[int] = set()
    for event in events:
        if event.kind == "sent" and not routine and formatter.is_routine(event):
            left_out.add(event.number)
        if event.kind in _FRAMES and event.number in left_out:
            continue
        yield f"{format_seconds(event.at_ns):>12}  {describe_event(event, formatter)}"
