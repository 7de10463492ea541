"""How the operator finds the Locust dashboard of a LockComparison, links to it, and sends it events."""

import time
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import LoadStatus
from faultlab.contract.web_ui import Lab as LabState
from faultlab.contract.web_ui import Load, System, Tick
from faultlab_operator.core import Key
from faultlab_operator.http.load_events import LoadEventPublisher
from faultlab_operator.http.web_ui.journal import Journal
from faultlab_operator.http.web_ui.lab_snapshot import LabSnapshots
from faultlab_operator.loads.dashboards import find_dashboard

from tests.unit.operator.http.pages_lab import Lab, make_lab, serving
from tests.unit.operator.http.web_ui.test_stream import changes, first

SYSTEM = Key("LockComparison", "lab", "locks")


def put_comparison(lab: Lab, *, set_owner: str = "comparison", pod_owner: str = "set") -> None:
    def metadata(name: str, uid: str, owner: str = "") -> dict[str, Any]:
        kind, owner_name = ("StatefulSet", "locks-locust") if uid == "pod" else (SYSTEM.kind, SYSTEM.name)
        owners = [{"kind": kind, "name": owner_name, "uid": owner, "controller": True}] if owner else []
        return {"namespace": "lab", "name": name, "uid": uid, "ownerReferences": owners}

    lab.cache.put({"kind": SYSTEM.kind, "metadata": metadata("locks", "comparison"), "spec": {}})
    lab.cache.put({"kind": "StatefulSet", "metadata": metadata("locks-locust", "set", set_owner)})
    status = {"phase": "Running", "podIP": "127.0.0.1"}
    lab.cache.put({"kind": "Pod", "metadata": metadata("locks-locust-0", "pod", pod_owner), "status": status})


async def test_the_root_of_locusts_port_leads_to_the_dashboard(lab: Lab) -> None:
    put_comparison(lab)
    lab.hub.load(ok=1)
    async with serving(lab) as (_, session):
        answer = await session.get("/", allow_redirects=False)
    assert answer.headers["Location"] == "lab/locks-locust-0/"


@pytest.mark.parametrize("owners", [{"set_owner": "other"}, {"pod_owner": "other"}, {"pod_owner": ""}])
def test_a_pod_that_only_has_the_name_is_no_dashboard(lab: Lab, owners: dict[str, str]) -> None:
    put_comparison(lab, **owners)
    assert find_dashboard(lab.cache, SYSTEM) is None


def test_the_labs_page_links_to_the_dashboard(tmp_path: Path) -> None:
    lab = make_lab(tmp_path, locust_url="http://localhost:8089")
    put_comparison(lab)
    lab.hub.load(ok=1)
    (load,) = (state for state in LabSnapshots(lab.services).take() if isinstance(state, Load))
    assert load.page == "http://localhost:8089/lab/locks-locust-0/"


@pytest.mark.slow
async def test_outside_a_run_the_labs_page_has_the_dashboards_operations(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    put_comparison(lab)
    lab.hub.load(ok=7)
    dashboard, status = find_dashboard(lab.cache, SYSTEM), lab.hub.get_status("lab", "")
    assert dashboard is not None
    assert status is not None

    def get_status(_namespace: str, name: str) -> LoadStatus | None:
        fresh = msgspec.structs.replace(status, monotonic_ns=time.monotonic_ns())
        return fresh if name == dashboard.hub_name else None

    monkeypatch.setattr(lab.hub, "get_status", get_status)
    async with serving(lab) as (page, _), page.get("/v1/lab/stream") as answer:
        tick = await first(changes(answer), Tick)
    assert list(tick.loads) == ["Clients/lab/locks"]


async def test_a_dashboard_gets_the_full_state_again_after_a_restart(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    journal = Journal("a", "embedded")
    journal.add(System(0, "LockComparison/lab/locks", *SYSTEM), 0)
    publisher = LoadEventPublisher(lab.services, journal)
    put_comparison(lab)
    lab.hub.load(ok=1)
    await publisher.publish()
    await publisher.publish()
    assert len(lab.hub.sent) == 1
    restarted = msgspec.structs.replace(lab.hub.get_status("", ""), started_at_monotonic_ns=1)
    monkeypatch.setattr(lab.hub, "get_status", lambda *_: restarted)
    await publisher.publish()
    for sent in lab.hub.sent:
        (state,) = sent.changes
        assert isinstance(state, LabState)
        assert [system.name for system in state.systems] == ["locks"]
    assert len(lab.hub.sent) == 2
