"""Picks the messages and log lines that explain a failure, and draws them with the simulator's diagram."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.clocks import Stamp
from faultlab.runtime.logical_clocks import CarriedClocks, LogicalClocks
from faultlab.sim import diagram
from faultlab.sim.formatting import TraceFormatter
from faultlab.sim.loop import MS
from faultlab.sim.trace import EventKind, TraceEvent
from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.formatting import excerpt, format_value
from faultlab_course.maelstrom.judge.general import ANSWERS, AVAILABLE, PROTOCOL
from faultlab_course.maelstrom.protocol import read_body
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import ARRIVED, LogLine, Message
from faultlab_course.maelstrom.tracebacks import LoggedError, find_logged_errors

MAX_MESSAGES: Final = 40
MAX_OPERATIONS: Final = 12
MAX_LOG_POINTS: Final = 4
LINES_PER_LOG_POINT: Final = 8
LINES_AT_THE_END: Final = 32
MAX_TRACEBACK_LINES: Final = 40
"""The middle of a longer traceback is left out."""
_LINES_BEFORE_AN_ERROR: Final = 4
_AROUND_NS: Final = 500 * MS
_BURST_NS: Final = 1500 * MS
_MAX_MESSAGES_IN_FOCUS: Final = 24
_ENVELOPE_FIELDS: Final = ("type", "msg_id", "in_reply_to")
_OVERVIEW_MESSAGES: Final = 300
"""The number of messages in the diagram of a run that did not fail."""
_NODE_FAULT_EVENTS: Final[Mapping[str, tuple[EventKind, EventKind]]] = {
    "kill": ("crashed", "started"),
    "pause": ("paused", "resumed"),
}


class Excerpt(NamedTuple):
    """A node's log lines around one point in time."""

    node: str
    lines: Sequence[LogLine]


class Scene(NamedTuple):
    """The messages and log lines that a report shows to explain a finding."""

    messages: Sequence[Message] = ()
    """The messages in the order of sending."""
    logs: Sequence[Excerpt] = ()
    stale: Message | None = None
    """A stale answer of a service that a node got while it handled one of the failure's operations."""
    logged: LoggedError | None = None
    """An error in a node's log, if the finding quotes none. It may have nothing to do with the failure."""


def build_scene(record: Record, finding: Finding) -> Scene:
    """Picks the requests and replies of a finding's operations, their nodes' messages meanwhile, and log
    lines.
    """
    operations = finding.operations[-MAX_OPERATIONS:]
    own: list[Message] = []
    for operation in operations:
        own += record.history.messages.get(operation.index, ())
    meanwhile = list(_find_concurrent_messages(record, finding))
    between = meanwhile if finding.messages is None else finding.messages
    room = MAX_MESSAGES - len(own)
    if len(between) > room:
        between = [*between[: room // 2], *between[-(room // 2) :]]
    # An old state explains a wrong value, but not a crash or a missing answer.
    stale = None if finding.check in (PROTOCOL, ANSWERS, AVAILABLE) else _find_stale_reply(meanwhile)
    messages = {message.id: message for message in (*own, *between, *filter(None, [stale]))}
    other_error = None
    if record.error:
        excerpts = [_excerpt_end_of_log(record, record.error.node, finding.logged)]
    else:
        other_error = None if finding.logged else _find_first_error(record, finding)
        dropped = [(message.origin, message.sent_ns) for message in between if message.dropped]
        log_points = [*finding.blamed, *dropped[:1]]
        log_points += [(str(operation.member), operation.start) for operation in operations]
        excerpts = list(_excerpt_logs(record, log_points[:MAX_LOG_POINTS], finding.logged or other_error))
    return Scene(
        [messages[key] for key in sorted(messages)],
        [log_excerpt for log_excerpt in excerpts if log_excerpt.lines],
        stale,
        other_error,
    )


def build_overview(record: Record) -> Scene:
    """Returns the scene of a run with nothing to explain, which shows how its load began."""
    first = record.history.messages.get(1)
    return Scene(record.journal.messages[first[0].id :][:_OVERVIEW_MESSAGES] if first else ())


def _find_concurrent_messages(record: Record, finding: Finding) -> Iterator[Message]:
    """Yields what each operation's node exchanged with other nodes and services while it handled the
    operation.
    """
    spans: list[tuple[str | None, int, int]] = []
    for operation in finding.operations[-MAX_OPERATIONS:]:
        if exchange := record.history.messages.get(operation.index):
            request_id = exchange[0].id
            # An operation without a reply has no end, so a fixed number of messages is searched.
            end_id = exchange[-1].id if len(exchange) > 1 else request_id + 10_000
            spans.append((operation.member, request_id, end_id))
    for node, first, last in spans:
        for message in record.journal.messages[first:last]:
            ends = (message.origin, message.dest)
            if node in ends and not any(end.startswith("c") for end in ends):
                yield message


def _find_stale_reply(meanwhile: Sequence[Message]) -> Message | None:
    """Returns seq-kv's last stale reply, unless its node asked for that key again and got a fresh one."""
    keys: dict[tuple[str, str], str] = {}
    last: dict[tuple[str, str | None], Message] = {}
    for message in meanwhile:
        if message.dest == "seq-kv" and message.fate == ARRIVED:
            request = read_body(message.origin, message.body)
            keys[message.src, str(request.get("msg_id"))] = str(request.get("key"))
        elif message.origin == "seq-kv":
            request_id = str(msgspec.json.decode(message.body).get("in_reply_to"))
            last[message.dest, keys.get((message.dest, request_id))] = message
    return max((reply for reply in last.values() if reply.note), key=lambda reply: reply.id, default=None)


def _find_first_error(record: Record, finding: Finding) -> LoggedError | None:
    """Returns the first traceback in the logs of the blamed nodes, the operations' nodes, or any node,
    searched in that order. Returns None if there is none; one-line errors do not count.
    """
    operation_nodes = [str(operation.member) for operation in finding.operations]
    for node in dict.fromkeys([*(node for node, _ in finding.blamed), *operation_nodes, *record.logs]):
        errors = find_logged_errors(node, record.logs[node], 0, record.end_ns) if node in record.logs else ()
        # Programs log a line like `Error: timeout` in the ordinary course of a fault.
        if error := next((candidate for candidate in errors if len(candidate.lines) > 1), None):
            return error
    return None


def _excerpt_end_of_log(record: Record, node: str, error: LoggedError | None) -> Excerpt:
    """Returns the last lines of a node's log, or else the error if they do not contain all of it."""
    lines = record.logs[node].lines(0, record.end_ns, LINES_AT_THE_END) if node in record.logs else []
    if error and error.lines[0] not in lines:
        return _excerpt_traceback(record, error)
    return Excerpt(node, lines)


def _excerpt_traceback(record: Record, error: LoggedError) -> Excerpt:
    """Returns an error with the lines that led to it.

    Both its ends are kept, since either may name the error.
    """
    near = record.logs[error.node].lines(error.at_ns - _AROUND_NS, error.at_ns)
    before = list(takewhile(lambda line: line != error.lines[0], near))[-_LINES_BEFORE_AN_ERROR:]
    lines = list(error.lines)
    half = MAX_TRACEBACK_LINES // 2
    if (hidden := len(lines) - MAX_TRACEBACK_LINES) > 1:
        lines[half:-half] = [LogLine(lines[half].at_ns, f"({hidden:,} lines left out)".encode())]
    return Excerpt(error.node, [*before, *lines])


def _excerpt_logs(
    record: Record, log_points: Sequence[tuple[str, int]], error: LoggedError | None
) -> Iterator[Excerpt]:
    """Yields the error, and the lines nearest to each (node, time).

    A traceback is shown whole, and only once.
    """
    seen_lines: set[tuple[str, LogLine]] = set()
    errors_seen: set[str] = set()

    def take_traceback(error: LoggedError) -> Excerpt:
        traceback = _excerpt_traceback(record, error)
        errors_seen.add(error.text)
        seen_lines.update((error.node, line) for line in traceback.lines)
        return traceback

    if error:
        yield take_traceback(error)
    for node, at_ns in log_points:
        if node not in record.logs:
            continue
        log = record.logs[node]
        from_ns = at_ns - _AROUND_NS
        to_ns = at_ns + _AROUND_NS
        lines = log.lines(from_ns, to_ns)
        nearest = set(sorted(lines, key=lambda line: abs(line.at_ns - at_ns))[:LINES_PER_LOG_POINT])
        for nearby_error in find_logged_errors(node, log, from_ns - _AROUND_NS, to_ns + _AROUND_NS):
            if not nearest.isdisjoint(nearby_error.lines):
                nearest.difference_update(nearby_error.lines)
                if nearby_error.text not in errors_seen:
                    yield take_traceback(nearby_error)
        new = [line for line in lines if line in nearest and (node, line) not in seen_lines][
            :LINES_PER_LOG_POINT
        ]
        seen_lines.update((node, line) for line in new)
        yield Excerpt(node, new)


def render_scene(record: Record, scene: Scene, headline: diagram.Headline) -> str:
    """Renders a scene's messages and the run's faults as a page with a diagram.

    Its vector clocks cover only the messages that are drawn.
    """
    origins = {message.origin for message in scene.messages}
    destinations = {message.dest for message in scene.messages}
    lanes = sorted(origins | destinations)
    events = [TraceEvent(at_ns=0, kind="started", member=lane, other=lane) for lane in lanes]
    events += _build_trace_events(scene.messages)
    last_ns = max((event.at_ns for event in events), default=0)
    for number, fault in enumerate(record.injections):
        if fault.start_ns > last_ns:
            continue
        events.append(TraceEvent(at_ns=fault.start_ns, kind="action", number=number, text=fault.description))
        events.append(TraceEvent(at_ns=min(fault.end_ns, last_ns), kind="undone", number=number))
        if fault.node in lanes:
            begins, ends = _NODE_FAULT_EVENTS[fault.kind]
            events.append(TraceEvent(at_ns=fault.start_ns, kind=begins, member=fault.node))
            events.append(TraceEvent(at_ns=min(fault.end_ns, last_ns), kind=ends, member=fault.node))
    formatter = TraceFormatter(
        lambda event: _format_label(event.data), lambda _: False, {"up": "follower"}, "up"
    )
    events.sort(key=lambda event: event.at_ns)
    return diagram.render(headline, events, formatter, _find_focus(scene))


def _format_label(body: bytes) -> str:
    """Formats a body like `broadcast message=17`. The ids are left out, since the arrows show them."""
    try:
        fields = msgspec.json.decode(body)
        rest = [
            f"{name}={format_value(value, 60)}"
            for name, value in fields.items()
            if name not in _ENVELOPE_FIELDS
        ]
    except ValueError, RecursionError:
        return excerpt(body)
    return " ".join([str(fields.get("type", "")), *rest])[:200].strip()


def _find_focus(scene: Scene) -> tuple[int, int] | None:
    """Returns the (start, end) in ns of the burst of messages that the diagram should zoom in on.

    That is the burst around the first dropped message, or else the stale reply, or else the very first
    message.
    """
    if not scene.messages:
        return None
    anchor = next(
        (message for message in scene.messages if message.dropped), scene.stale or scene.messages[0]
    )
    near = [message for message in scene.messages if abs(message.sent_ns - anchor.sent_ns) < _BURST_NS]
    near = sorted(near, key=lambda message: abs(message.sent_ns - anchor.sent_ns))[:_MAX_MESSAGES_IN_FOCUS]
    first = min(message.sent_ns for message in near)
    last = max(max(message.sent_ns, message.ended_ns) for message in near)
    span = max(last - first, MS)
    return first - span // 10, last + span // 3  # Labels are to the right of their arrows.


def _build_trace_events(messages: Sequence[Message]) -> Iterator[TraceEvent]:
    """Yields a trace event for each message's sending and for its arrival or loss, in order of time."""
    steps = [(message.sent_ns, message.id, False, message) for message in messages]
    steps += [
        (message.ended_ns, message.id, True, message)
        for message in messages
        if message.fate == ARRIVED or message.dropped
    ]
    clocks: dict[str, LogicalClocks] = {}
    carried: dict[int, CarriedClocks] = {}
    for at_ns, number, has_ended, message in sorted(steps, key=lambda step: step[:3]):
        host = message.dest if has_ended else message.origin
        own = clocks.setdefault(host, LogicalClocks(host))
        stamp: Stamp | None = None
        kind: EventKind = "dropped"
        if not has_ended:
            carried[number] = own.tick()
            kind = "sent"
            stamp = own.now()
        elif not message.dropped:
            own.receive(carried[number])
            kind = "received"
            stamp = own.now()
        yield TraceEvent(
            at_ns=at_ns,
            kind=kind,
            member=message.origin,
            other=message.dest,
            number=number,
            data=message.body,
            clocks=stamp,
        )
