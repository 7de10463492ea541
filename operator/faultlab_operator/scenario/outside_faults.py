"""Watches a run's members during the windows that its timeline reserves for faults from outside.

The effect of such a fault is that members, which served when the window opened, stop serving. Polling
brackets its onset: it began after they were last heard from (`began_at`), and before they were first missed
(`injected_at`). The judge moves it back to the clients' first failure, if that came sooner. The effect ends
when as many members serve as before, which may be long after the window has closed.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from faultlab.contract.run import OUTSIDE_FAULT, FaultRecord
from faultlab.text import join_names
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import format_time
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.core.nodes import locate_pod
from faultlab_operator.metering.traces import Traces
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import replace_file
from faultlab_operator.scenario.environment import ObservedFault
from faultlab_operator.scenario.manifests import list_member_pods
from faultlab_operator.scenario.serving import is_member_ready

if TYPE_CHECKING:
    # The judge describes windows too, and must start without the network libraries.
    from faultlab_operator.services import Services

WINDOWS_FILE: Final = "outside-faults.json"
MIN_ABSENCE: Final = timedelta(seconds=3)
"""A shorter absence of a member whose processes live on is a hiccup, such as an election or a missed poll."""


class Sighting(NamedTuple):
    """What the lab sees of a member at one time. The defaults describe one without a pod."""

    serves: bool = False
    containers: tuple[str, ...] = ()
    """The ids of its running containers. Empty if its pod is being deleted."""
    heard_at: datetime | None = None
    """When it was last known to be alive, if anything polls it."""
    lost_node: str = ""
    """The member's node, if the node is NotReady."""


class _Absence(NamedTuple):
    """The two times between which a member stopped serving."""

    heard_at: datetime
    missed_at: datetime


class Window(msgspec.Struct):
    """One window, and the effect that has been seen so far. Pure."""

    spec: dict[str, Any]
    opened_at: datetime
    closes_at: datetime
    checked_at: datetime
    containers: dict[str, tuple[str, ...]]
    """The containers of each member that served when the window opened."""
    absent: dict[str, _Absence] = {}
    """The members that do not serve as they did, perhaps only for a moment."""
    hit: dict[str, datetime] = {}
    """The members whose absence was no hiccup, and when each was last heard from."""
    nodes: set[str] = set()
    onset: _Absence | None = None
    observed_at: datetime | None = None
    back_at: datetime | None = None

    @property
    def is_open(self) -> bool:
        return self.checked_at < self.closes_at

    @property
    def is_over(self) -> bool:
        """Whether the window has closed, and no member is still missing."""
        return not self.is_open and (self.back_at is not None if self.hit else not self.absent)

    def update(self, sightings: Mapping[str, Sighting], now: datetime) -> None:
        """Notes which members have stopped serving since the last call, and whether all are back."""
        for name, containers in self.containers.items():
            sighting = sightings.get(name, Sighting())
            has_ended = sighting.containers != containers
            if sighting.serves and not has_ended:
                self.absent.pop(name, None)
            elif self.is_open or name in self.absent:
                heard_at = max(min(sighting.heard_at or now, self.checked_at), self.opened_at)
                absence = self.absent.setdefault(name, _Absence(heard_at, now))
                if has_ended or sighting.lost_node or now - absence.missed_at >= MIN_ABSENCE:
                    self.hit.setdefault(name, absence.heard_at)
                if sighting.lost_node:
                    self.nodes.add(sighting.lost_node)
        if self.hit:
            self.onset = self.onset or min(self.absent.values())
            self.observed_at = self.observed_at or now
            # Members are counted, because a Deployment's pods come back under other names.
            is_whole = sum(sighting.serves for sighting in sightings.values()) >= len(self.containers)
            self.back_at = (self.back_at or now) if is_whole else None
        self.checked_at = now

    def to_fault(self, name: str) -> ObservedFault:
        """Returns the effect as a fault. It was never injected if no member was hit."""
        members = tuple(sorted(self.hit))
        healed_at = format_time(self.back_at) if self.back_at and self.is_over else None
        record = FaultRecord(
            name=name,
            kind=OUTSIDE_FAULT,
            action="outside",
            spec=self.spec,
            opened_at=format_time(self.opened_at),
            closed_at=None if self.is_open else format_time(self.closes_at),
            began_at=format_time(self.onset.heard_at) if self.onset else None,
            injected_at=format_time(self.onset.missed_at) if self.onset else None,
            observed_at=format_time(self.observed_at) if self.observed_at else None,
            healed_at=healed_at,
            heal_verified_at=healed_at,
            does=f"stops {join_names(members, limit=MAX_NAMED)}" if members else "",
            onsets={member: format_time(heard_at) for member, heard_at in self.hit.items()},
            pods=members,
            nodes=tuple(sorted(self.nodes)),
        )
        kills: set[str] = set()
        for member in members:
            kills.update(self.containers[member])
        return ObservedFault(
            record, over=self.is_over, closed=self.is_over, kills=frozenset(kills), hit=members
        )


class OutsideFaults:
    """The windows of one run. They are kept at `path`, so that a restarted operator opens none again.

    `systems` are the run's systems as they were last seen, and `traces` the agents' readings of their pods.
    """

    def __init__(self, services: Services, systems: Mapping[Key, Object], traces: Traces, path: Path) -> None:
        self._services = services
        self._systems = systems
        self._traces = traces
        self._path = path
        self._windows: dict[str, Window] = {}
        with suppress(OSError, msgspec.DecodeError):
            self._windows = msgspec.json.decode(path.read_bytes(), type=dict[str, Window])

    def open(self, name: str, spec: dict[str, Any]) -> None:
        """Opens the window of the fault with this name and spec, unless that has happened."""
        now = self._services.clock.now()
        closes_at = now + timedelta(seconds=Duration(spec["duration"]).seconds)
        serving = {
            member: sighting.containers for member, sighting in self._iter_sightings() if sighting.serves
        }
        self._windows.setdefault(name, Window(spec, now, closes_at, now, serving))

    def close(self, name: str) -> None:
        """Closes the named window before its time, if there is one."""
        if window := self._windows.get(name):
            window.closes_at = min(window.closes_at, window.checked_at)

    def observe(self) -> dict[str, ObservedFault]:
        """Looks at the members, and returns the state of each window that has opened, by its fault's name."""
        for window in self._windows.values():
            if not window.is_over:
                window.update(dict(self._iter_sightings()), self._services.clock.now())
                with suppress(OSError):  # The recorder reports a full disk.
                    replace_file(self._path, msgspec.json.encode(self._windows))
        return {name: window.to_fault(name) for name, window in self._windows.items()}

    def _iter_sightings(self) -> Iterator[tuple[str, Sighting]]:
        """Yields the name and the state of each member that has a pod."""
        cache = self._services.cache
        for key, manifest in self._systems.items():
            views = self._services.members.get_views(key)
            for pod in list_member_pods(cache, key, manifest):
                name = pod["metadata"]["name"]
                heard_at = self._services.members.get_last_answer(key, name)
                location = locate_pod(cache, pod)
                lost_node = location.node if location and not location.node_ready else ""
                if lost_node and (trace := self._traces.by_uid.get(pod["metadata"]["uid"])):
                    # Kubernetes takes most of a minute to miss a node. Its agent fell silent at once.
                    heard_at = datetime.fromtimestamp(trace.until_s, UTC)
                containers = _list_running_containers(pod)
                answers = name not in views or is_member_ready(views[name])
                serves = bool(containers) and is_pod_ready(pod) and answers and not lost_node
                yield name, Sighting(serves, containers, heard_at, lost_node)


def _list_running_containers(pod: Object) -> tuple[str, ...]:
    """Returns the ids of the pod's running containers; none if the pod is being deleted."""
    if pod["metadata"].get("deletionTimestamp"):
        return ()
    statuses = list_container_statuses(pod)
    return tuple(
        status.get("containerID", "") for status in statuses if "running" in (status.get("state") or {})
    )


def describe_window(faults: Iterable[FaultRecord]) -> tuple[bool, str]:
    """Returns whether a window is open, and what the user should do now."""
    windows = [fault for fault in faults if fault.opened_at]
    if not windows:
        return False, "the window for the outside fault has not opened yet"
    latest = max(windows, key=lambda fault: fault.opened_at or "")
    if latest.closed_at:
        return False, "the window has closed: undo the outside fault, if it is still in place"
    instruction = latest.spec.get("instruction") or "inject the outside fault"
    return True, f"act now, the window is open for {latest.spec['duration']}: {' '.join(instruction.split())}"
