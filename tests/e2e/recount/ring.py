"""The keys that moved when a node joined or left, and those that `hash % n` would have moved.

Keys are placed by CRC16, the default.
"""

import re
from binascii import crc_hqx
from functools import lru_cache
from typing import NamedTuple

from .files import Run
from .rules import Values, figure, rule


class Counted(NamedTuple):
    nodes_before: int
    nodes_after: int
    keys: int
    moved: float
    modulo: float


@lru_cache(maxsize=1)
def _counted(run: Run) -> Counted:
    nodes = {event["facts"]["group"]: event["subject"] for event in run.of_type("ShardLed")}
    before: dict[int, str] = {}
    after: dict[int, str] = {}
    for took in sorted((event["facts"] for event in run.of_type("Took")), key=lambda facts: facts["move"]):
        for first, last in took["places"]:
            slots = dict.fromkeys(range(int(first or "0", 16), int(last or "4000", 16)), nodes[took["group"]])
            after |= slots
            if took["move"] == 0:
                before |= slots
    keys = {call.invoke["key"] for call in run.calls if call.is_write and call.outcome == "ok"}
    hashes = [crc_hqx(key.encode(), 0) % 16384 for key in keys]
    old, new = len(set(before.values())), len(set(after.values()))
    moved = sum(before[key_hash] != after[key_hash] for key_hash in hashes)
    modulo = sum(key_hash % old != key_hash % new for key_hash in hashes)
    return Counted(old, new, len(keys), moved / len(keys), modulo / len(keys))


def _percent(share: float) -> str:
    return f"{100 * share:.1f}".removesuffix(".0")


@rule(r"^Going from <n> to <n> nodes? moved <n>% of the <n> keys?; hash % n would have moved <n>%")
def both_shares(run: Run, _: re.Match[str]) -> Values:
    old, new, keys, moved, modulo = _counted(run)
    yield old, new, _percent(moved), keys, _percent(modulo)


@rule(r"<n>% of the keys moved to another node")
def too_many(run: Run, _: re.Match[str]) -> Values:
    yield (_percent(_counted(run).moved),)


@figure("keysMoved")
def keys_moved(run: Run) -> float:
    return _counted(run).moved


@figure("keysMovedByModulo")
def keys_moved_by_modulo(run: Run) -> float:
    return _counted(run).modulo
