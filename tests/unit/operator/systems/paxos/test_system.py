"""A PaxosGroup from its manifest to its status; what is said here holds for every small system."""

from collections.abc import AsyncIterator
from typing import Any

import msgspec
import pytest

from faultlab.contract.group import GroupConfig
from faultlab.contract.member import EXIT_CONFIG, EXIT_DATA
from faultlab.contract.run import RunEvent
from faultlab.runtime.hosted.settings import check_config
from faultlab.systems.paxos.system import SYSTEM
from faultlab_embedded.store.errors import Invalid
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import SystemRun

from tests.support.polling import until
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab

pytestmark = pytest.mark.usefixtures("short_waits")


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        yield made


async def test_a_group_becomes_ready_with_a_pod_for_each_member_that_its_program_accepts(lab: Lab) -> None:
    lab.apply("PaxosGroup", "demo", {"acceptors": 3})
    await until(lambda: lab.condition("PaxosGroup", "demo", "Ready").get("status") == "True")
    group = lab.get("PaxosGroup", "demo")
    assert group is not None

    names = SYSTEMS["PaxosGroup"].topology.members(group)

    assert names == (
        "demo-proposer-0",
        "demo-proposer-1",
        *(f"demo-acceptor-{index}" for index in range(3)),
        "demo-learner-0",
    )
    assert all(lab.get("Pod", name) is not None for name in names)
    assert group["status"]["readyMembers"] == "6/6"
    written = lab.get("ConfigMap", "demo-config")
    assert written is not None
    config = msgspec.json.decode(written["data"]["config.json"], type=GroupConfig)
    for name in names:
        assert check_config(SYSTEM, config, name).name == name


@pytest.mark.parametrize(
    ("exit_code", "reason", "advice"),
    [(EXIT_DATA, "DataLost", "delete this PaxosGroup"), (EXIT_CONFIG, "MembersNotReady", "spec.image")],
)
async def test_a_member_that_refuses_to_run_is_named_with_what_to_do(
    lab: Lab, exit_code: int, reason: str, advice: str
) -> None:
    lab.apply("PaxosGroup", "demo", {"acceptors": 3})
    await until(lambda: lab.condition("PaxosGroup", "demo", "Ready").get("status") == "True")
    container = {
        "name": "member",
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"exitCode": exit_code}},
    }

    unready = {"podIP": None, "podIPs": None, "conditions": [{"type": "Ready", "status": "False"}]}
    lab.set_pod_status("demo-acceptor-1", unready | {"containerStatuses": [container]})

    await until(lambda: advice in lab.condition("PaxosGroup", "demo", "Ready").get("message", ""))
    ready = lab.condition("PaxosGroup", "demo", "Ready")
    assert ready["reason"] == reason
    assert_mentions(ready["message"], "demo-acceptor-1")


async def test_who_agreed_on_something_cannot_be_changed(lab: Lab) -> None:
    lab.apply("PaxosGroup", "demo", {"acceptors": 3})

    with pytest.raises(Invalid, match=r"delete.*apply"):
        lab.apply("PaxosGroup", "demo", {"acceptors": 5})


async def test_a_group_waits_for_what_an_earlier_one_has_left(lab: Lab) -> None:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    labels = {"app.kubernetes.io/name": "paxos", "app.kubernetes.io/instance": "demo"}
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "demo-acceptor", "uid": "earlier"}
    metadata = {"name": "data-demo-acceptor-0", "labels": labels, "ownerReferences": [owner]}
    lab.registry.create(
        "persistentvolumeclaims", {"metadata": {"namespace": NAMESPACE, **metadata}, "spec": claim}
    )

    lab.apply("PaxosGroup", "demo", {})

    await until(lambda: lab.condition("PaxosGroup", "demo", "Ready").get("reason") == "WaitingForPredecessor")
    assert lab.get("StatefulSet", "demo-acceptor") is None


def learned(member: str, value: str) -> RunEvent:
    return RunEvent(1, "", "member", "ValueChosen", "", subject=member, facts={"value": value})


def test_two_values_are_proof_whoever_has_learned_them() -> None:
    check = SYSTEMS["PaxosGroup"].checks.declared[0].by.run

    assert check([learned("a", "x"), learned("b", "x")])[:2] == (2, None)
    count, finding, *_ = check([learned("a", "x"), learned("b", "y"), learned("c", "x"), learned("a", "z")])

    assert count == 4
    assert finding.damage.clause == "3 different values were chosen"
    assert_mentions(finding[0], "more than one", "a has", "'x'", "b 'y'", "1 more")


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ((), Mentioning("No member", "chosen")),
        (("tea", "tea"), Mentioning("'tea'", "chosen", "2 members")),
        (("tea", "coffee"), Mentioning("different", "'tea'", "'coffee'")),
    ],
)
def test_a_run_reports_what_was_chosen(values: tuple[str, ...], expected: Mentioning) -> None:
    events = [learned(f"m{number}", value) for number, value in enumerate(values)]
    assert SYSTEMS["PaxosGroup"].display.report_section(SystemRun({}, (), (), (), events, ())).story == (
        expected,
    )
