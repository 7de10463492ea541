"""Checks network injections, finds their pods, and hands them to the shaper as leases."""

import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, product
from typing import ClassVar, Final

from msgspec.structs import replace

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.agent.namespaces import NetworkNamespace, read_host_inodes
from faultlab_chaos.contract.effects import ESTABLISHED_COUNTER, Dns, Effect, Reset
from faultlab_chaos.contract.wire import (
    Counter,
    Counters,
    InjectionState,
    Leftover,
    NetworkInjection,
    SearchFailure,
    ShapedPod,
)
from faultlab_chaos.errors import (
    ChaosError,
    ContainerNotFound,
    KernelRefused,
    NamespaceRefused,
    RequestRefused,
)
from faultlab_chaos.helper_process import HelperProcess
from faultlab_chaos.injectors.addresses import explain_protection
from faultlab_chaos.injectors.contract import CapabilityCheck, search_networks
from faultlab_chaos.injectors.network import external
from faultlab_chaos.injectors.network.capability_checks import make_checks
from faultlab_chaos.injectors.network.established import reset_established
from faultlab_chaos.shaping.detour import NAME_PREFIX
from faultlab_chaos.shaping.messages import Lease, Reply, Request, Rule
from faultlab_chaos.traffic import dns

MAX_PODS: Final = 512
MAX_ADDRESSES: Final = 1024
MAX_PORTS: Final = 16
MAX_PATTERNS: Final = 16
_MAX_KEPT_RESETS: Final = 256
_TIMEOUT_S: Final = 0.7
"""The timeout for the shaper's replies. It is short, because the other injectors' leases wait meanwhile."""


class NetworkInjector:
    """Delays, drops or changes the packets of pods, through the shaper process. Implements `Injector`."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = make_checks(
        lambda finder, timeout_s: NetworkInjector(finder, timeout_s)
    )

    def __init__(self, finder: ContainerFinder, timeout_s: float = _TIMEOUT_S) -> None:
        self._finder = finder
        self._timeout_s = timeout_s
        self._host_inodes = read_host_inodes()
        self._shaper: HelperProcess[Request, Reply] | None = None
        self._owners: set[str] = set()
        """The owners that may have leases with the shaper."""
        self._sweeps = 0
        self._resets: dict[str, dict[str, int]] = {}
        """The number of established connections that each of the latest injections reset, by pod uid."""

    def check(self, injection: NetworkInjection) -> None:
        """Raises RequestRefused for missing or repeated effects, invalid targets or an exceeded limit."""
        names = [effect.name for effect in injection.effects]
        if not names or len(set(names)) < len(names):
            raise RequestRefused(f"{injection.id} has the effects {names}: expected one or more, each once")
        check_count(f"pods of {injection.id}", len(injection.pods), MAX_PODS)
        check_count(f"ports of {injection.id}", len(injection.ports), MAX_PORTS)
        for effect in injection.effects:
            if isinstance(effect, Dns):
                check_count(f"names of {injection.id}", len(effect.patterns), MAX_PATTERNS)
        if injection.external is not None:
            external.check(injection.id, injection.external)
        for shaped in injection.pods:
            check_pod(shaped.pod)
            check_count(
                f"peers of {injection.id}", sum(len(peer) or 1 for peer in _get_peers(shaped)), MAX_ADDRESSES
            )

    def apply(self, owner: str, injections: Sequence[NetworkInjection]) -> list[InjectionState]:
        """Replaces the owner's leases in the shaper, which is started if needed, and returns their states.

        A failure is reported in the states.
        """
        if not injections and owner not in self._owners:
            return []
        leases, refused = self._make_leases(owner, injections)
        try:
            reply = self._call_shaper(Request(owner=owner, leases=tuple(leases)), start=bool(leases))
        except (ChaosError, OSError) as error:
            self._owners.add(owner)
            return refused + [
                InjectionState(lease.rule.id, owner, lease.rule.pod, False, str(error)) for lease in leases
            ]
        self._owners = self._owners | {owner} if leases else self._owners - {owner}
        by_target = {(lease.rule.id, lease.rule.pod): lease for lease in leases}
        return refused + [
            self._reset_once(state, by_target.get((state.id, state.pod))) for state in reply.states
        ]

    def active(self) -> list[InjectionState]:
        """Returns the states that the shaper reports; empty if there is no owner or the shaper fails."""
        with suppress(KernelRefused):
            return list(self._call_shaper(Request()).states) if self._owners else []
        return []

    def counters(self, injection_id: str) -> Counters | None:
        """Returns the injection's packet counters, or None if the shaper has none or cannot be asked."""
        with suppress(KernelRefused):
            counters = self._call_shaper(Request(counters_of=injection_id)).counters
            if counters is not None and injection_id in self._resets:
                count = sum(self._resets[injection_id].values())
                counters.effects[ESTABLISHED_COUNTER] = Counter(seen=count, hit=count)
            return counters
        return None

    def leftovers(self) -> list[Leftover | SearchFailure]:
        """Finds shaper interfaces that are not in use.

        A table never outlasts its interface, so none is searched for.
        """

        def search(namespace: NetworkNamespace) -> list[str]:
            names = {name for _, name in namespace.run(socket.if_nameindex) if name.startswith(NAME_PREFIX)}
            with suppress(KernelRefused):
                names -= set(self._call_shaper(Request()).interfaces if names else ())
            return [f"network interface {name}" for name in names]

        return list(search_networks(self._finder, self._host_inodes, search))

    def tidy(self) -> None:
        """Starts the shaper ahead of the first fault, but only once the agent itself is up."""
        self._sweeps += 1
        self._get_shaper(start=self._sweeps == 2)

    def undo(self) -> None:
        """Ends all network injections by closing the shaper process, and forgets their owners."""
        if self._shaper is not None:
            self._shaper.close()
        self._shaper = None
        self._owners.clear()

    def close(self) -> None:
        """Ends all injections too, because no other agent could take over the shaper."""
        self.undo()

    def _reset_once(self, state: InjectionState, lease: Lease | None) -> InjectionState:
        """Resets the pod's established connections if the lease asks for it and that has not happened yet.

        Returns the state, which is no longer applied if a connection survived.
        """
        if lease is None or not state.applied or state.pod.uid in self._resets.get(state.id, ()):
            return state
        if not any(isinstance(effect, Reset) and effect.idle for effect in lease.rule.effects):
            return state
        count = 0
        reset = partial(reset_established, list(chain.from_iterable(lease.rule.peers)), lease.rule.ports)
        try:
            # The container may just have crashed, because its connections were reset from the other end.
            with suppress(NamespaceRefused), NetworkNamespace(f"/proc/{lease.pid}/ns/net") as namespace:
                if namespace.inode == lease.inode:
                    count = namespace.run(reset)
        except KernelRefused as error:
            return replace(state, applied=False, message=str(error))
        self._resets.setdefault(state.id, {})[state.pod.uid] = count
        if len(self._resets) > _MAX_KEPT_RESETS:
            del self._resets[next(iter(self._resets))]
        return state

    def _get_shaper(self, *, start: bool) -> HelperProcess[Request, Reply] | None:
        """Returns the client of the running shaper process, which delays, drops or changes packets.

        If none runs, starts one if `start` is true, and otherwise returns None. The injections of a shaper
        that has died are forgotten.
        """
        if self._shaper is not None and not self._shaper.is_alive():
            self.undo()
        if self._shaper is None and start:
            self._shaper = HelperProcess(
                "the node's packet shaper", "faultlab_chaos.shaping.shaper", Reply, closing_s=2.0
            )
        return self._shaper

    def _call_shaper(self, request: Request, *, start: bool = False) -> Reply:
        """Sends a request to the shaper, and returns an empty reply if no shaper runs.

        Raises KernelRefused.
        """
        shaper = self._get_shaper(start=start)
        return Reply(0) if shaper is None else shaper.call(request, self._timeout_s)

    def _make_leases(
        self, owner: str, injections: Sequence[NetworkInjection]
    ) -> tuple[list[Lease], list[InjectionState]]:
        """Returns a lease for each shaper rule of the injections, and a failed state for each pod that gets
        none because it cannot be found or shaped, or has a protected peer.
        """
        targets: list[tuple[NetworkInjection, ShapedPod]] = []
        for injection in injections:
            targets += [(injection, shaped) for shaped in injection.pods]
        found = self._finder.find({shaped.pod for _, shaped in targets})
        locations = {pod: self._locate(container) for pod, container in found.items()}
        protected = _find_protected([shaped for _, shaped in targets])
        has_external = any(injection.external for injection in injections)
        own_addresses = external.list_node_addresses() if has_external else ()

        leases: list[Lease] = []
        refused: list[InjectionState] = []
        now = time.monotonic()
        for injection, shaped in targets:
            refusals: list[str] = []
            if protected:
                refusals = [
                    protected[address] for address in _list_peer_addresses(shaped) if address in protected
                ]
            location_or_error = refusals[0] if refusals else locations[shaped.pod]
            if isinstance(location_or_error, tuple):
                pid, inode = location_or_error
                until = now + injection.lease_ms / 1000
                rules = _make_rules(injection, shaped, pid, own_addresses)
                leases += [Lease(rule, pid, inode, until) for rule in rules]
            else:
                refused.append(InjectionState(injection.id, owner, shaped.pod, False, str(location_or_error)))
        return leases, refused

    def _locate(self, container: Container | ContainerNotFound) -> tuple[int, int] | ChaosError:
        """Returns the pid of a process in the pod and the inode of its network, or why the pod cannot be
        shaped.
        """
        if isinstance(container, ContainerNotFound):
            return container
        try:
            with self._finder.open(container) as namespace:
                if namespace.inode not in self._host_inodes:
                    return container.pid, namespace.inode
        except ChaosError as error:
            return error
        return NamespaceRefused(
            f"container {container.container_id} is in the node's own network (hostNetwork), so the fault "
            "would hit the node: select pods with a network of their own"
        )


def _find_protected(pods: Sequence[ShapedPod]) -> dict[str, str]:
    """Returns the pods' peer addresses that no fault may touch, each with the reason."""
    addresses: set[str] = set()
    service_addresses: set[str] = set()
    for shaped in pods:
        addresses.update(_list_peer_addresses(shaped))
        service_addresses.update(*shaped.services)
    return {
        address: reason
        for address in addresses
        if (reason := explain_protection(address, is_service=address in service_addresses))
    }


def _make_rules(
    injection: NetworkInjection, shaped: ShapedPod, pid: int, own_addresses: Sequence[str]
) -> list[Rule]:
    """Returns the shaper's rules for one pod: one for its peers, or one per direction for external hosts."""
    effects = tuple(_add_search_domains(effect, pid) for effect in injection.effects)
    rule = Rule(injection.id, shaped.pod, _get_peers(shaped), injection.ports, effects, injection.seed)
    hosts = injection.external
    if hosts is None:
        return [rule]
    rule = replace(rule, peers=(), ranges=external.compute_ranges(hosts, own_addresses, pid))
    return [replace(rule, outgoing=direction == "out") for direction in sorted(set(hosts.directions))]


def _get_peers(shaped: ShapedPod) -> tuple[tuple[str, ...], ...]:
    """Returns the addresses of the pod's peers and Services, as one tuple for each."""
    return (*shaped.peers, *shaped.services)


def _list_peer_addresses(shaped: ShapedPod) -> list[str]:
    """Returns the addresses of all the pod's peers and Services in one flat list."""
    return list(chain.from_iterable(_get_peers(shaped)))


def _add_search_domains(effect: Effect, pid: int) -> Effect:
    """Extends the patterns of a DNS effect with the pod's search domains. Returns other effects unchanged.

    A query for a short name such as `db` is sent with one of those domains appended.
    """
    if not isinstance(effect, Dns):
        return effect
    suffixes = ["", *(f".{domain}" for domain in dns.read_resolver(pid).search)]
    names = [pattern.rstrip(".").lower() for pattern in effect.patterns]
    return replace(effect, patterns=tuple(name + suffix for name, suffix in product(names, suffixes)))
