"""Which encoded commands can add to a store's data, by how much, and how a full store refuses them."""

import msgspec

from faultlab.runtime.resp.encoder import error_line
from faultlab.systems.raft.kv.data.instruction import UNSTAMPED, Op, encode
from faultlab.systems.raft.kv.data.table import INSTRUCTIONS

_REASON = "OOM command not allowed when used memory > 'maxmemory'."
OUT_OF_MEMORY = error_line(_REASON)
_TRANSACTION_OUT_OF_MEMORY = error_line(f"EXECABORT Transaction discarded because of: {_REASON}")

_ARGUMENT_BYTES = 96
"""The memory that an argument takes besides its contents, if it is stored: half that of a key or a member."""
_FIXED_ARRAY = 0x90
_ARRAY_16 = 0xDC
_REQ = int(Op.REQ)
_EXEC = int(Op.EXEC)
_GROWING_OPS = frozenset(op for op, row in INSTRUCTIONS.items() if row.grows)

_decode = msgspec.msgpack.Decoder(list).decode


def estimate_growth(command: bytes) -> int:
    """Returns about the most memory that a write adds, in bytes; 0 if a full store accepts the write."""
    # The op is the array's first element. MessagePack's array header takes 1, 3 or 5 bytes.
    head = command[0]
    if head < _ARRAY_16:
        op = command[1]
        elements = head - _FIXED_ARRAY
    else:
        end = 3 if head == _ARRAY_16 else 5
        op = command[end]
        elements = int.from_bytes(command[1:end])
    if op in _GROWING_OPS:
        return len(command) + _ARGUMENT_BYTES * (elements - 1)
    if op == _REQ:
        return estimate_growth(_decode(command)[3])
    if op == _EXEC:
        return sum(map(estimate_growth, _decode(command)[2]))
    return 0


def make_refusal(command: bytes) -> tuple[str, bytes | None]:
    """Returns Redis' reply to a write that a full store refuses.

    For a transaction that watches keys, also returns the command that ends these watches.
    """
    args = _decode(command)
    if args[0] == _REQ:
        args = _decode(args[3])
    if args[0] != _EXEC:
        return OUT_OF_MEMORY, None
    return _TRANSACTION_OUT_OF_MEMORY, encode((_EXEC, args[1], (), UNSTAMPED)) if args[1] else None
