"""Dispatches requests for keys that have a hot-key rule in the map."""

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import is_stamped
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.router.hot_keys import scattering
from faultlab.systems.sharding.router.hot_keys.cache import HotKeyCache
from faultlab.systems.sharding.router.hot_keys.counters import SplitCounters
from faultlab.systems.sharding.router.multi_key import RoutingContext
from faultlab.systems.sharding.router.router import RoutedRequest, Router
from faultlab.systems.sharding.router.rule_book import NOT_MIGRATED


class HotKeyDispatcher:
    """Dispatches requests for hot keys to the cache, the counters or the scattered keys."""

    def __init__(self, router: Router, maps: MapCache, timer: Timer, cache: HotKeyCache) -> None:
        self._router = router
        self._maps = maps
        self._cache = cache
        self._counters = SplitCounters(RoutingContext(router, maps, timer.time))
        router.on_split = self._counters.on_split

    def handle(self, request: RoutedRequest) -> bool:
        """Handles a single-key request if a rule applies to it; returns whether one did.

        A key that is stored under other names is not cached, because a lease would not cover those. Nor is
        the reply to a command such as TTL, which changes with time.
        """
        key = request.key
        current = self._maps.current
        assert key is not None
        assert current is not None
        kind = request.kind
        command = request.command
        book = self._router.rule_book
        rule = book.find_relocating_rule(key)
        if isinstance(rule, SubSharded):
            request.resolve(error_line(f"TRYAGAIN {NOT_MIGRATED}; nothing happened, try again"), None, None)
        elif rule is not None and rule.pending:
            request.resolve(scattering.PENDING, None, None)
        elif rule is not None:
            scattering.handle_scattered(self._router, current.space, rule, kind, command, key, request.slot)
        elif kind is Kind.READ and key in book.cached and not (request.is_for_cache or is_stamped(command)):
            self._cache.read(current, book.cached[key], command, request.slot)
        else:
            return key in book.counters and self._counters.increment(book.counters[key], request)
        return True
