"""The keys of an encoded command, without decoding more of it than they need: it may be long."""

import msgspec

from faultlab.systems.raft.kv.data.instruction import Op

_BIN_8, _BIN_16 = 0xC4, 0xC5
_FIXED_ARRAY_END, _ARRAY_16 = 0xA0, 0xDC
_ON_SEVERAL = {Op.MGET: 1, Op.EXISTS: 1, Op.DEL: 1, Op.MSET: 2}
"""Multi-key commands, with the stride between their keys."""

_decode = msgspec.msgpack.Decoder(list).decode


def first_key(command: bytes) -> bytes:
    """Returns the argument after the op: the key of any command that has one
    (raft/kv/data/instruction.py)."""
    at = 4 if command[0] == _ARRAY_16 else 2
    kind = command[at]
    if kind == _BIN_8:
        return command[at + 2 : at + 2 + command[at + 1]]
    if kind == _BIN_16:
        return command[at + 3 : at + 3 + int.from_bytes(command[at + 1 : at + 3])]
    return command[at + 5 : at + 5 + int.from_bytes(command[at + 1 : at + 5])]


def all_keys(command: bytes) -> list[bytes]:
    """Every key of a command, in order."""
    head = command[0]
    op = command[1 if head < _FIXED_ARRAY_END else 3 if head == _ARRAY_16 else 5]
    step = _ON_SEVERAL.get(op)  # type: ignore[call-overload]
    return [first_key(command)] if step is None else _decode(command)[1::step]
