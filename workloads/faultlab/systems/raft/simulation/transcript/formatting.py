"""Formats entries, messages and events for transcripts, with the protocol's own message names."""

from collections.abc import Iterable

import msgspec

from faultlab.systems.raft.core import messages
from faultlab.systems.raft.core.configuration import decode_configuration
from faultlab.systems.raft.core.messages import Entry, EntryKind, Message
from faultlab.systems.raft.core.ready import CoreEvent


def format_entries(entries: Iterable[Entry]) -> str:
    """Formats entries as `[INDEX@TERM content, ...]`."""
    return "[" + ", ".join(f"{entry.index}@{entry.term} {_format_content(entry)}" for entry in entries) + "]"


def format_message(message: Message) -> str:
    """Formats a message as `a -> b Kind term=N details`."""
    kind = type(message).__name__
    if isinstance(message, messages.VoteRequest | messages.VoteResponse) and message.pre_vote:
        kind = f"Pre{kind}"
    return f"{message.sender} -> {message.to} {kind} term={message.term} {_format_details(message)}".rstrip()


def format_event(event: CoreEvent) -> str | None:
    """Describes what a member does, or returns None if the messages already show it."""
    match event.type:
        case "RoleChanged":
            return f"becomes {event.role} in term {event.term}"
        case "ConfigurationChanged":
            return f"switches to {event.detail}"
        case "SnapshotInstalled":
            return f"installs the snapshot up to index {event.index}"
        case "SnapshotRefused" | "InvariantViolated":
            return f"reports {event.type}: {event.detail}"
    return None


def _format_content(entry: Entry) -> str:
    """Returns an entry's configuration or data as text, or "no-op" for an empty entry."""
    if entry.kind == EntryKind.CONFIGURATION:
        return decode_configuration(entry.data).describe()
    return entry.data.decode() or "no-op"


def _format_details(message: Message) -> str:
    """Returns the fields that a transcript shows for a message, such as `last=3@2` or `granted`."""
    match message:
        case messages.VoteRequest():
            text = f"last={message.last_index}@{message.last_term}"
        case messages.VoteResponse():
            text = "granted" if message.granted else "refused"
        case messages.Append():
            previous = f"{message.prev_index}@{message.prev_term}"
            text = f"prev={previous} commit={message.commit} {format_entries(message.entries)}"
        case messages.AppendResponse(rejected=True):
            text = f"rejected={message.index} hint={message.hint_index}@{message.hint_term}"
        case messages.AppendResponse():
            text = f"match={message.index}"
        case messages.HeartbeatResponse() if message.promise_ns:
            text = f"promise={message.promise_ns // 1_000_000}ms"
        case messages.InstallSnapshot():
            text = f"last={message.meta.index}@{message.meta.term} offset={message.offset}"
        case _:
            fields = msgspec.structs.asdict(message)
            text = " ".join(f"{key}={fields[key]}" for key in ("commit", "index", "offset") if key in fields)
    return text
