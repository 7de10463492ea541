"""Dispatches requests for keys that have a hot-key rule in the map."""

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.router.by_keys import Shards
from faultlab.systems.sharding.router.hot_keys import scattering
from faultlab.systems.sharding.router.hot_keys.cache import Cache
from faultlab.systems.sharding.router.hot_keys.counters import Counters
from faultlab.systems.sharding.router.router import Request, Router
from faultlab.systems.sharding.router.rule_book import KNOWING
from faultlab.systems.sharding.service import Service


class HotKeyDispatcher:
    """Dispatches requests for hot keys to the cache, the counters or the scattered keys."""

    def __init__(self, router: Router, maps: Maps, timer: Timer, service: Service) -> None:
        self._router = router
        self._maps = maps
        self._service = service
        self._cache = Cache(timer.time)
        self._counters = Counters(Shards(router, maps, timer.time))

    def take(self, request: Request) -> bool:
        """Handles a single-key request if a rule applies to it; returns whether one did."""
        key = request.key
        assert key is not None
        cached = self._router.book.cached.get(key)
        if cached is None or request.kind is not Kind.READ:
            return self._take_moved(request.kind, request.command, key, request.slot)
        kind, command = request.kind, request.command

        def fetch(slot: Slot) -> None:
            if not self._take_moved(kind, command, key, slot):
                self._router.submit(kind, KNOWING + command, key, slot)

        def serve_cached(result: Result, slot: Slot) -> None:
            self._service.serve_known(command, key, result, slot)

        self._cache.read(command, cached.for_ms / 1000, request.slot, fetch, serve_cached)
        return True

    def _take_moved(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> bool:
        """Handles a request for a sub-sharded or scattered key; returns False for any other key."""
        rule, current = self._router.book.moved(key), self._maps.current
        if rule is None or current is None:
            return False
        if isinstance(rule, SubSharded):
            self._counters.take(current.space, rule, kind, command, slot)
        else:
            scattering.take(self._router, current.space, rule, kind, command, key, slot)
        return True
