"""Describes Raft's messages for traces and diagrams."""

from faultlab.sim.formatting import TraceFormatter
from faultlab.sim.trace import TraceEvent
from faultlab.systems.raft.core.messages import (
    Append,
    AppendResponse,
    Heartbeat,
    HeartbeatResponse,
    Message,
    VoteRequest,
    VoteResponse,
    decode,
)
from faultlab.systems.raft.errors import MalformedMessage
from faultlab.systems.raft.node.forwarding import REPLY_CHANNEL, REQUEST_CHANNEL
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL

_HEARTBEATS = (Heartbeat, HeartbeatResponse)


def describe_frame(event: TraceEvent) -> str:
    """Describes a frame: `append 12..15 of term 3, commit 11`."""
    channel = int(event.text or 0)
    if channel == RAFT_CHANNEL:
        try:
            messages = decode(event.data)
        except MalformedMessage:
            return f"{len(event.data)} bytes that are not valid messages"
        return "; ".join(describe_message(message) for message in messages)
    channel_names = {REQUEST_CHANNEL: "requests passed on", REPLY_CHANNEL: "answers to requests"}
    return f"{channel_names.get(channel, f'channel {channel}')} ({len(event.data)} bytes)"


def is_heartbeat(event: TraceEvent) -> bool:
    """Returns whether a frame contains only heartbeats and their responses."""
    if int(event.text or 0) != RAFT_CHANNEL:
        return False
    try:
        return all(isinstance(message, _HEARTBEATS) for message in decode(event.data))
    except MalformedMessage:
        return False


def describe_message(message: Message) -> str:
    """Describes one Raft message, including its term."""
    match message:
        case Append():
            first, last = message.prev_index + 1, message.prev_index + len(message.entries)
            summary = (
                f"append {_format_range(first, last)}"
                if message.entries
                else f"append nothing after {first - 1}"
            )
            return f"{summary}, term {message.term}, commit {message.commit}"
        case AppendResponse():
            if message.rejected:
                return f"nothing matches at {message.index}, try {message.hint_index}, term {message.term}"
            return f"has all up to {message.index}, term {message.term}"
        case Heartbeat():
            return f"heartbeat, term {message.term}, commit {message.commit}, round {message.round}"
        case HeartbeatResponse():
            return f"acknowledges the heartbeat, term {message.term}, round {message.round}"
        case VoteRequest():
            question = "would I get a vote" if message.pre_vote else "a vote, please"
            return (
                f"{question} for term {message.term}? last {message.last_index} of term {message.last_term}"
            )
        case VoteResponse():
            kind = "pre-vote" if message.pre_vote else "vote"
            return f"{kind} {'granted' if message.granted else 'refused'}, term {message.term}"
        case _:
            return f"{_split_camel_case(type(message).__name__)}, term {message.term}"


def _format_range(first: int, last: int) -> str:
    """Returns `first..last`, or a single number if the two are equal."""
    return str(first) if first == last else f"{first}..{last}"


def _split_camel_case(name: str) -> str:
    """Turns `TimeoutNow` into `timeout now`."""
    return "".join(f" {letter.lower()}" if letter.isupper() else letter for letter in name).strip()


FORMATTER = TraceFormatter(
    frame=describe_frame,
    is_routine=is_heartbeat,
    states={
        "leader": "leader",
        "follower": "follower",
        "candidate": "candidate",
        "preCandidate": "pre",
        "learner": "learner",
    },
    begins="follower",
)
