"""Extracts the keys of an encoded command, without decoding its possibly long values where avoidable."""

import msgspec

from faultlab.systems.raft.kv.data.instruction import Op

_BIN_8 = 0xC4
_BIN_16 = 0xC5
_ARRAY_16 = 0xDC
_HEADER_BYTES = {**dict.fromkeys(range(0x90, 0xA0), 1), _ARRAY_16: 3, 0xDD: 5}
"""The length of MessagePack's array headers, by their first byte."""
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


def read_op(command: bytes) -> int:
    """Returns a command's op, which is the array's first element; 0 for data that has none."""
    offset = _HEADER_BYTES.get(command[0], len(command))
    return command[offset] if offset < len(command) else 0


def all_keys(command: bytes) -> list[bytes]:
    """Returns all keys of a command, in order."""
    stride = _KEY_STRIDES.get(read_op(command))  # type: ignore[call-overload]
    return [first_key(command)] if stride is None else _decode(command)[1::stride]
