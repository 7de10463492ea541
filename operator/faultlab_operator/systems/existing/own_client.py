"""A store that only the user's own client can talk to: `speaks: client`.

The operator sends it nothing. Its pods show whether the members run, and a load on it reports who leads.
"""

from collections import Counter
from collections.abc import Mapping

from msgspec.structs import replace

from faultlab.contract.labels import SCENARIO
from faultlab.contract.load import LoadStatus
from faultlab.contract.member import MemberStatus
from faultlab_kube.objects import get_labels, get_phase
from faultlab_operator.core import Key
from faultlab_operator.services import Services
from faultlab_operator.systems.existing.resource import ExistingSystemSpec
from faultlab_operator.systems.existing.service import PodReader


def infer_leader(member: str, views: Mapping[str, str | None]) -> str | None:
    """Returns whom a member takes for the leader, given each member's view.

    The member's own view comes first, so that a split brain shows. A member without a view is the leader if
    most others say so; otherwise the result is None.
    """
    if own_view := views.get(member):
        return own_view
    votes = Counter(leader for leader in views.values() if leader)
    return member if 2 * votes[member] > votes.total() else None


class ClientReader(PodReader):
    """Reads each member's status from its pod, and adds the leader that the user's client reports."""

    def __init__(self, spec: ExistingSystemSpec, system: Key, services: Services) -> None:
        super().__init__(spec)
        self._leader = spec.leader
        self._system = system
        self._services = services
        self._last_ready_start: dict[str, str] = {}
        """The start time of each member's last container that was ready."""

    async def fetch_status(self, name: str, _address: str) -> MemberStatus:
        """Returns the pod's status with a leader and a role, inferred from the load's reports if no leader is
        known. The member is not ready while a running load reports no leader.
        """
        status = await super().fetch_status(name, _address)
        leader = self._leader
        ready = status.ready
        started_at = self.pods[name].started_at
        if ready:
            self._last_ready_start[name] = started_at
        # The load remembers a view for some seconds, so it may be one from before the restart.
        is_restarting = self._last_ready_start.get(name, started_at) != started_at
        if leader is None and not is_restarting and (load := self._find_reporting_load()) is not None:
            # The load runs its author's code, so only the names of members are taken from it.
            views = {
                member: leader_name
                for member, leader_name in (load.leaders or {}).items()
                if leader_name in self.pods
            }
            leader = infer_leader(name, views)
            # During an election a fault must wait for the leader, and not conclude that there never is one.
            ready = ready and (bool(views) or load.phase != "running")
        role = None
        if leader is not None:
            role = "leader" if leader == name else "follower"
        return replace(status, leader=leader, role=role, ready=ready)

    def _find_reporting_load(self) -> LoadStatus | None:
        """Returns the status of a load on this system whose client has a `leader` method, or None.

        A load that has ended counts only until its Scenario is Done.
        """
        cache = self._services.cache
        (kind, namespace, name) = self._system
        for load in cache.list("LoadTest", namespace):
            system = (load.get("spec") or {}).get("system") or {}
            status = self._services.loads.get_status(namespace, load["metadata"]["name"])
            if (
                (system.get("kind"), system.get("name")) != (kind, name)
                or not status
                or status.leaders is None
            ):
                continue
            if status.phase not in ("finished", "failed"):
                return status
            # A finished load's last report counts until its run is judged, so that the judge does not see the
            # leader vanish.
            run = cache.get("Scenario", namespace, get_labels(load).get(SCENARIO, ""))
            if run is not None and get_phase(run) != "Done":
                return status
        return None
