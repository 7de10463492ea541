"""New keys with a hash in front (`Scattered`), so that those that come in order do not all go to one shard.

The rule is for keys from `first` on, which is ahead of all that are written when the rule is made: so every
node knows it before the first of them comes, and a key is in one place only. A node that does not know it is
refused by the leader of the place where the key would have been (rule_book.py). A key that was there all the
same is found: what is not at its new place is looked up at the old one.
"""

from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import KEY_TOO_LONG, MAX_KEY_BYTES, Op
from faultlab.systems.sharding.placement.shard_map import Scattered
from faultlab.systems.sharding.placement.space import Space
from faultlab.systems.sharding.router.continuation import Then
from faultlab.systems.sharding.router.names import scattered
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.rule_book import KNOWING

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def is_missing(result: Result) -> bool:
    """Whether a command may have answered so for want of the key."""
    if isinstance(result, int):
        return result in (0, -2)
    return result is None or result in ([], [None], {}, "+none")


def take(
    router: Router, space: Space, rule: Scattered, kind: Kind, command: bytes, key: bytes, slot: Slot
) -> None:
    """One command on such a key."""
    args: list[Any] = _decode(command)
    name = args[1] = scattered(space, rule, key)
    if len(name) > MAX_KEY_BYTES:
        slot.resolve(KEY_TOO_LONG, None, None)
        return

    def answered(result: Result) -> None:
        if is_missing(result):
            router.submit(kind, KNOWING + command, key, slot)
        else:
            slot.resolve(result, None, None)

    tries_both = kind is Kind.READ or args[0] == Op.DEL
    router.submit(kind, KNOWING + _encode(args), name, Then(answered) if tries_both else slot)
