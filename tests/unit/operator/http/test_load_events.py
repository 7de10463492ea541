"""The events of the lab that are sent to a load."""

from dataclasses import replace
from typing import Any

import msgspec
import pytest

from faultlab.contract.web_ui import Change, Fault, Gone, Lab, Load, Mark, Run, System
from faultlab_operator.http.load_events import RETRY_DELAY_S, LoadEventPublisher, filter_for_system
from faultlab_operator.http.web_ui.journal import Journal

from tests.support.fake_clocks import ManualClock
from tests.unit.operator.http.pages_lab import Lab as FakeLab

OURS, THEIRS = "RaftCluster/lab/demo", "RaftCluster/lab/other"


def _system(id_: str, leader: str | None = None) -> System:
    return System(0, id_, *id_.split("/"), leader=leader)


def _load_test(uid: str = "1") -> dict[str, Any]:
    metadata = {"name": "demo", "namespace": "lab", "uid": uid}
    return {
        "kind": "LoadTest",
        "metadata": metadata,
        "spec": {"system": {"kind": "RaftCluster", "name": "demo"}},
    }


@pytest.mark.parametrize(
    ("change", "is_news"),
    [
        (_system(OURS), True),
        (_system(THEIRS), False),
        (Fault(0, "ProcessFault/lab/a", "ProcessFault", system=OURS), True),
        (Fault(0, "ProcessFault/lab/a", "ProcessFault", system=THEIRS), False),
        (Fault(0, "ProcessFault/lab/a", "ProcessFault"), True),
        (Fault(0, "ProcessFault/elsewhere/a", "ProcessFault"), False),
        (Run(0, "1", "lab", "run", systems=(THEIRS, OURS)), True),
        (Run(0, "1", "lab", "run", systems=(THEIRS,)), False),
        (Mark(0, "LeaderElected", "", of=OURS), True),
        (Mark(0, "LeaderElected", "", of=THEIRS), False),
        (Load(0, "LoadTest/lab/demo", OURS), False),
        (Gone(0, THEIRS), True),
    ],
)
def test_a_load_hears_of_its_own_system(change: Change, is_news: bool) -> None:
    assert (filter_for_system(OURS, change) is not None) == is_news


def test_a_load_hears_of_any_fault_on_machines_but_not_of_the_pods_of_others() -> None:
    bare = Fault(0, "NodeFault/elsewhere/a", "NodeFault", makes="drained", nodes=("worker",))
    aimed = msgspec.structs.replace(bare, system=THEIRS, members=("other-0",), does="drains other-0's node")
    assert filter_for_system(OURS, aimed) == bare
    assert filter_for_system(THEIRS, aimed) == aimed


async def test_each_load_gets_the_full_state_once_and_then_updates(lab: FakeLab) -> None:
    journal = Journal("a", "embedded", "http://lab/")
    publisher = LoadEventPublisher(lab.services, journal)
    journal.add(_system(OURS), 0)
    journal.add(_system(THEIRS), 0)
    lab.cache.put(_load_test())
    await publisher.publish()
    assert lab.hub.sent == []
    lab.hub.load(ok=1)
    await publisher.publish()
    await publisher.publish()
    (first,) = lab.hub.sent
    assert first.page == "http://lab/"
    assert [type(change) for change in first.changes] == [Lab]
    assert first.changes[0].systems == (_system(OURS),)  # type: ignore[union-attr]
    journal.add(_system(OURS, "demo-1"), 0)
    journal.add(_system(THEIRS, "other-1"), 0)
    await publisher.publish()
    assert lab.hub.sent[1].changes == (_system(OURS, "demo-1"),)
    lab.cache.put(_load_test("2"))
    await publisher.publish()
    assert [type(change) for change in lab.hub.sent[2].changes] == [Lab], (
        "another load of this name knows nothing"
    )


async def test_a_load_that_accepts_no_events_is_left_alone_for_a_while(lab: FakeLab) -> None:
    clock = ManualClock()
    publisher = LoadEventPublisher(replace(lab.services, clock=clock), Journal("a", "embedded"))
    lab.cache.put(_load_test())
    lab.hub.load(ok=1)
    lab.hub.accepts_events = False
    await publisher.publish()
    lab.hub.accepts_events = True
    await publisher.publish()
    assert lab.hub.sent == []
    clock.elapsed_s += RETRY_DELAY_S
    await publisher.publish()
    assert len(lab.hub.sent) == 1


async def test_a_loads_new_pod_gets_the_full_state_again(lab: FakeLab) -> None:
    publisher = LoadEventPublisher(lab.services, Journal("a", "embedded"))
    lab.cache.put(_load_test())
    lab.hub.load(ok=1)
    await publisher.publish()
    lab.hub.load(ok=1, started_at_monotonic_ns=123)
    await publisher.publish()
    assert [type(update.changes[0]) for update in lab.hub.sent] == [Lab, Lab]
