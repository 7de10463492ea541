"""Cuts off the agent's own node. To power it off, also pauses its kubelet and kills its pods' containers.

Nothing has to undo it. The cut ends in the kernel with its lease, and the pause with its lease or with the
agent. The kubelet then starts the containers again.
"""

import os
import signal
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar, Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count
from faultlab_chaos.contract.wire import WHOLE_NODE, InjectionState, Leftover, NodeInjection
from faultlab_chaos.errors import ChaosError, KernelRefused, RequestRefused
from faultlab_chaos.injectors.addresses import explain_protection
from faultlab_chaos.injectors.contract import CapabilityCheck
from faultlab_chaos.injectors.node.cut import LEASE_KEY, open_cuts
from faultlab_chaos.injectors.partition.tables import (
    InstalledPartition,
    Label,
    filter_by_owner,
    make_table_name,
)
from faultlab_chaos.tracing.attachments import Attacher, Attachment, describe_stray_tracer
from faultlab_chaos.tracing.processes import list_processes, read_network_inode, read_start_ticks, read_status

ENABLING_VARIABLE: Final = "FAULTLAB_NODE_FAULTS"
"""Only the chart sets this to `true`. No other agent may cut off the machine that it runs on."""
MAX_PODS: Final = 1024


@dataclass
class _Outage:
    """An injection whose cut this agent has installed."""

    label: Label
    injection: NodeInjection
    pause: Attachment | None = None
    series: int = 0
    """The wall time in ms at which `pause` began, which differs also between two agents."""

    def release(self) -> None:
        """Lets the kubelet run again, if it is paused."""
        if self.pause is not None:
            self.pause.end()


class NodeInjector:
    """Isolates or powers off the node. Implements `Injector`."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {}
    """A node fault needs only what partitions and pauses need: `nftables` and `ptrace`."""

    def __init__(self, finder: ContainerFinder, timeout_s: float | None = None) -> None:
        """`timeout_s` replaces the short timeout that keeps other faults' leases from running out."""
        self._finder = finder
        self._is_enabled = os.environ.get(ENABLING_VARIABLE) == "true"
        self._attacher = Attacher(timeout_s)
        self._outages: dict[str, _Outage] = {}
        """The outages by the name of their table."""

    def check(self, injection: NodeInjection) -> None:
        """Raises RequestRefused unless node faults are enabled, and the pods and addresses are valid."""
        if not self._is_enabled:
            raise RequestRefused("this agent injects no node faults: set the chart's nodeFaults.enabled")
        check_count(f"pods of {injection.id}", len(injection.killed_pods), MAX_PODS)
        check_count(f"addresses of {injection.id}", len(injection.pod_addresses), MAX_PODS)
        for address in injection.pod_addresses:
            # The node's own address is harmless here: it is that of a pod in the node's network.
            if reason := explain_protection(address, is_service=True):
                raise RequestRefused(reason)

    def apply(self, owner: str, injections: Sequence[NodeInjection]) -> list[InjectionState]:
        """Starts or renews the injections, and ends the owner's others. Returns one state for each."""
        wanted = {make_table_name(owner, injection.id): injection for injection in injections}
        self._end(filter_by_owner(owner, self._read_cuts()) - wanted.keys())
        states: list[InjectionState] = []
        for table, injection in wanted.items():
            label = Label(owner, injection.id, "", "")
            try:
                self._inject(table, label, injection)
                problem = self._find_problem(table)
            except ChaosError as error:
                problem = str(error)
            states.append(self._make_state(table, label, problem, injection.lease_ms))
        return states

    def active(self) -> list[InjectionState]:
        """Returns a state for each cut that has time left, as the kernel reports it."""
        states: list[InjectionState] = []
        for table, cut in self._read_cuts().items():
            # The kernel has no room for the label of a fault with a very long name.
            label = self._outages[table].label if table in self._outages else cut.label
            if label and cut.remaining_ms:
                states.append(self._make_state(table, label, self._find_problem(table), cut.remaining_ms))
        return states

    def leftovers(self) -> list[Leftover]:
        """Finds the cuts that this agent does not renew, and a stray tracer of the kubelet."""
        found = [
            f"nftables table {table} of a node fault"
            for table in self._read_cuts().keys() - self._outages.keys()
        ]
        if self._is_enabled and (kubelet := _find_kubelet()):
            found.append(describe_stray_tracer(kubelet))
        return [Leftover("", description) for description in found if description]

    def tidy(self) -> None:
        """Removes what is left of expired cuts, also an earlier agent's, and starts a spare tracer."""
        cuts = self._read_cuts()
        leased = {table for table, cut in cuts.items() if cut.remaining_ms}
        self._end({*cuts, *self._outages} - leased)
        if self._is_enabled:
            self._attacher.prestart()

    def undo(self) -> None:
        """Ends the injections of all owners."""
        self._end({*self._read_cuts(), *self._outages})

    def close(self) -> None:
        """Lets the kubelet run, because no other agent could renew its pause. A cut ends with its lease."""
        for outage in self._outages.values():
            outage.release()
        self._attacher.close()

    def _inject(self, table: str, label: Label, injection: NodeInjection) -> None:
        """Pauses the kubelet, cuts the node off and kills the containers, or renews all that.

        In this order no container is restarted, and no peer sees a connection close. If the kubelet cannot be
        paused, nothing begins, but an existing cut is renewed. Raises ChaosError.
        """
        outage = self._outages.get(table) or _Outage(label, injection)
        outage.injection = injection
        try:
            if injection.power_off:
                self._pause_kubelet(outage)
            self._outages[table] = outage
        finally:
            if table in self._outages:
                with open_cuts() as cuts:
                    addresses = sorted({LEASE_KEY, *injection.pod_addresses})
                    cuts.cut(table, label, addresses, injection.lease_ms, exists=True)
        if injection.power_off:
            # At every renewal: the runtime may finish a start that the kubelet asked for before its pause.
            for pid in self._finder.list_pod_processes(injection.killed_pods):
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

    def _pause_kubelet(self, outage: _Outage) -> None:
        """Renews the pause, or begins one if it has ended, as when systemd has replaced the kubelet."""
        if outage.pause is None or outage.pause.ended:
            outage.release()
            kubelet = _find_kubelet()
            if kubelet is None:
                raise ChaosError("no process named kubelet runs on this node, so it cannot be paused")
            outage.pause = self._attacher.attach(kubelet, outage.injection.lease_ms)
            outage.series = time.time_ns() // 1_000_000
        outage.pause.renew(outage.injection.lease_ms)

    def _find_problem(self, table: str) -> str:
        """Returns what an injection whose cut is installed still lacks, or an empty string."""
        outage = self._outages.get(table)
        if outage is None:
            return "the node's agent has restarted, and the fault has not been renewed since"
        if not outage.injection.power_off:
            return ""
        if outage.pause is None or outage.pause.ended:
            return "the kubelet is not paused"
        alive = self._finder.list_pod_processes(outage.injection.killed_pods)
        return f"process {alive[0]} of a killed pod is still alive" if alive else ""

    def _make_state(self, table: str, label: Label, problem: str, lease_ms: int) -> InjectionState:
        """Builds an injection's state, which counts as applied if `problem` is empty."""
        series = self._outages[table].series if table in self._outages else 0
        return InjectionState(
            label.injection, label.owner, WHOLE_NODE, not problem, problem, lease_ms, series=series
        )

    def _read_cuts(self) -> dict[str, InstalledPartition]:
        """Returns the node's cuts by table, including expired ones. A kernel without nftables has none."""
        if self._is_enabled:
            with suppress(KernelRefused), open_cuts() as cuts:
                return {cut.table: cut for cut in cuts.read()}
        return {}

    def _end(self, tables: Collection[str]) -> None:
        """Deletes these cuts, and only then lets the kubelet run, so that it finds the API server at once."""
        if tables:
            with suppress(KernelRefused), open_cuts() as cuts:  # Else they end with their leases.
                cuts.heal(tables)
        for table in self._outages.keys() & tables:
            self._outages.pop(table).release()


def _find_kubelet() -> Container | None:
    """Returns the oldest process named kubelet in the node's network, or None.

    A kubelet in another network belongs to another node, such as one of a kind cluster on this machine.
    """
    network = read_network_inode("thread-self")
    found: list[Container] = []
    for pid in list_processes():
        with suppress(OSError):
            if read_status(pid).get("Name") == "kubelet" and read_network_inode(pid) == network:
                found.append(Container("kubelet", pid, read_start_ticks(pid)))
    return min(found, key=lambda kubelet: kubelet.start_ticks, default=None)
