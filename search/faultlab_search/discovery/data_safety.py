"""The one rule that protects users' data. Pure.

Nothing shows from outside whether a workload's data would survive a restart. So the lab restarts only what it
has created, and what the user has given up. The same holds for a failover, which can discard the writes of
other clients. A moved clock needs more, since its program may delete data in any other workload.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab.text import join_names
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND
from faultlab_search.discovery.harms import (
    list_disturbed,
    list_restarted,
    may_fail_over,
    may_restart_in_outage,
)
from faultlab_search.discovery.workloads import Workload, select_by_labels

Object = Mapping[str, Any]


@dataclass(frozen=True, kw_only=True)
class DataRule:
    """Decides what may be done to the workloads of one system.

    Each refusal is a clause that follows "because", and ends with the option that would lift it.
    """

    members: Sequence[Workload]
    others: Sequence[Workload] = ()
    """The namespace's other workloads."""
    system: Object | None = None
    """The kind and the name of the system that the members make up."""
    created: Collection[Workload] = ()
    creates_system: bool = False
    """Whether the lab creates all of the system's pods, including those that `members` does not list."""
    reaches_outside: bool = False
    """Whether the `created` workloads are known to have access to data that is not their own."""
    protected: Collection[str] = ()
    disposable: Collection[str] = ()
    allows_data_loss: bool = False

    def may_restart(self, workload: Workload) -> bool:
        """Returns whether the workload may be killed, restarted or replaced."""
        is_given_up = self.allows_data_loss or workload.name in self.disposable or workload in self.created
        return is_given_up and workload.name not in self.protected

    def explain_refusal(self, workloads: Iterable[Workload], harm: str = "restart") -> str:
        """Returns why not all of the workloads may be restarted; empty if they may."""
        names = list(dict.fromkeys(workload.name for workload in workloads if not self.may_restart(workload)))
        if protected := [name for name in names if name in self.protected]:
            return f"it can {harm} {join_names(protected)}, which --protect names"
        options = " ".join(f"--disposable {name}" for name in names)
        return f"it can {harm} {join_names(names)}, which may lose data: add {options}" if names else ""

    def find_refusal(self, timeline: Sequence[Object], dependents: Sequence[Workload] = ()) -> str:
        """Returns why the faults may not run; empty if they may.

        `dependents` are the workloads that lose a dependency under the faults, directly or not.
        """
        restarted = list(filter(may_restart_in_outage, dependents))
        disturbed: list[Workload] = []
        for fault in (entry["fault"] for entry in timeline):
            scope = self._find_scope(fault["spec"].get("selector") or {})
            if risk := self._describe_unbounded_risk(fault, scope):
                if self.protected:
                    return f"{risk}, and --protect forbids that"
                if not self.allows_data_loss:
                    return f"{risk}: add --allow-data-loss"
            restarted += list_restarted(fault, timeline, scope or ())
            disturbed += list_disturbed(fault, timeline, scope or ())
        if any(workload.may_be_store for workload in disturbed):
            disturbed += dependents  # One store may elect its primary through another, as Patroni does.
        everyone = [*self.members, *self.others]
        failing = [store for store in disturbed if store not in restarted and may_fail_over(store, everyone)]
        harm = "force a failover or restart of" if failing else "restart"
        return self.explain_refusal([*restarted, *failing], harm)

    def _describe_unbounded_risk(self, fault: Object, scope: Sequence[Workload] | None) -> str:
        """Returns how the fault can destroy data that no `--disposable` could name; empty if it cannot."""
        if scope is None:
            return "it can restart pods that are not known"
        owns_all = all(workload in self.created for workload in (*self.members, *scope))
        if fault["kind"] == "ClockFault" and (self.protected or self.reaches_outside or not owns_all):
            return "a moved clock can make data expire in any workload"
        return ""

    def _find_scope(self, selector: Object) -> Sequence[Workload] | None:
        """Returns the workloads that a fault with this `selector` can hit, or None if they are not known."""
        if selector.get("namespaces"):
            return None
        everyone = [*self.members, *self.others]
        system = selector.get("system")
        if not selector or system == self.system:
            scope = self.members
        elif system and system["kind"] != EXTERNAL_SYSTEM_KIND:
            scope = select_by_labels({SYSTEM_KIND: system["kind"], SYSTEM_NAME: system["name"]}, everyone)
        elif system or selector.get("wholeSystem"):
            scope = everyone
        else:
            scope = select_by_labels(selector["labelSelectors"], everyone)
        return scope if scope or self.creates_system else None
