"""Serves scattered keys (`Scattered`), whose hash prefix keeps sequential keys from all going to one shard.

The rule applies to keys from `first` on, which lies ahead of all keys that are being written when the rule is
made. It comes into force only if none of them exists (directory/scattering.py), so a key is stored in one
location only. A node that does not know the rule is refused by the leader of the key's original location
(rule_book.py). Under a rule of 0.6.0 a key may have existed anyway, and is still found: what is missing at
the new location is looked up at the old one.
"""

from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import KEY_TOO_LONG, MAX_KEY_BYTES, Op
from faultlab.systems.sharding.placement.shard_map import Scattered
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.router.continuation import CallbackSlot
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.rule_book import RULE_APPLIED
from faultlab.systems.sharding.router.stored_names import make_scattered_name

PENDING = error_line("TRYAGAIN these keys are about to be scattered; nothing happened, try again")

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def may_be_missing(result: Result) -> bool:
    """Returns whether a command could have returned this result because its key does not exist."""
    if isinstance(result, int):
        return result in (0, -2)
    return result is None or result in ([], [None], {}, "+none")


def handle_scattered(
    router: Router, space: TokenSpace, rule: Scattered, kind: Kind, command: bytes, key: bytes, slot: Slot
) -> None:
    """Executes a command under the key's scattered name. A read or DEL falls back to the original key."""
    args: list[Any] = _decode(command)
    name = args[1] = make_scattered_name(space, rule, key)
    if len(name) > MAX_KEY_BYTES:
        slot.resolve(KEY_TOO_LONG, None, None)
        return

    def on_reply(result: Result) -> None:
        if may_be_missing(result):
            router.submit(kind, RULE_APPLIED + command, key, slot)
        else:
            slot.resolve(result, None, None)

    tries_both = kind is Kind.READ or args[0] == Op.DEL
    router.submit(kind, RULE_APPLIED + _encode(args), name, CallbackSlot(on_reply) if tries_both else slot)
