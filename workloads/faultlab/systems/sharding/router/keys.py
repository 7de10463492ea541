"""Extracts the keys of an encoded command, without decoding its possibly long values where avoidable."""

import msgspec

from faultlab.systems.raft.kv.data.instruction import Op

_BIN_8 = 0xC4
_BIN_16 = 0xC5
_FIXED_ARRAY_END = 0xA0
_ARRAY_16 = 0xDC
_KEY_STRIDES = {Op.MGET: 1, Op.EXISTS: 1, Op.DEL: 1, Op.MSET: 2}
"""Multi-key commands, with the stride between their keys."""

_decode = msgspec.msgpack.Decoder(list).decode


def first_key(command: bytes) -> bytes:
    """Returns the argument after the op, which is the key of any command that has one."""
    offset = 4 if command[0] == _ARRAY_16 else 2
    type_tag = command[offset]
    if type_tag == _BIN_8:
        return command[offset + 2 : offset + 2 + command[offset + 1]]
    if type_tag == _BIN_16:
        return command[offset + 3 : offset + 3 + int.from_bytes(command[offset + 1 : offset + 3])]
    return command[offset + 5 : offset + 5 + int.from_bytes(command[offset + 1 : offset + 5])]


def all_keys(command: bytes) -> list[bytes]:
    """Returns all keys of a command, in order."""
    # The op is the array's first element. MessagePack's array header takes 1, 3 or 5 bytes.
    head = command[0]
    if head < _FIXED_ARRAY_END:
        op = command[1]
    elif head == _ARRAY_16:
        op = command[3]
    else:
        op = command[5]
    stride = _KEY_STRIDES.get(op)  # type: ignore[call-overload]
    return [first_key(command)] if stride is None else _decode(command)[1::stride]
