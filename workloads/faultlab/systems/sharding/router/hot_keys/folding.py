"""Folds a split counter back into its key. Any node may do so at any time; store/counters.py says why."""

from collections.abc import Callable, Iterable
from typing import Any

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data.instruction import encode
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.router.continuation import CallbackSlot, gather
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.stored_names import list_part_names
from faultlab.systems.sharding.store.counters import Split
from faultlab.systems.sharding.store.steps import Step


def send_each(
    router: Router,
    kind: Kind,
    commands: Iterable[tuple[Any, ...]],
    on_results: Callable[[list[Any]], None],
    on_error: Callable[[str], None],
) -> None:
    """Sends internal commands `(op, name, ...)` to the shards of their names, and gathers the replies."""

    def send(args: tuple[Any, ...], on_reply: Callable[[Any], None]) -> None:
        router.submit_internal(kind, encode(args), args[1], CallbackSlot(on_reply))

    gather(list(commands), send, on_results, on_error)


def fold(router: Router, space: TokenSpace, split: Split, on_done: Callable[[], None]) -> None:
    """Seals the parts and adds them to the key. Calls `on_done` afterwards, also if a shard failed."""

    def finish(_outcome: object) -> None:
        on_done()

    def on_sealed(values: list[int]) -> None:
        send_each(router, Kind.WRITE, [(Step.FOLD, split.key, split.epoch, sum(values))], finish, finish)

    seals = [(Step.SEAL, name, split.epoch) for name in list_part_names(space, split.key, split.parts)]
    send_each(router, Kind.WRITE, seals, on_sealed, finish)
