"""A leader that equivocates: every second follower gets a different value in each SET.

The entries keep their index and term. Raft compares only these two numbers, so nobody notices the difference,
and nothing ever repairs it.
"""

from typing import Final

import msgspec
from msgspec.structs import replace

from faultlab.runtime.lies import LieSwitch, forge_value
from faultlab.systems.raft.core.configuration import NodeId
from faultlab.systems.raft.core.messages import Append, EntryKind, Message, encode
from faultlab.systems.raft.kv.commands import MAX_VALUE_BYTES, Op
from faultlab.systems.raft.node.raft_node import RaftNode

LIES: Final = ("equivocate",)


class Equivocator:
    """Replaces the node's encoder while the lie lasts, so an honest member pays nothing per message."""

    def __init__(self, node: RaftNode, switch: LieSwitch) -> None:
        self._node = node
        self._switch = switch

    def advance_ticks(self, count: int) -> None:
        """Installs or removes the lying encoder according to the switch, and ticks the node."""
        self._node.encode_entries = encode if self._switch.current() is None else self._encode
        self._node.ticks(count)

    def _encode(self, messages: list[Message]) -> bytes:
        """Encodes outgoing messages; while the lie is active, forges the appends to deceived followers."""
        return encode(messages if self._switch.current() is None else list(map(self._forge_append, messages)))

    def _forge_append(self, message: Message) -> Message:
        """Returns an append to a deceived follower with forged values, and counts the lie if a value changed.
        Returns any other message unchanged.
        """
        if not isinstance(message, Append) or not self._is_deceived(message.to):
            return message
        entries = [
            replace(entry, data=forge(entry.data)) if entry.kind == EntryKind.COMMAND else entry
            for entry in message.entries
        ]
        if entries != message.entries:
            self._switch.count_lie()
        return replace(message, entries=entries)

    def _is_deceived(self, follower: NodeId) -> bool:
        """Returns whether a follower gets forged values: every second id does, counting from the last."""
        followers = sorted(set(self._node.core.configuration.addresses) - {self._node.member_id})
        return follower in followers[::-2]


def forge(command: bytes) -> bytes:
    """Returns the command with a forged value if it is a plain SET, also inside a REQ; else unchanged."""
    match msgspec.msgpack.decode(command) if command else None:
        case [Op.SET, key, value]:
            return msgspec.msgpack.encode((int(Op.SET), key, forge_value(value)[:MAX_VALUE_BYTES]))
        case [Op.REQ, session, number, inner, *rest]:
            return msgspec.msgpack.encode((int(Op.REQ), session, number, forge(inner), *rest))
    return command
