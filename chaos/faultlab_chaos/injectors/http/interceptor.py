"""Keeps one relay in front of one port of a pod, for as long as any injection has a lease on it.

It has a thread of its own, because a relay takes a while to start and the agent's other leases cannot wait.
"""

import logging
import secrets
import threading
import time
import zlib
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, NamedTuple

from msgspec.structs import replace

from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.contract.http import OTHER_CALLERS, RelayCounts, RuleCounts
from faultlab_chaos.contract.wire import HttpInjection, InjectionState, RelayedPod, RelayReport
from faultlab_chaos.errors import ChaosError, KernelRefused
from faultlab_chaos.injectors.http.direct import DirectConnections
from faultlab_chaos.injectors.http.diversion import Diversion
from faultlab_chaos.relay import messages
from faultlab_chaos.relay.client import RelayClient

_log = logging.getLogger(__name__)

DRAIN_S: Final = 30.0
"""How long the connections of a relay that is no longer needed may take to finish their requests."""
STARTING_MESSAGE: Final = "its relay is still starting"
_START_TIMEOUT_S: Final = 60.0
_ANSWER_TIMEOUT_S: Final = 0.5
_TICK_S: Final = 0.25
_FAST_TICK_S: Final = 0.025
"""The tick that is used to catch each older connection between two requests, and to notice soon that a server
listens again.
"""
_WATCH_EVERY_S: Final = 1.0
"""How often direct connections are looked for while there are none. The kernel walks all sockets for it."""


class LeaseKey(NamedTuple):
    owner: str
    injection_id: str


class Lease(NamedTuple):
    injection: HttpInjection
    until_s: float


@dataclass
class _LeaseStats:
    """The measurements of one lease so far."""

    series: int
    began_s: float
    baseline: Mapping[str, int]
    """The relay's totals before the lease."""
    cpu_before_s: float
    report: RelayReport


class _Components(NamedTuple):
    relay: RelayClient
    diversion: Diversion
    direct: DirectConnections


class Interceptor:
    """Runs the relay and the diversion for one port of a pod, in a thread of its own.

    It takes ownership of `namespace`. `on_end` gets the last state of each lease, in the interceptor's
    thread. A relay that fails is not started again: its leases report the failure until they end.
    """

    def __init__(
        self, namespace: NetworkNamespace, target: RelayedPod, on_end: Callable[[InjectionState], None]
    ) -> None:
        self.inode = namespace.inode
        self.table = ""
        self.relay_pid = 0
        self.failure = ""
        self._namespace = namespace
        self._target = target
        self._on_end = on_end
        self._thread = threading.Thread(target=self._run, name="interceptor", daemon=True)
        self._skip_drain = threading.Event()
        self._counts = RelayCounts()
        self._next_watch_s = 0.0

        self._changed = threading.Condition()
        """Guards the attributes below."""
        self._leases: dict[LeaseKey, Lease] = {}
        self._stats: dict[LeaseKey, _LeaseStats] = {}
        self._requested_generation = self._applied_generation = 0
        self._is_starting = True
        self._is_retired = False

    @property
    def leases(self) -> dict[LeaseKey, Lease]:
        """A copy of the current leases, taken under the lock."""
        with self._changed:
            return dict(self._leases)

    @property
    def is_over(self) -> bool:
        """Whether the interceptor's thread is not running."""
        return not self._thread.is_alive()

    def set_leases(self, leases: Mapping[LeaseKey, Lease]) -> bool:
        """Replaces all leases, asks the thread to apply them (starting it on the first call), and returns
        True. Returns False, and does nothing, if the interceptor has retired after its last lease.
        """
        with self._changed:
            if self._is_retired:
                return False
            self._leases = dict(leases)
            if not self._requested_generation:
                self._thread.start()
            self.refresh()
            return True

    def refresh(self) -> None:
        """Asks the thread to apply the leases and read new counters; see `wait`."""
        with self._changed:
            self._requested_generation += 1
            self._changed.notify_all()

    def wait(self, deadline_s: float) -> None:
        """Waits until the latest request has been applied to the relay, or until `deadline_s` on the
        monotonic clock. Returns at once while the relay is starting, or after it has ended.
        """
        with self._changed:
            self._changed.wait_for(
                lambda: (
                    self._applied_generation >= self._requested_generation
                    or self._is_starting
                    or self._is_done
                ),
                deadline_s - time.monotonic(),
            )

    def list_states(self) -> list[InjectionState]:
        """Returns a state for each lease, and for each rule that the relay has not yet dropped."""
        with self._changed:
            return [self._make_state(key) for key in self._leases.keys() | self._stats.keys()]

    def stop(self) -> None:
        """Ends all leases, and gives the relay's connections little time to drain. See `join`."""
        self._skip_drain.set()
        self.set_leases({})

    def join(self, timeout_s: float) -> None:
        """Waits up to `timeout_s` for the interceptor's thread to end."""
        self._thread.join(timeout_s)

    @property
    def _is_done(self) -> bool:
        """Whether the interceptor has retired and tracks no lease's statistics any more."""
        return self._is_retired and not self._stats

    def _make_state(self, key: LeaseKey) -> InjectionState:
        """Returns a lease's state, which counts as applied once the relay serves it and has not failed."""
        lease = self._leases.get(key)
        stats = self._stats.get(key)
        problem = self.failure or ("" if stats else STARTING_MESSAGE)
        remaining_ms = 0 if lease is None else max(0, int((lease.until_s - time.monotonic()) * 1000))
        state = InjectionState(
            key.injection_id, key.owner, self._target.pod, not problem, problem, remaining_ms
        )
        return state if stats is None else replace(state, series=stats.series, relay=stats.report)

    def _run(self) -> None:
        """Starts, serves and drains the relay in the interceptor's thread. Any error fails the leases."""
        try:
            with ExitStack() as stack:
                with self._namespace:
                    components = self._namespace.run(lambda: self._start(stack))
                self._counts = components.relay.call(messages.Request(), _START_TIMEOUT_S).counts
                self._serve(components)
                self._drain(components.relay)
        except (ChaosError, OSError) as error:
            self._fail(str(error))
        except Exception as error:
            _log.exception("the interceptor of pod %s failed", self._target.pod.name)
            self._fail(f"{type(error).__name__}: {error}")

    def _start(self, stack: ExitStack) -> _Components:
        """Creates the connection tracker, the diversion and the relay, and has `stack` close them."""
        port = self._target.port
        with_loopback = self._target.with_loopback
        direct = stack.enter_context(closing(DirectConnections(port, with_loopback=with_loopback)))
        diversion = stack.enter_context(closing(Diversion(port, with_loopback=with_loopback)))
        self.table = diversion.name
        relay = RelayClient(diversion.listeners, messages.Settings(port, self._target.probes))
        self.relay_pid = relay.pid
        stack.callback(relay.close)
        stack.callback(diversion.close)  # First, so that no connection waits for a relay that is ending.
        return _Components(relay, diversion, direct)

    def _serve(self, components: _Components) -> None:
        """Applies the current leases to the relay and the diversion on every tick, and publishes their
        counters. Once no lease is left, closes the diversion and returns.
        """
        pause_s = 0.0
        while True:
            leases, generation = self._wait_for_leases(pause_s)
            if not leases:
                components.diversion.close()
            stats_by_lease = {
                key: self._stats.get(key) or self._start_stats(components.direct) for key in leases
            }
            rules = tuple(self._make_relay_lease(lease, stats_by_lease[key]) for key, lease in leases.items())
            self._counts = _call_relay(components.relay, messages.Request(leases=rules))
            ends_connections = any(lease.injection.ends_connections for lease in leases.values())
            listeners = components.direct.find_listeners()
            if leases:
                self._divert(components, leases, listeners, ends_connections)
            self._publish(stats_by_lease, generation, components.direct)
            if not leases:
                return
            pause_s = (
                _FAST_TICK_S
                if not listeners or (ends_connections and components.direct.open_count)
                else _TICK_S
            )

    def _wait_for_leases(self, pause_s: float) -> tuple[dict[LeaseKey, Lease], int]:
        """Waits up to `pause_s` for new leases, and returns the unexpired leases and the number of the latest
        change. Forgets the expired leases, and retires the interceptor if none remain.
        """
        with self._changed:
            self._changed.wait_for(lambda: self._requested_generation > self._applied_generation, pause_s)
            now_s = time.monotonic()
            self._leases = {key: lease for key, lease in self._leases.items() if lease.until_s > now_s}
            self._is_retired = not self._leases
            return dict(self._leases), self._requested_generation

    def _make_relay_lease(self, lease: Lease, stats: _LeaseStats) -> messages.Lease:
        """Converts a lease for the relay, with a seed that is specific to this pod.

        With one seed for all pods, each would choose the same requests, and a retry would fail again.
        """
        rule = lease.injection.rule
        seed = rule.seed + zlib.crc32(self._target.pod.name.encode())
        return messages.Lease(replace(rule, id=str(stats.series), seed=seed), lease.until_s)

    def _divert(
        self,
        components: _Components,
        leases: Mapping[LeaseKey, Lease],
        listeners: set[IPv4Address | IPv6Address],
        ends_connections: bool,
    ) -> None:
        """Renews the diversion, and measures or ends the connections that bypass the relay."""
        now_s = time.monotonic()
        lease_ms = int((max(lease.until_s for lease in leases.values()) - now_s) * 1000)
        if self._is_starting:
            components.direct.begin(now_s)
        loads: set[str] = set()
        for lease in leases.values():
            loads.update(lease.injection.loads)
        components.diversion.renew(lease_ms, listeners, loads)
        if components.direct.open_count or now_s >= self._next_watch_s:
            components.direct.update(now_s, end=ends_connections)
            self._next_watch_s = now_s + _WATCH_EVERY_S

    def _start_stats(self, direct: DirectConnections) -> _LeaseStats:
        """Returns the statistics for a new lease, with the current totals as their baseline."""
        baseline = _compute_totals(self._counts, direct)
        report = RelayReport(self._target.port)
        return _LeaseStats(secrets.randbits(48), time.monotonic(), baseline, self._counts.cpu_seconds, report)

    def _publish(
        self, stats_by_lease: dict[LeaseKey, _LeaseStats], generation: int, direct: DirectConnections
    ) -> None:
        """Updates each lease's report from the latest counters, and makes the result visible to other
        threads.
        """
        with self._changed:
            for stats in (self._stats | stats_by_lease).values():
                stats.report = _make_report(stats, self._counts, direct)
            self._replace_stats(stats_by_lease, generation)

    def _replace_stats(self, stats_by_lease: dict[LeaseKey, _LeaseStats], generation: int) -> None:
        """Stores the leases' new statistics and marks `generation` as applied.

        Reports the leases that have ended to `on_end`, and wakes the threads in `wait`.
        """
        for key in self._stats.keys() - stats_by_lease.keys():
            self._on_end(replace(self._make_state(key), applied=False, message="", lease_remaining_ms=0))
        self._stats = stats_by_lease
        self._applied_generation = generation
        self._is_starting = False
        self._changed.notify_all()

    def _drain(self, relay: RelayClient) -> None:
        """Lets the relay's open connections finish, for at most `DRAIN_S` or until `stop` is called."""
        deadline_s = time.monotonic() + DRAIN_S
        counts = _call_relay(relay, messages.Request(drain_until=deadline_s))
        while (
            counts.open_connections and time.monotonic() < deadline_s and not self._skip_drain.wait(_TICK_S)
        ):
            counts = _call_relay(relay, messages.Request())

    def _fail(self, reason: str) -> None:
        """Logs the reason, stores it in `failure`, and marks the leases' reports as lost.

        Then blocks, reporting the failure for as long as there are leases.
        """
        _log.warning("pod %s: %s", self._target.pod.name, reason)
        with self._changed:
            self.failure = reason
            for stats in self._stats.values():
                stats.report = replace(stats.report, lost=True)
        while not self._is_done:
            leases, generation = self._wait_for_leases(_TICK_S)
            with self._changed:
                self._replace_stats(
                    {key: stats for key, stats in self._stats.items() if key in leases}, generation
                )


def _call_relay(relay: RelayClient, request: messages.Request) -> RelayCounts:
    """Sends a request to the relay and returns its counters, retrying while it is busy.

    Raises KernelRefused once the relay has ended or counts as stuck.
    """
    while relay.is_alive():
        try:
            return relay.call(request, _ANSWER_TIMEOUT_S).counts
        except KernelRefused:
            continue
    raise KernelRefused("its relay has ended, so new connections go straight to the server")


def _compute_totals(counts: RelayCounts, direct: DirectConnections) -> dict[str, int]:
    """Returns the counters that all leases share, by their field names in `RelayReport`."""
    callers = {address: count for address, count in counts.callers.items() if address != OTHER_CALLERS}
    return {
        "local": sum(count for address, count in callers.items() if ip_address(address).is_loopback),
        "ended_connections": direct.ended,
        "ended_in_use": direct.ended_in_use,
        "bypassed_bytes": direct.bypassed_bytes,
        "broken_connections": counts.refused_connections + counts.refused_streams + counts.errors,
    }


def _make_report(stats: _LeaseStats, counts: RelayCounts, direct: DirectConnections) -> RelayReport:
    """Returns a lease's report, updated with what was counted since the lease began."""
    own_counts = next(
        (rule_counts for rule_counts in counts.rules if rule_counts.id == str(stats.series)), RuleCounts("")
    )
    # Over less than a second, a short burst would look like overload.
    seconds = max(time.monotonic() - stats.began_s, 1.0)
    return replace(
        stats.report,
        listening=direct.listening,
        seen=own_counts.seen,
        matched=own_counts.matched,
        affected=own_counts.affected,
        skipped=own_counts.skipped,
        tls_connections=own_counts.tls_connections,
        other_connections=own_counts.other_connections,
        direct_connections=direct.open_count,
        cpu_percent=round(100 * (counts.cpu_seconds - stats.cpu_before_s) / seconds),
        **{name: value - stats.baseline[name] for name, value in _compute_totals(counts, direct).items()},
    )
