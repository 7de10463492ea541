"""Migrates a counter that 0.6.0 split, which stored its parts as ordinary keys.

The map lists such counters in `counted_since`. Nodes refuse commands on them, and listings, which would show
the parts. The migration waits until no node runs 0.6.0, so that nobody writes the parts any more.
"""

from collections.abc import Callable
from typing import Any

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data.instruction import Op

from ..placement.shard_map import ShardMap, SubSharded
from ..router.hot_keys.folding import send_each
from ..router.router import Router
from ..router.stored_names import list_part_names
from ..store.counters import add_up
from ..store.steps import Step
from .changes import next_version


def migrate_counter(
    router: Router,
    current: ShardMap,
    rule: SubSharded,
    on_done: Callable[[ShardMap], None],
    on_error: Callable[[str], None],
) -> None:
    """Adds the parts to the counter's key, deletes them, and calls `on_done` with the map to write next.

    It can be repeated after any failure, because the key's shard applies only the first ABSORB.
    """
    names = list_part_names(current.space, rule.key, rule.parts)

    def absorb(values: list[Any]) -> None:
        send_each(router, Kind.WRITE, [(Step.ABSORB, rule.key, add_up(values))], delete_parts, on_error)

    def delete_parts(_results: object) -> None:
        send_each(router, Kind.WRITE, [(Op.DEL, name) for name in names], finish, on_error)

    def finish(_results: object) -> None:
        others = {key: since for key, since in current.counted_since.items() if key != rule.key}
        on_done(next_version(current, counted_since=others))

    send_each(router, Kind.READ, [(Op.GET, name) for name in names], absorb, on_error)
