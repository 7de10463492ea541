"""The shaper process: one per node, in a network of its own. Its standard input is a socket to the agent.

It ends leases by itself, so a stopped agent leaves nothing behind, and it heals everything and exits when the
agent closes the socket or dies. `ruleset` says what happens when the shaper itself is killed or stopped.

Held packets are delivered at a heal, unless the shaper itself is killed or stopped. A stopped shaper also
loses the packets that arrive until the agent replaces it.
"""

import gc
import os
import secrets
import select
import signal
import socket
import sys
import threading
import time
import traceback
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import msgspec

from faultlab_chaos.agent.namespaces import NetworkNamespace, enter_new_network
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.wire import Counter, Counters, InjectionState
from faultlab_chaos.errors import ChaosError, NamespaceRefused
from faultlab_chaos.shaping.detour import Detour
from faultlab_chaos.shaping.forwarder import Destination, Forwarder
from faultlab_chaos.shaping.messages import Lease, Reply, Request
from faultlab_chaos.shaping.pipeline import Filter
from faultlab_chaos.traffic import dns

_TICK_S: Final = 0.25
_LINGER_S: Final = 0.2
"""How long an unused detour stays, for the packets that are still on it."""
_REMOVAL_S: Final = 1.5
"""An interface that is still there this long after its removal began is a leftover."""
_SETUP_BUDGET_S: Final = 0.4
"""The time that one request may spend on new detours.

The agent waits for the reply, and so do its other leases.
"""
_MIN_NEW_PODS: Final = 16
"""The number of pods that get their detour in one request, even if that exceeds the time budget."""
_MAX_KEPT_COUNTERS: Final = 256
"""Counters outlive their faults, so the final numbers can be read. The least recently renewed go first."""


class _DetourKey(NamedTuple):
    """Identifies a detour by its network namespace and direction. A pod has a detour for each direction."""

    inode: int
    outgoing: bool

    @classmethod
    def of(cls, lease: Lease) -> _DetourKey:
        """Returns the key of the detour that the lease needs."""
        return cls(lease.inode, lease.rule.outgoing)


@dataclass
class _Pod:
    """One pod's detour for one direction, with the leases and filters that use it."""

    detour: Detour
    leases: dict[tuple[str, str], Lease] = field(default_factory=dict)
    """The leases by owner and injection id."""
    filters: dict[tuple[str, str], Filter] = field(default_factory=dict)
    changed_at: float = 0.0


class Shaper:
    """Keeps the pods' detours and filters in line with the leases."""

    def __init__(self, forwarder: Forwarder) -> None:
        self._forwarder = forwarder
        self._pods: dict[_DetourKey, _Pod] = {}
        self._counters: dict[str, Counters] = {}
        self._removed: dict[str, float] = {}

    @property
    def is_idle(self) -> bool:
        """Whether no pod has a detour."""
        return not self._pods

    def handle_request(self, request: Request) -> Reply:
        """Returns the counters of one injection if the request asks for them.

        Otherwise replaces the owner's leases, if it names an owner, and returns the injections' states and
        the detours' interfaces.
        """
        self._count_dropped()
        self._removed = {name: at for name, at in self._removed.items() if time.monotonic() - at < _REMOVAL_S}
        if request.counters_of is not None:
            return Reply(request.number, counters=self._counters.get(request.counters_of))
        failures = [] if request.owner is None else self._replace(request.owner, request.leases)
        now = time.monotonic()
        active: list[InjectionState] = []
        for pod in self._pods.values():
            for (owner, injection_id), lease in pod.leases.items():
                if request.owner in (None, owner) and lease.until > now:
                    remaining_ms = int((lease.until - now) * 1000)
                    active.append(InjectionState(injection_id, owner, lease.rule.pod, True, "", remaining_ms))
        interfaces = (*(pod.detour.name for pod in self._pods.values()), *self._removed)
        return Reply(request.number, (*active, *failures), interfaces=interfaces)

    def expire(self, now: float) -> None:
        """Removes the leases that have run out by `now`, and updates the detours of their pods."""
        for pod in self._pods.values():
            live = {key: lease for key, lease in pod.leases.items() if lease.until > now}
            if len(live) < len(pod.leases):
                with suppress(OSError):  # The kernel's own timeouts end the diversion.
                    self._update(pod, live)

    def remove_unused(self) -> None:
        """Removes the detours that have had no lease for `_LINGER_S`.

        Closes them in the background: for each, the kernel waits for tens of milliseconds.
        """
        for key, pod in list(self._pods.items()):
            if not pod.leases and time.monotonic() - pod.changed_at > _LINGER_S:
                self._forwarder.detach(self._pods.pop(key).detour.index)
                self._removed[pod.detour.name] = time.monotonic()
                threading.Thread(target=pod.detour.close, daemon=True).start()

    def _replace(self, owner: str, leases: tuple[Lease, ...]) -> list[InjectionState]:
        """Replaces one owner's leases, creating detours as needed, and returns the states of those that could
        not be applied. Renewals go first; new pods beyond the time budget are reported as queued.
        """
        # A detour on which the owner has no lease any more keeps an empty list, which removes its old leases.
        wanted: dict[_DetourKey, list[Lease]] = {}
        for detour_key, pod in self._pods.items():
            if any(key[0] == owner for key in pod.leases):
                wanted[detour_key] = []
        for lease in leases:
            wanted.setdefault(_DetourKey.of(lease), []).append(lease)
        failures: list[InjectionState] = []
        deadline = time.monotonic() + _SETUP_BUDGET_S
        pods_before = len(self._pods)
        # Renewals go first.
        for detour_key in sorted(wanted, key=lambda candidate: candidate not in self._pods):
            own_leases = wanted[detour_key]
            is_new = detour_key not in self._pods
            if is_new and len(self._pods) >= pods_before + _MIN_NEW_PODS and time.monotonic() > deadline:
                waiting = "it is queued: the node's packet shaper is still preparing other pods"
                failures += _make_failed_states(owner, own_leases, waiting)
                continue
            try:
                pod = self._ensure_detour(own_leases[0]) if own_leases else self._pods[detour_key]
                others = {key: lease for key, lease in pod.leases.items() if key[0] != owner}
                try:
                    self._update(pod, others | {(owner, lease.rule.id): lease for lease in own_leases})
                except OSError:
                    self._update(pod, others)
                    raise
            except (ChaosError, OSError) as error:
                failures += _make_failed_states(owner, own_leases, _describe_error(error))
        return failures

    def _ensure_detour(self, lease: Lease) -> _Pod:
        """Returns the pod of a lease, creating its detour if it is missing or broken.

        Raises ChaosError or OSError.
        """
        key = _DetourKey.of(lease)
        pod = self._pods.get(key)
        if pod is not None and pod.detour.is_intact:
            return pod
        if pod is not None:
            self._forwarder.detach(self._pods.pop(key).detour.index)
            pod.detour.close()
        with NetworkNamespace(f"/proc/{lease.pid}/ns/net") as namespace:
            if namespace.inode != lease.inode:
                raise NamespaceRefused("the pod's container has just ended")
            detour = Detour(namespace, outgoing=key.outgoing)
            new_pod = self._pods[key] = _Pod(detour, pod.leases if pod else {})
        return new_pod

    def _update(self, pod: _Pod, leases: dict[tuple[str, str], Lease]) -> None:
        """Makes `leases` the pod's only leases, heals the filters that have ended, and updates its filters
        and nftables sets. Raises OSError.
        """
        filters: dict[tuple[str, str], Filter] = {}
        for key, lease in leases.items():
            counters = self._get_counters(lease)
            existing = pod.filters.get(key)
            filters[key] = (
                existing if existing and existing.try_update(lease.rule) else Filter(lease.rule, counters)
            )
        if filters != pod.filters:
            for ended in set(pod.filters.values()) - set(filters.values()):
                ended.heal()
            destination = Destination(tuple(filters.values()), pod.detour.name, pod.detour.outgoing)
            self._forwarder.attach(pod.detour.index, destination)
        pod.leases = leases
        pod.filters = filters
        pod.changed_at = time.monotonic()
        timeouts_ms: dict[bytes, int] = {}
        ranges = AddressSet()
        ranges_ms = 0
        for key, lease in sorted(leases.items(), key=lambda item: item[1].until):  # The longest lease wins.
            sources = [*filters[key].peers, *([dns.PORT.to_bytes(2)] if filters[key].name_server else [])]
            left_ms = int((lease.until - pod.changed_at) * 1000)
            timeouts_ms |= dict.fromkeys(sources, left_ms)
            if filters[key].ranges:
                ranges = ranges | filters[key].ranges
                ranges_ms = left_ms
        pod.detour.divert(timeouts_ms, ranges, ranges_ms)

    def _get_counters(self, lease: Lease) -> dict[str, Counter]:
        """Returns the counter of each effect of the lease's fault by name, creating missing counters.

        Only the most recently used faults keep their counters.
        """
        rule = lease.rule
        counters = self._counters.pop(rule.id, None) or Counters(secrets.token_hex(4), {})
        self._counters[rule.id] = counters
        if len(self._counters) > _MAX_KEPT_COUNTERS:
            del self._counters[next(iter(self._counters))]
        return {effect.name: counters.effects.setdefault(effect.name, Counter()) for effect in rule.effects}

    def _count_dropped(self) -> None:
        """Charges the packets that a full ring lost to every active fault, as their owner is unknown."""
        if dropped := self._forwarder.take_dropped():
            filter_by_fault: dict[str, Filter] = {}
            for pod in self._pods.values():
                for packet_filter in pod.filters.values():
                    filter_by_fault[packet_filter.rule.id] = packet_filter
            for packet_filter in filter_by_fault.values():
                next(iter(packet_filter.counters.values())).overflow += dropped


def _make_failed_states(owner: str, leases: list[Lease], message: str) -> list[InjectionState]:
    """Returns a state for each lease that reports it as not applied, with the message."""
    return [InjectionState(lease.rule.id, owner, lease.rule.pod, False, message) for lease in leases]


def _describe_error(error: Exception) -> str:
    """Returns the error's text, adding the kernel requirements of a detour for an OSError."""
    if not isinstance(error, OSError):
        return str(error)
    return (
        f"cannot divert the pod's packets: {error.strerror}; the node needs Linux 5.12 or later with the "
        "modules veth, nf_tables and nft_fwd_netdev"
    )


def _serve(agent: socket.socket, shaper: Shaper) -> None:
    """Answers the agent's JSON requests and expires leases, until the agent closes the socket."""
    pending = b""
    while True:
        if select.select([agent], [], [], None if shaper.is_idle else _TICK_S)[0]:
            received = agent.recv(1 << 18)
            if not received:
                return
            *lines, pending = (pending + received).split(b"\n")
            for line in lines:
                reply = shaper.handle_request(msgspec.json.decode(line, type=Request))
                agent.sendall(msgspec.json.encode(reply) + b"\n")
        shaper.expire(time.monotonic())
        shaper.remove_unused()


def _forward(forwarder: Forwarder) -> None:
    """Runs the forwarder, and ends the process if it fails, because the shaper would then swallow packets."""
    try:
        forwarder.run()
    except Exception:
        traceback.print_exc()
        os._exit(1)


def main() -> None:
    """Runs the shaper in a network namespace of its own, until the agent closes its socket."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the agent, which then closes the socket.
    with suppress(PermissionError):
        os.nice(-10)
    gc.freeze()
    sys.setswitchinterval(0.0005)
    try:
        enter_new_network()
        forwarder = Forwarder()
    except OSError as error:
        sys.exit(f"the shaper cannot open a packet socket in a network of its own: {error.strerror}")
    shaper = Shaper(forwarder)
    forwarding = threading.Thread(target=_forward, args=(forwarder,), daemon=True)
    forwarding.start()
    with socket.socket(fileno=0) as agent, suppress(ConnectionError, TimeoutError):
        agent.settimeout(2)
        _serve(agent, shaper)
    shaper.expire(float("inf"))
    forwarder.stop()
    forwarding.join(1)
    os._exit(0)


if __name__ == "__main__":
    main()
