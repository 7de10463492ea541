"""Runs on the directory's leader: splits the counters that have a rule, and folds those that lose it.

The keeper has no durable state, and every step can be repeated (store/counters.py). So after a failure, it
or the next leader simply starts again from what the map says.
"""

from functools import partial

from faultlab.runtime.resp.handler import Kind

from ..placement.shard_map import ShardMap, SubSharded
from ..router.hot_keys.folding import fold, send_each
from ..router.router import Router
from ..router.stored_names import list_part_names
from ..store.counters import parse_split
from ..store.steps import Step
from . import changes
from .controller import Controller
from .counter_migration import migrate_counter
from .maps import MapCache

OPEN_INTERVAL_S = 1.0
"""How often a folded counter is split again. That leaves the command that folded it time to run."""


class CounterKeeper:
    """Brings the counters in line with the map's rules."""

    def __init__(self, controller: Controller, router: Router, maps: MapCache) -> None:
        self._controller = controller
        self._router = router
        self._maps = maps
        self._next_open_s = 0.0
        self._is_busy = False
        """Whether a counter is being migrated or withdrawn. One at a time, since each changes the map."""
        self._turn = 0

    def advance(self, now_s: float, current: ShardMap) -> None:
        """Starts the steps that are due. The directory's leader calls this on every tick."""
        rules = self._router.rule_book.counters.values()
        if now_s >= self._next_open_s:
            self._next_open_s = now_s + OPEN_INTERVAL_S
            opens = [
                (Step.OPEN, rule.key, rule.parts, current.version)
                for rule in rules
                if rule.written and rule.key not in current.counted_since
            ]
            send_each(self._router, Kind.WRITE, opens, lambda _: None, lambda _: None)
        unmigrated = [rule for rule in rules if rule.key in current.counted_since]
        due = unmigrated or [rule for rule in rules if not rule.written]
        if not due or self._is_busy or (unmigrated and self._controller.check_counter_support()):
            return
        self._is_busy = True
        self._turn += 1  # A counter with an unavailable shard must not hold up the others.
        rule = due[self._turn % len(due)]
        if unmigrated:
            migrate_counter(self._router, current, rule, partial(self._change, current), self._end_attempt)
        else:
            self._withdraw(current, rule)

    def _withdraw(self, current: ShardMap, rule: SubSharded) -> None:
        """Has first the key and then the parts forget the counter, and removes its rule.

        A counter that is still split is only folded, and the next attempt does the rest.
        """
        names = list_part_names(current.space, rule.key, rule.parts)
        finish = partial(self._change, current, changes.remove_rule(current, rule))

        def forget_parts(_results: object) -> None:
            forgets = [(Step.FORGET, name, current.version) for name in names]
            send_each(self._router, Kind.WRITE, forgets, finish, self._end_attempt)

        def on_error(error: str) -> None:
            split = parse_split(error)
            if split is None:
                self._end_attempt()
            else:
                fold(self._router, current.space, split, self._end_attempt)

        send_each(
            self._router, Kind.WRITE, [(Step.FORGET, rule.key, current.version)], forget_parts, on_error
        )

    def _change(self, old: ShardMap, new: ShardMap, _results: object = None) -> None:
        """Ends the attempt, and writes the new map if `old` is still the current one."""
        self._end_attempt()
        if self._maps.current is old:
            self._controller.change(new, lambda _: None)

    def _end_attempt(self, _error: str = "") -> None:
        self._is_busy = False
