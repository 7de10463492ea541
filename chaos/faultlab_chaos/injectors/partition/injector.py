"""Injects network partitions by installing drop rules in the network namespaces of pods.

Each second an owner (an operator) sends all the partitions that it wants on this node. For each request:

1. Open the network namespace of every pod that a drop rule names.
2. Plan one nftables table for each injection and namespace, with the addresses whose packets it drops.
3. Also open the namespaces in which the owner still has tables, but wants none any more.
4. In all open namespaces at once, delete the owner's unplanned tables, and install or renew the planned ones.
5. Close the namespaces, because an open descriptor would keep the network of a dead pod alive.

`_ApplyOperation.run` follows these steps, and `tables.py` shows the rule. A drop rule that cannot be applied
is reported in its pod's state, and does not stop the other rules.

The kernel's tables are the only authoritative state, and the kernel ends a partition when its lease expires.
The injector only tracks which namespaces to check. Table names identify their owners, so a restarted agent
can adopt the tables of its predecessor.
"""

import logging
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, wait
from dataclasses import dataclass, field
from functools import partial
from typing import ClassVar, Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.agent.namespaces import NetworkNamespace, read_host_inodes
from faultlab_chaos.contract.wire import (
    DropRule,
    InjectionState,
    Leftover,
    PartitionInjection,
    PodRef,
    SearchFailure,
)
from faultlab_chaos.errors import ChaosError, ContainerNotFound, NamespaceRefused
from faultlab_chaos.injectors.addresses import explain_protection
from faultlab_chaos.injectors.contract import CapabilityCheck, search_networks
from faultlab_chaos.injectors.partition.capability_checks import make_checks
from faultlab_chaos.injectors.partition.tables import (
    InstalledPartition,
    Label,
    Partitions,
    filter_by_owner,
    make_table_name,
)
from faultlab_chaos.injectors.partition.workers import PodWorkers

_log = logging.getLogger(__name__)
MAX_DROP_RULES: Final = 512
MAX_SOURCES: Final = 1024
MAX_TABLES_PER_POD: Final = 64
_SWEEP_GRACE_S: Final = 1.0
"""How long `tidy` waits after the end of a lease before it deletes the table."""


@dataclass
class _TrackedNamespace:
    """A pod's network namespace in which this agent has tables, or is about to install some."""

    container: Container
    """A container through which the namespace can be opened again."""
    lease_ends_s: dict[str, float] = field(default_factory=dict)
    """When the lease of each table ends, by table name, on the monotonic clock."""


@dataclass
class _PlannedTable:
    """The table that one injection needs in one network namespace."""

    injection: PartitionInjection
    pod: PodRef
    sources: set[str] = field(default_factory=set)
    """The addresses whose packets the table drops."""


class PartitionInjector:
    """Makes pods on this node drop the packets that they receive from given addresses.

    A drop rule works in one direction, so a symmetric partition needs a rule for each side. Every injection
    has a lease: unless `apply` renews it, the kernel lets the packets through again, even if the agent has
    died. All methods block and must be called from one thread, as `Injector` describes.

    Example:
        pod = PodRef("demo", "raft-0", container_id="containerd://4f1c...")
        partition = PartitionInjection(
            id="demo/isolate-leader/UID",
            lease_ms=3000,
            drop_rules=(DropRule(pod, sources=("10.244.1.7", "10.244.2.9")),),
        )
        injector = PartitionInjector(finder)
        injector.tidy()  # Adopts the partitions of an earlier agent.
        [state] = injector.apply("operator", [partition])  # Repeat each second to renew the lease.
        assert state.applied, state.message
        injector.apply("operator", [])  # Heals the partition.
        injector.close()
    """

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = make_checks(
        lambda finder: PartitionInjector(finder)
    )

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._host_inodes = read_host_inodes()
        self._workers = PodWorkers()
        self._tracked: dict[int, _TrackedNamespace] = {}
        """The namespaces that contain this agent's tables, by inode."""
        self._has_adopted = False

    def check(self, injection: PartitionInjection) -> None:
        """Raises RequestRefused if the partition exceeds a limit, such as the number of pods or addresses."""
        check_count(f"drop rules of {injection.id}", len(injection.drop_rules), MAX_DROP_RULES)
        for rule in injection.drop_rules:
            check_pod(rule.pod)
            check_count(f"sources of {injection.id}", len(rule.addresses), MAX_SOURCES)

    def apply(self, owner: str, injections: Sequence[PartitionInjection]) -> list[InjectionState]:
        """Installs or renews `injections`, and heals all other partitions of `owner`.

        Returns the state of each injection on each of its pods. A failure is reported there, not raised.
        """
        operation = _ApplyOperation(owner, self._finder, self._workers, self._host_inodes, self._tracked)
        return operation.run(injections)

    def active(self) -> list[InjectionState]:
        """Reads the partitions whose lease has not expired from the kernel, in all tracked namespaces."""
        states: list[InjectionState] = []
        for inode, tracked in list(self._tracked.items()):
            cuts: list[InstalledPartition] = self._run_in_tracked(inode, Partitions.read) or []
            states += [_make_active_state(cut, tracked.container) for cut in cuts if cut.remaining_ms > 0]
        return states

    def leftovers(self) -> list[Leftover | SearchFailure]:
        """Searches all pods for tables that this agent does not track, and so would never remove."""

        def search(namespace: NetworkNamespace) -> Iterator[str]:
            tracked = self._tracked.get(namespace.inode)
            for cut in self._workers.run(namespace, Partitions.read):
                if tracked is None or cut.table not in tracked.lease_ends_s:
                    yield f"nftables table {cut.table} of a partition"

        return list(search_networks(self._finder, self._host_inodes, search))

    def tidy(self) -> None:
        """Deletes the empty tables that expired leases leave behind, and stops tracking them.

        The first call also adopts the tables of an earlier agent.
        """
        if not self._has_adopted:
            self._has_adopted = True
            self._adopt_all()
        now_s = time.monotonic()
        for inode, tracked in list(self._tracked.items()):
            expired_tables = {
                table for table, end_s in tracked.lease_ends_s.items() if end_s + _SWEEP_GRACE_S < now_s
            }
            if expired_tables:
                self._run_in_tracked(inode, partial(_delete_if_expired, tables=expired_tables))
                self._untrack_tables(inode, expired_tables)

    def undo(self) -> None:
        """Deletes the tables of all owners' partitions, and stops tracking them."""
        for inode, tracked in list(self._tracked.items()):
            tables = set(tracked.lease_ends_s)
            self._run_in_tracked(inode, partial(Partitions.heal, tables=tables))
            self._untrack_tables(inode, tables)

    def close(self) -> None:
        """Waits for the worker threads to end. Active partitions last until their leases expire."""
        self._workers.shutdown()

    def _adopt_all(self) -> None:
        """Adopts the tables that an earlier agent left in any running pod."""
        for namespace, container in self._iter_pod_namespaces():
            try:
                self._adopt_tables(namespace, container)
            except ChaosError as error:
                _log.warning("cuts in container %s could not be read: %s", container.container_id, error)

    def _adopt_tables(self, namespace: NetworkNamespace, container: Container) -> None:
        """Starts tracking the active tables of one namespace, and deletes its expired tables."""

        def read_and_sweep(partitions: Partitions) -> list[InstalledPartition]:
            cuts = partitions.read()
            _delete_if_expired(partitions, {cut.table for cut in cuts})
            return cuts

        for cut in self._workers.run(namespace, read_and_sweep):
            if cut.remaining_ms > 0:
                tracked = self._tracked.setdefault(namespace.inode, _TrackedNamespace(container))
                tracked.lease_ends_s[cut.table] = time.monotonic() + cut.remaining_ms / 1000

    def _iter_pod_namespaces(self) -> Iterator[tuple[NetworkNamespace, Container]]:
        """Yields the open network namespace of each running pod, with one of the pod's containers.

        Each namespace is closed before the next is opened. Pods in the node's own network are skipped.
        """
        skipped_inodes = set(self._host_inodes)
        for container in self._finder.iter_running():
            try:
                with self._finder.open(container) as namespace:
                    if namespace.inode not in skipped_inodes:
                        skipped_inodes.add(namespace.inode)  # The containers of a pod share a namespace.
                        yield namespace, container
            except ChaosError as error:
                _log.warning("container %s could not be inspected: %s", container.container_id, error)

    def _run_in_tracked[T](self, inode: int, work: Callable[[Partitions], T]) -> T | None:
        """Runs `work` on the tables of a tracked namespace, and returns its result.

        Returns None if `work` fails, which is logged, or if the namespace is gone, which ends its tracking.
        """
        namespace = _reopen_namespace(self._finder, inode, self._tracked[inode].container)
        if namespace is None:
            del self._tracked[inode]
            return None
        with namespace:
            try:
                return self._workers.run(namespace, work)
            except ChaosError as error:
                _log.warning("network namespace %d: %s", inode, error)
                return None

    def _untrack_tables(self, inode: int, tables: Iterable[str]) -> None:
        """Stops tracking the tables, and also their namespace if it has no other tables."""
        tracked = self._tracked.get(inode)
        if tracked is None:
            return
        for table in tables:
            tracked.lease_ends_s.pop(table, None)
        if not tracked.lease_ends_s:
            del self._tracked[inode]


class _ApplyOperation:
    """One call of `PartitionInjector.apply`: its open namespaces, its plan and its results.

    `tracked` is the injector's own record of namespaces by inode, which the operation keeps up to date.
    """

    def __init__(
        self,
        owner: str,
        finder: ContainerFinder,
        workers: PodWorkers,
        host_inodes: frozenset[int],
        tracked: dict[int, _TrackedNamespace],
    ) -> None:
        self._owner = owner
        self._finder = finder
        self._workers = workers
        self._host_inodes = host_inodes
        self._tracked = tracked
        self._open_namespaces: dict[int, NetworkNamespace] = {}
        """The namespaces to reconcile, by inode."""
        self._inode_by_pod: dict[PodRef, int] = {}
        self._open_errors: dict[PodRef, ChaosError] = {}
        """Why the namespace of each pod that is not in `_inode_by_pod` could not be opened."""
        self._plan: dict[int, dict[str, _PlannedTable]] = {}
        """The tables that the owner wants, by the namespace's inode and then by table name."""
        self._states: list[InjectionState] = []

    def run(self, injections: Sequence[PartitionInjection]) -> list[InjectionState]:
        """Makes the owner's tables match `injections`, and returns the state of each injection on each pod.

        The numbers are the steps in the module's docstring.
        """
        try:
            self._open_target_namespaces(injections)  # 1
            for injection in injections:
                self._plan_tables(injection)  # 2
            self._open_stale_namespaces()  # 3
            self._reconcile_all_namespaces()  # 4
        finally:
            for namespace in self._open_namespaces.values():
                namespace.close()  # 5
        return self._states

    def _open_target_namespaces(self, injections: Sequence[PartitionInjection]) -> None:
        """Opens the namespace of each pod that a drop rule names, or records why that is impossible."""
        pods: set[PodRef] = set()
        for injection in injections:
            pods.update(rule.pod for rule in injection.drop_rules)
        for pod, container in self._finder.find(pods).items():
            if isinstance(container, ContainerNotFound):
                self._open_errors[pod] = container
                continue
            try:
                self._inode_by_pod[pod] = self._open_namespace(container)
            except ChaosError as error:
                self._open_errors[pod] = error

    def _open_namespace(self, container: Container) -> int:
        """Opens and tracks the container's network namespace, and returns its inode.

        Raises ContainerNotFound if the container has ended, and NamespaceRefused if the namespace cannot be
        opened or is the node's own.
        """
        namespace = self._finder.open(container)
        inode = namespace.inode
        if inode in self._host_inodes:
            namespace.close()
            raise NamespaceRefused(
                f"container {container.container_id} is in the node's own network (hostNetwork): cutting it "
                "would cut the node; select pods with a network of their own"
            )
        if inode in self._open_namespaces:
            namespace.close()  # It is already open through another container of the pod.
        else:
            self._open_namespaces[inode] = namespace
        tracked = self._tracked.setdefault(inode, _TrackedNamespace(container))
        tracked.container = container  # The container that was recorded earlier may have been restarted.
        return inode

    def _plan_tables(self, injection: PartitionInjection) -> None:
        """Adds the injection's tables to the plan, and records the state of each rule that gets no table:
        failed if its pod cannot be entered, and applied if it has nothing to cut. One protected address fails
        all rules.
        """
        try:
            _check_sources(injection)
        except ChaosError as error:
            self._states += [
                self._make_failed_state(injection, rule.pod, error) for rule in injection.drop_rules
            ]
            return
        for rule in injection.drop_rules:
            if rule.pod in self._open_errors:
                self._states.append(self._make_failed_state(injection, rule.pod, self._open_errors[rule.pod]))
            elif not rule.addresses:
                self._states.append(
                    InjectionState(
                        injection.id, self._owner, rule.pod, applied=True, message="nothing to cut"
                    )
                )
            else:
                self._plan_drop_rule(injection, rule)

    def _plan_drop_rule(self, injection: PartitionInjection, rule: DropRule) -> None:
        """Adds the rule's addresses to the injection's table in the namespace of the rule's pod."""
        planned_tables = self._plan.setdefault(self._inode_by_pod[rule.pod], {})
        name = make_table_name(self._owner, injection.id)
        planned = planned_tables.setdefault(name, _PlannedTable(injection, rule.pod))
        planned.sources.update(rule.addresses)

    def _open_stale_namespaces(self) -> None:
        """Opens the namespaces that contain tables of the owner, although no drop rule names their pod.

        Stops tracking those whose pod is gone.
        """
        for inode, tracked in list(self._tracked.items()):
            if inode in self._open_namespaces or not filter_by_owner(self._owner, tracked.lease_ends_s):
                continue
            namespace = _reopen_namespace(self._finder, inode, tracked.container)
            if namespace is None:
                del self._tracked[inode]  # The pod is gone, and its tables with it.
            else:
                self._open_namespaces[inode] = namespace

    def _reconcile_all_namespaces(self) -> None:
        """Carries out the plan in all open namespaces in parallel, and records the resulting states.

        An error in a namespace fails all of its planned tables. Stops tracking namespaces that have no table
        left.
        """
        futures: dict[int, Future[list[InjectionState]]] = {}
        for inode, namespace in self._open_namespaces.items():
            futures[inode] = self._workers.start(namespace, partial(self._reconcile_namespace, inode))
        # Wait for all workers before any result can raise, because `run` then closes the namespaces.
        wait(futures.values())
        for inode, future in futures.items():
            tracked = self._tracked[inode]
            try:
                self._states += future.result()
            except ChaosError as error:
                _log.warning("network of container %s: %s", tracked.container.container_id, error)
                for planned in self._plan.get(inode, {}).values():
                    self._states.append(self._make_failed_state(planned.injection, planned.pod, error))
            if not tracked.lease_ends_s:
                del self._tracked[inode]

    def _reconcile_namespace(self, inode: int, partitions: Partitions) -> list[InjectionState]:
        """Makes the owner's tables in one namespace match the plan, and returns each planned table's state.

        Runs in a worker thread, and so changes only the record of this one namespace.
        """
        planned_tables = self._plan.get(inode, {})
        lease_ends_s = self._tracked[inode].lease_ends_s

        # Delete first, so that unplanned tables do not count against the pod's limit.
        installed = partitions.tables()
        unplanned = filter_by_owner(self._owner, installed) - set(planned_tables)
        if unplanned:
            partitions.heal(unplanned)
            installed -= unplanned
        for name in filter_by_owner(self._owner, lease_ends_s) - set(planned_tables):
            del lease_ends_s[name]

        states: list[InjectionState] = []
        for name, planned in planned_tables.items():
            injection = planned.injection
            try:
                self._install_table(partitions, name, planned, installed)
            except ChaosError as error:
                states.append(self._make_failed_state(injection, planned.pod, error))
                continue
            installed.add(name)  # A new table counts against the limit from now on.
            lease_ends_s[name] = time.monotonic() + injection.lease_ms / 1000
            states.append(
                InjectionState(
                    injection.id,
                    self._owner,
                    planned.pod,
                    applied=True,
                    lease_remaining_ms=injection.lease_ms,
                )
            )
        return states

    def _install_table(
        self,
        partitions: Partitions,
        name: str,
        planned: _PlannedTable,
        installed: set[str],
    ) -> None:
        """Installs one table, or renews its lease if it exists.

        `installed` names the partition tables in the namespace. Raises ChaosError
        if the pod has too many tables, and KernelRefused if the kernel rejects the table.
        """
        if name not in installed and len(installed) >= MAX_TABLES_PER_POD:
            raise ChaosError(
                f"{len(installed)} injections are active in this pod: at most {MAX_TABLES_PER_POD} at once"
            )
        label = Label(self._owner, planned.injection.id, planned.pod.namespace, planned.pod.name)
        partitions.cut(
            name, label, sorted(planned.sources), planned.injection.lease_ms, exists=name in installed
        )

    def _make_failed_state(
        self, injection: PartitionInjection, pod: PodRef, error: ChaosError
    ) -> InjectionState:
        """Returns a state that reports the injection as not applied to the pod, with the error's text."""
        return InjectionState(injection.id, self._owner, pod, applied=False, message=str(error))


def _check_sources(injection: PartitionInjection) -> None:
    """Raises ChaosError if any drop rule names an address that must stay reachable, such as the node's."""
    sources: set[str] = set()
    service_addresses: set[str] = set()
    for rule in injection.drop_rules:
        sources.update(rule.addresses)
        service_addresses.update(rule.services)
    for source in sorted(sources):
        if reason := explain_protection(source, is_service=source in service_addresses):
            raise ChaosError(reason)


def _reopen_namespace(finder: ContainerFinder, inode: int, container: Container) -> NetworkNamespace | None:
    """Opens the network namespace with this inode again. Returns None if it no longer exists.

    Tries `container` first, which is cheap, and then searches the whole node.
    """
    try:
        namespace = finder.open(container)
        if namespace.inode == inode:
            return namespace
        namespace.close()
    except ChaosError:
        pass  # The container was restarted or has ended; the pod may live on.
    return finder.open_inode(inode)


def _delete_if_expired(partitions: Partitions, tables: set[str]) -> None:
    """Deletes each of `tables` whose lease has expired in the kernel. A table that was just renewed stays."""
    partitions.heal(cut.table for cut in partitions.read() if cut.table in tables and cut.remaining_ms == 0)


def _make_active_state(cut: InstalledPartition, container: Container) -> InjectionState:
    """Reports a partition's nftables table as an applied injection, with its owner, pod and remaining lease.

    If the table has no label, its name serves as the id.
    """
    label = cut.label or Label(owner="", injection=cut.table, namespace="", pod="")
    pod = PodRef(label.namespace, label.pod, container.container_id)
    return InjectionState(
        label.injection, label.owner, pod, applied=True, lease_remaining_ms=cut.remaining_ms
    )
