"""The operator's HTTP servers on loopback, over a cache that tests fill and a store in a folder."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import aiohttp
import msgspec

from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.contract.load_timeline import LabUpdate
from faultlab.contract.member import MemberEvent, RaftStatus
from faultlab.contract.run import MemberView, RunSummary
from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache, Key, Settings, SystemClock
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.http.server import start
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services

NOW = datetime(2026, 6, 1, tzinfo=UTC)
TOKEN = "0123456789abcdef"
WITH_TOKEN = {TOKEN_HEADER: TOKEN}


class FakeHub:
    """Fakes both the members and the loads. At first none of them responds."""

    def __init__(self) -> None:
        self.members: dict[str, MemberView] = {}
        self._load: LoadStatus | None = None
        self._listeners: list[Callable[..., None]] = []
        self._hearing: list[Callable[[MemberEvent], None]] = []
        self.fast_poll_requests: list[tuple[object, ...]] = []
        self.sent: list[LabUpdate] = []
        """The lab's events that were sent to the load."""
        self.accepts_events = True

    def lead(self, member: str, *, term: int) -> None:
        """Makes the member report that it leads."""
        status = RaftStatus(
            system="raft", cluster="demo", member=member, role="leader", term=term, leader=member,
            commit_index=1, applied_index=1, last_index=1, peers={}, version="1",
            started_at=format_time(NOW), ready=True,
        )  # fmt: skip
        self.members[member] = MemberView(member, True, status)
        for listener in self._listeners:
            listener(Key("RaftCluster", "lab", "demo"))

    def load(self, *, ok: int, started_at_monotonic_ns: int = 0) -> None:
        """Makes the load report `ok` responses in the last second, each of which took 2 ms."""
        window = LoadWindow(ok, ok, ok, 0, 0, 1.0, 2.0)
        reported = LoadStatus(
            "demo", "running", ok, 0, 0, 0, 20, window, 0, format_time(NOW), started_at_monotonic_ns
        )
        self._load = msgspec.structs.replace(
            reported, latencies=(0, ok, *[0] * 12), latency_sum_s=round(0.002 * ok, 3)
        )

    def get_views(self, _system: Key) -> dict[str, MemberView]:
        return self.members

    def count_lost_events(self, _system: Key) -> int:
        return 0

    def get_status(self, _namespace: str, _name: str) -> LoadStatus | None:
        return self._load

    def is_reachable(self, _namespace: str, _name: str) -> bool:
        return self._load is not None

    def is_silent(self, _namespace: str, _name: str) -> bool:
        return self._load is None

    async def send_lab_events(self, _namespace: str, _name: str, update: LabUpdate) -> None:
        if not self.accepts_events:
            raise MemberUnreachable("the load answered 404")
        self.sent.append(update)

    def listen(self, listener: Callable[..., None]) -> None:
        self._listeners.append(listener)

    def subscribe(self, _system: Key, hear: Callable[[MemberEvent], None]) -> Callable[[], None]:
        self._hearing.append(hear)
        return lambda: self._hearing.remove(hear)

    def tell(self, event: MemberEvent) -> None:
        """Sends a member's event to the subscribers."""
        for hear in self._hearing:
            hear(event)

    @contextmanager
    def poll_fast(self, *who: object) -> Iterator[None]:
        self.fast_poll_requests.append(who)
        try:
            yield
        finally:
            self.fast_poll_requests.remove(who)


@dataclass
class Lab:
    """The operator's services around fakes that a test controls."""

    services: Services
    store: RunStore
    unready: str | None = None
    hub: FakeHub = field(default_factory=FakeHub)

    @property
    def cache(self) -> Cache:
        return self.services.cache

    def scenario(self, name: str, uid: str, phase: str | None = "Fault", **status: Any) -> None:
        self.cache.put(scenario(name, uid, phase, **status))

    def keep(self, name: str, uid: str, *, minutes: float = 0, size: int = 100, **reported: Any) -> Path:
        """Stores a run that began `minutes` after NOW, with a file of the given size.

        The run is over unless `ended_at` is None.
        """
        began = NOW + timedelta(minutes=minutes)
        summary = RunSummary("lab", name, uid, format_time(began), title=f"Run {uid}")
        path = self.store.open(summary)
        (path / "history.ndjson").write_bytes(b"x" * size)
        defaults = {
            "phase": "Done",
            "verdict": "Pass",
            "ended_at": format_time(began + timedelta(seconds=30)),
        }
        stored = self.store.find_by_uid(uid)
        assert stored is not None
        self.store.write_final_summary(stored, msgspec.structs.replace(summary, **{**defaults, **reported}))
        return path


def scenario(name: str, uid: str, phase: str | None, **status: Any) -> dict[str, Any]:
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "Scenario",
        "metadata": {"name": name, "namespace": "lab", "uid": uid, "resourceVersion": uid},
        "spec": {
            "title": status.pop("title", "A <b>title</b>"),
            "systems": [{"kind": "RaftCluster", "metadata": {"name": "demo"}}],
            "load": {"system": {"kind": "RaftCluster", "name": "demo"}},
            "expect": [{"check": "linearizable"}],
        },
        "status": {"phase": phase, **status},
    }


def make_lab(data_dir: Path, **settings: Any) -> Lab:
    hub = FakeHub()
    services = Services(
        settings=Settings(data_dir=data_dir, http_port=0, locust_port=0, **settings),
        clock=SystemClock(),
        cache=Cache(),
        kube=None,  # type: ignore[arg-type]
        members=hub,  # type: ignore[arg-type]
        loads=hub,  # type: ignore[arg-type]
        http=None,  # type: ignore[arg-type]
        wake=lambda _key, _after: None,
        key=lambda: "the agents' key",
        token=lambda: TOKEN,
    )
    return Lab(services, RunStore(data_dir), hub=hub)


@asynccontextmanager
async def serving(
    lab: Lab, headers: dict[str, str] = WITH_TOKEN
) -> AsyncIterator[tuple[aiohttp.ClientSession, aiohttp.ClientSession]]:
    """Serves the lab, and yields clients of the pages and of the loads' port, which send `headers`.

    Redirects are up to the test.
    """
    pages = await start(lab.services, lab.store, lambda: lab.unready)
    async with (
        aiohttp.ClientSession(f"http://127.0.0.1:{pages.port}", headers=headers) as page,
        aiohttp.ClientSession(f"http://127.0.0.1:{pages.locust_port}", headers=headers) as loads,
    ):
        yield page, loads
    await pages.close()
