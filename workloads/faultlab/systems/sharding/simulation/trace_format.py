"""Describes the messages of a sharded store for traces and diagrams."""

from collections.abc import Iterator

import msgspec

from faultlab.sim.formatting import TraceFormatter
from faultlab.sim.trace import TraceEvent
from faultlab.systems.raft.core.messages import Heartbeat, HeartbeatResponse, Message, decode
from faultlab.systems.raft.errors import MalformedMessage
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.raft.node.forwarding import REQUEST_CHANNEL
from faultlab.systems.raft.simulation.trace_format import describe_message
from faultlab.systems.sharding.directory.maps import MAP_CHANNEL
from faultlab.systems.sharding.groups.links import (
    ADDRESSED,
    GROUPS_CHANNEL,
    read_addressed,
    read_group_payloads,
)
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.router.envelope import unwrap
from faultlab.systems.sharding.store.steps import FIRST_STEP, Step

_decode_requests = msgspec.msgpack.Decoder(tuple[int, list[bytes]]).decode
_decode_map_message = msgspec.msgpack.Decoder(tuple[int, bytes]).decode


def describe_frame(event: TraceEvent) -> str:
    """Describes a frame: `group 3: append 12, term 3, commit 11`."""
    match int(event.text or 0):
        case channel if channel == GROUPS_CHANNEL:
            return "; ".join(
                f"group {group}: {describe_message(message)}" for group, message in _decode_messages(event)
            )
        case channel if channel == REQUEST_CHANNEL:
            return "; ".join(map(_describe_request, _decode_requests(event.data)[1]))
        case channel if channel == MAP_CHANNEL:
            version, encoded = _decode_map_message(event.data)
            return f"{'takes' if encoded else 'has'} map {version}"
    return f"answers {msgspec.msgpack.decode(event.data)}"


def is_routine(event: TraceEvent) -> bool:
    """Returns whether a frame contains only heartbeats, their responses, or the version of a map."""
    channel = int(event.text or 0)
    if channel == GROUPS_CHANNEL:
        return all(
            isinstance(message, (Heartbeat, HeartbeatResponse)) for _, message in _decode_messages(event)
        )
    return channel == MAP_CHANNEL and not _decode_map_message(event.data)[1]


def _decode_messages(event: TraceEvent) -> Iterator[tuple[GroupId, Message]]:
    """Yields (group, message) for each valid Raft message in a frame."""
    for section in read_group_payloads(event.data):
        group, data = section
        if group == ADDRESSED:
            group, _, _, data = read_addressed(data)
        try:
            for message in decode(data):
                yield group, message
        except MalformedMessage:
            continue


def _describe_request(data: bytes) -> str:
    """Returns a forwarded request's group, command name and first 80 characters of arguments."""
    _, _, group, command = unwrap(data)
    op, *args = msgspec.msgpack.decode(command)
    name = Step(op).name if op >= FIRST_STEP else Op(op).name
    return f"group {group}: {name.lower()} {str(args)[:80]}"


FORMATTER = TraceFormatter(
    frame=describe_frame,
    is_routine=is_routine,
    states={"leader": "leader", "follower": "follower"},
    begins="follower",
)
