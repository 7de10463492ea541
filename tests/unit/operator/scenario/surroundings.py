"""A Scenario's reconciler among controllers of a few lines, which fake the cluster around it."""

import asyncio
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.labels import CHAOS
from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.run import MemberView, RunEvent
from faultlab.history.collection import build_excerpt
from faultlab.history.events import Event, write_events
from faultlab.history.merge import encode_batch
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache, Key, Settings, SystemClock
from faultlab_operator.errors import MemberUnreachable, Refused, StorageError
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.judge_process import JudgeProcess
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.services import Services

from tests.support.fake_kube import CachedKube
from tests.support.polling import SLOWDOWN

NAMESPACE = "lab"
_WRITE = [
    Event(1, "invoke", "write", "k", 1, 100, member="demo-0"),
    Event(1, "ok", "write", "k", 1, 200, member="demo-0", term=1),
]
CLOCK = SystemClock()
"""The fakes use the operator's clock too, which the fixture `short_waits` moves ahead."""


def _monotonic_ns() -> int:
    return round(CLOCK.monotonic() * 1e9)


class FakeKube(CachedKube):
    def __init__(self, cache: Cache) -> None:
        super().__init__(cache)
        self.events: list[str] = []

    async def get_version(self) -> str:
        return "v1.34.4"

    async def validate(self, obj: Mapping[str, Any]) -> None:
        """Accepts only clusters of three or five members."""
        if obj["kind"] == "RaftCluster" and obj["spec"].get("replicas", 5) not in (3, 5):
            raise Refused(422, "Invalid", "POST /somewhere: 422 Invalid: write replicas: 3")

    async def list(self, kind: str, namespace: str, labels: Any = None) -> list[Any]:
        return self.cache.list(kind, namespace, labels)

    async def create(self, obj: Mapping[str, Any]) -> None:
        self.put(dict(obj))

    async def create_event(self, _involved: Any, _kind: str, reason: str, _message: str) -> None:
        self.events.append(reason)


class FakeHub:
    """Fakes both the members and the load. The load runs from its creation until it is asked to finish."""

    def __init__(self) -> None:
        self.phase: Any = None
        self.started = 0
        self.subscribers: list[Any] = []
        self.lost = 0
        self.followed: dict[str, str] = {}
        self.views: dict[str, MemberView] = {}
        self.last_answers: dict[str, datetime] = {}
        self.events = [elected(1)]
        self._recording_since_ns = time.monotonic_ns()

    def subscribe(self, _system: Key, callback: Any) -> Any:
        self.subscribers.append(callback)
        for event in self.events:
            callback(event)
        return lambda: self.subscribers.remove(callback)

    @contextmanager
    def poll_fast(self, *_whom: Any) -> Iterator[None]:
        yield

    def count_lost_events(self, _system: Key) -> int:
        return self.lost

    def get_views(self, _system: Key) -> dict[str, MemberView]:
        return self.views

    def get_last_answer(self, _system: Key, member: str) -> datetime | None:
        return self.last_answers.get(member)

    def get_status(self, _namespace: str, name: str) -> LoadStatus | None:
        if self.phase is None:
            return None
        now = _monotonic_ns()
        window = LoadWindow(600, 300, 600, 0, 0, 1.0, 2.0)
        return LoadStatus(
            name, self.phase, 10, 0, 0, 0, 20, window, now, format_time(CLOCK.now()), self.started,
            self.started,
        )  # fmt: skip

    def follow(self, _namespace: str, name: str, address: str, *, notify: bool, **_: str) -> None:
        assert not notify
        self.followed[name] = address

    def forget(self, _namespace: str, name: str) -> None:
        self.followed.pop(name, None)

    def is_silent(self, _namespace: str, _name: str) -> bool:
        return self.phase is None

    async def finish(self, _namespace: str, _name: str) -> None:
        self.phase = "finished"

    async def fetch_page(self, _namespace: str, _name: str, path: str, **_: Any) -> bytes:
        if path.startswith("faultlab/excerpt"):
            excerpt = build_excerpt(
                (0, 0),
                (b"", encode_batch(_WRITE)),
                was_closed=self.phase == "finished",
                clock=time.monotonic_ns,
                start_ns=self._recording_since_ns,
            )
            return msgspec.json.encode(excerpt)
        if path.endswith("failures/csv"):
            raise MemberUnreachable("the load does not answer")
        return path.encode()

    async def fetch_history(self, _namespace: str, _name: str, path: Path, **_: Any) -> int:
        try:
            return write_events(path, _WRITE)
        except OSError as error:  # The real hub leaves no file on a full disk either.
            await asyncio.to_thread(path.unlink, missing_ok=True)
            raise StorageError.from_os_error(error, "the history could not be kept") from error


LEADS = MemberStatus(
    system="raft", member="demo-1", role="leader", term=4, leader="demo-1", ready=True
)  # fmt: skip


def elected(term: int) -> MemberEvent:
    now = format_time(CLOCK.now())
    return MemberEvent(term, "demo-0", "LeaderElected", term, now, 0, "a")


class Lab:
    def __init__(self, tmp_path: Path) -> None:
        self.cache = Cache()
        self.kube = FakeKube(self.cache)
        self.hub = FakeHub()
        self.raft_ready = True
        self.services = Services(
            settings=Settings(data_dir=tmp_path, world="embedded"),
            clock=CLOCK,
            cache=self.cache,
            kube=self.kube,  # type: ignore[arg-type]
            members=self.hub,  # type: ignore[arg-type]
            loads=self.hub,  # type: ignore[arg-type]
            http=None,  # type: ignore[arg-type]
            wake=lambda _key, _after: None,
        )
        self.store = RunStore(tmp_path)
        self.cache.listen(self._control)
        self.refuse_faults = False
        self.kube.put({"kind": "Namespace", "metadata": {"name": NAMESPACE, "labels": {CHAOS: "enabled"}}})

    async def scenario(self, name: str = "run", uid: str = "one", **changes: Any) -> Key:
        partition = {"topology": {"type": "minority"}, "duration": "200ms"}
        self.kube.put(
            {
                "apiVersion": "faultlab.dev/v1alpha1",
                "kind": "Scenario",
                "metadata": {"name": name, "namespace": NAMESPACE, "uid": uid},
                "spec": {
                    "systems": [{"kind": "RaftCluster", "metadata": {"name": "demo"}}],
                    "load": {"system": {"kind": "RaftCluster", "name": "demo"}},
                    "warmUp": {"duration": "200ms"},
                    "timeline": [{"at": "100ms", "fault": {"kind": "NetworkPartition", "spec": partition}}],
                    "settle": "100ms",
                    "expect": [{"check": "linearizable"}],
                    **changes,
                },
            }
        )
        return Key("Scenario", NAMESPACE, name)

    def status(self, key: Key) -> dict[str, Any]:
        obj = self.cache.get(*key)
        assert obj is not None
        return obj.get("status") or {}

    def _control(self, key: Key, before: Any, now: Any) -> None:
        """Does at once what the other controllers would do."""
        if now is None or before is not None:
            return
        if key.kind == "RaftCluster":
            ready = {"type": "Ready", "status": str(self.raft_ready)}
            self._say(now, {"conditions": [ready], "initialReplicas": 3})
        if key.kind == "LockComparison":
            self.hub.phase, self.hub.started = "running", _monotonic_ns()
            for pod in ("demo-etcd-clients", "demo-etcd-holder"):
                metadata = {"name": pod, "namespace": NAMESPACE}
                self.kube.put({"kind": "Pod", "metadata": metadata, "status": {"podIP": f"ip of {pod}"}})
            self._say(now, {"conditions": [{"type": "Ready", "status": "True"}]})
        if key.kind == "ExistingSystem":
            members = [{"name": f"store-{index}"} for index in range(2)]
            self._say(now, {"conditions": [{"type": "Ready", "status": "True"}], "members": members})
        if key.kind == "LoadTest":
            self.hub.phase, self.hub.started = "running", _monotonic_ns()
            self._say(now, {"phase": "Running"})
        if key.kind == "NetworkPartition":
            timestamp = format_time(CLOCK.now())
            times = dict.fromkeys(("injectedAt", "observedAt", "healedAt", "healVerifiedAt"), timestamp)
            edges = [{"source": "demo-0", "target": "demo-1"}]
            chosen = {
                "type": "Selected",
                "status": "True",
                "reason": "Chosen",
                "lastTransitionTime": timestamp,
            }
            if self.refuse_faults:
                chosen = {"type": "Selected", "status": "False", "reason": "NoSystem", "message": "not here"}
                times, edges = {}, []
            self._say(now, {**times, "cutEdges": edges, "cutOff": ["demo-0"], "conditions": [chosen]})

    def _say(self, obj: dict[str, Any], status: dict[str, Any]) -> None:
        self.kube.put({**obj, "status": status})


class JudgeHere(JudgeProcess):
    """The real judge, in a thread: a process would import everything anew for every test."""

    async def _run(self) -> None:
        await self._begun.wait()
        await asyncio.to_thread(judge_directory, self._directory)


async def run(
    lab: Lab, key: Key, reconciler: ScenarioReconciler, until: str = "Done", poll_s: float = 0.05
) -> dict[str, Any]:
    deadline = time.monotonic() + 30 * SLOWDOWN
    while True:
        again = await reconciler.reconcile(key)
        status = lab.status(key)
        if status.get("phase") == until:
            return status
        assert time.monotonic() < deadline, status
        await asyncio.sleep(0.02 if again is None else min(again, poll_s))


def events_of(lab: Lab, name: str = "run", uid: str = "one") -> list[RunEvent]:
    path = lab.store.get_run_path(NAMESPACE, name, uid) / "events.ndjson"
    return [msgspec.json.decode(line, type=RunEvent) for line in path.read_bytes().splitlines()]
