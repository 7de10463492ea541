"""Dispatches requests for keys that have a hot-key rule in the map."""

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.router.hot_keys import scattering
from faultlab.systems.sharding.router.hot_keys.cache import HotKeyCache
from faultlab.systems.sharding.router.hot_keys.counters import SubShardedCounters
from faultlab.systems.sharding.router.multi_key import RoutingContext
from faultlab.systems.sharding.router.router import RoutedRequest, Router
from faultlab.systems.sharding.router.rule_book import RULE_APPLIED
from faultlab.systems.sharding.service import AdmissionControl


class HotKeyDispatcher:
    """Dispatches requests for hot keys to the cache, the counters or the scattered keys."""

    def __init__(self, router: Router, maps: MapCache, timer: Timer, service: AdmissionControl) -> None:
        self._router = router
        self._maps = maps
        self._service = service
        self._cache = HotKeyCache(timer.time)
        self._counters = SubShardedCounters(RoutingContext(router, maps, timer.time))

    def handle(self, request: RoutedRequest) -> bool:
        """Handles a single-key request if a rule applies to it; returns whether one did."""
        key = request.key
        assert key is not None
        cached = self._router.rule_book.cached.get(key)
        if cached is None or request.kind is not Kind.READ:
            return self._handle_relocated(request.kind, request.command, key, request.slot)
        kind = request.kind
        command = request.command

        def fetch(slot: Slot) -> None:
            if not self._handle_relocated(kind, command, key, slot):
                self._router.submit(kind, RULE_APPLIED + command, key, slot)

        def serve_cached(result: Result, slot: Slot) -> None:
            self._service.serve_cached(command, key, result, slot)

        self._cache.read(command, cached.for_ms / 1000, request.slot, fetch, serve_cached)
        return True

    def _handle_relocated(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> bool:
        """Handles a request for a sub-sharded or scattered key; returns False for any other key."""
        rule = self._router.rule_book.find_relocating_rule(key)
        current = self._maps.current
        if rule is None or current is None:
            return False
        if isinstance(rule, SubSharded):
            self._counters.handle(current.space, rule, kind, command, slot)
        else:
            scattering.handle_scattered(self._router, current.space, rule, kind, command, key, slot)
        return True
