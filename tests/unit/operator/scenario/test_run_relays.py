"""The relays that a run keeps in place for its HttpFaults."""

from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from faultlab.contract.http_calls import CallsRecord
from faultlab_chaos.contract.wire import Leftovers
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import FaultKind, RunContext
from faultlab_operator.faults.http import run_relays
from faultlab_operator.faults.http.run_relays import RunRelays
from faultlab_operator.faults.leases import make_run_owner
from faultlab_operator.http.fault_audit import FaultAudit
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.environment import ApplyLoad
from faultlab_operator.scenario.fault_hooks import create_run_hooks
from faultlab_operator.scenario.resource import Scenario

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import Mentioning
from tests.unit.operator.faults.fakes import NAMESPACE, Lab
from tests.unit.operator.faults.relay_lab import PAYMENTS, SPEC, relay_lab, run_shop
from tests.unit.operator.scenario.simulated_world import SimulatedWorld

OWNER = make_run_owner("1")


def scenario_with(kind: str = "HttpFault", **fault: Any) -> Scenario:
    spec = {
        "load": {"system": {"kind": "ExistingSystem", "name": "shop"}, "locustfile": {"inline": "pass"}},
        "timeline": [{"at": "1s", "fault": {"kind": kind, "spec": SPEC | fault}}],
        "expect": [{"check": "amplification", "atMost": "2"}],
    }
    return Scenario.parse({"metadata": {"name": "run", "namespace": NAMESPACE, "uid": "1"}, "spec": spec})


def relays_of(lab: Lab, **fault: Any) -> RunRelays:
    (hook,) = create_run_hooks(lab.services, lab.agents, scenario_with(**fault))
    assert isinstance(hook, RunRelays)
    return hook


def relayed(lab: Lab) -> list[str]:
    return [pod.pod.name for injection in lab.agents.injections.get(OWNER, ()) for pod in injection.pods]


async def test_all_pods_that_the_fault_can_choose_get_a_relay_that_only_counts() -> None:
    lab = relay_lab()
    relays = relays_of(lab, target=PAYMENTS | {"mode": "busiest"}, match={"path": "/charge"})
    await relays.renew()
    (injection,) = lab.agents.injections[OWNER]
    assert (injection.rule.percent, injection.rule.match.path) == (0, "/charge")
    assert relayed(lab) == ["payments-a", "payments-b"]

    lab.agents.figures = {"matched": 5}
    await relays.renew()
    run_shop(lab, "payments-b", "payments-c")
    lab.agents.figures = {"matched": 7}
    await relays.renew()
    assert relayed(lab) == ["payments-b", "payments-c"]
    (record,) = relays.to_records()
    assert [reading.calls for reading in record.readings] == [0, 10, 19]
    assert (record.calls, record.lost) == (Mentioning("/charge", "payments-a", "payments-b"), ())


async def test_of_many_pods_only_those_that_the_seed_chooses_get_one() -> None:
    lab = relay_lab()
    run_shop(lab, *(f"payments-{index}" for index in range(20)))
    await relays_of(lab, target=PAYMENTS | {"mode": "one"}).renew()
    assert len(relayed(lab)) == 1


@pytest.mark.parametrize("remove", [True, False])
async def test_the_load_waits_until_older_connections_are_gone(monkeypatch: Any, remove: bool) -> None:
    monkeypatch.setattr(run_relays, "INTERVAL_S", 0.001)
    lab = relay_lab()
    lab.agents.figures = {"direct_connections": 1}
    relays = relays_of(lab)
    relays.start()
    await until(relays.to_records)
    assert relays.blocks_load
    lab.agents.figures = {"direct_connections": 0}
    await until(lambda: not relays.blocks_load)
    await relays.close(is_over=remove)
    assert bool(relayed(lab)) != remove


async def test_the_load_does_not_wait_for_ever_for_an_agent() -> None:
    clock = ManualClock()
    lab = relay_lab(clock)
    lab.agents.down = {"node-0"}
    relays = relays_of(lab)
    relays.start()
    await relays.renew()
    assert relays.blocks_load
    clock.elapsed_s += run_relays.MAX_WAIT_S
    assert not relays.blocks_load
    await relays.close(is_over=True)


@pytest.mark.parametrize("obstacle", ["label", "dryRun", "namespace", "kernel", "port"])
async def test_no_relay_is_put_where_the_fault_itself_would_not_act(obstacle: str) -> None:
    lab = relay_lab()
    if obstacle == "label":
        lab.kube.put({"kind": "Namespace", "metadata": {"name": NAMESPACE, "namespace": ""}})
    lab.agents.unable = {"http"} if obstacle == "kernel" else set()
    fields = {
        "dryRun": {"dryRun": True},
        "namespace": {
            "selector": {"labelSelectors": {"app": "payments"}, "namespaces": [NAMESPACE, "other"]}
        },
        "port": {"port": "grpc"},
    }
    labels = {"faultlab.dev/chaos": "enabled"}
    lab.kube.put({"kind": "Namespace", "metadata": {"name": "other", "namespace": "", "labels": labels}})
    await relays_of(lab, **fields.get(obstacle, {})).renew()
    assert relayed(lab) == []


async def test_calls_that_bypass_a_relay_and_a_restarted_agent_are_recorded() -> None:
    lab = relay_lab()
    relays = relays_of(lab)
    for bypassed_bytes in (0, 100, 100):
        lab.agents.figures = {"bypassed_bytes": bypassed_bytes}
        await relays.renew()
    (record,) = relays.to_records()
    assert ([reading.gaps for reading in record.readings], record.lost) == ([0, 1, 1], ())
    lab.agents.restart()
    await relays.renew()
    assert relays.to_records()[0].lost == ("payments-a", "payments-b")


def test_amplification_is_refused_without_an_http_fault() -> None:
    assert find_unsupported_expectations(scenario_with()) == []
    assert "needs an HttpFault" in find_unsupported_expectations(scenario_with("ProcessFault"))[0]


async def test_a_kind_with_only_relays_gets_them_and_the_check_of_their_counts(monkeypatch: Any) -> None:
    """`FaultKind.relays` is in the released guide, which knows no hooks."""
    http = FAULTS["HttpFault"]
    monkeypatch.setitem(FAULTS, "HttpFault", http._replace(relays=None))
    released = FaultKind(http.resource, http.verb, http.needs, http.choose, http.touches, relays=http.relays)
    monkeypatch.setitem(FAULTS, "ProcessFault", released)
    assert find_unsupported_expectations(scenario_with("ProcessFault")) == []

    lab = relay_lab()
    await relays_of(lab, kind="ProcessFault").renew()
    assert relayed(lab) == ["payments-a", "payments-b"]


async def test_the_hook_of_another_kind_does_not_displace_the_relays(monkeypatch: Any) -> None:
    contexts: list[RunContext] = []
    monkeypatch.setitem(FAULTS, "ProcessFault", FAULTS["ProcessFault"]._replace(run_hook=contexts.append))
    lab = relay_lab()
    _, relays = create_run_hooks(lab.services, lab.agents, scenario_with())
    await relays.renew()
    await contexts[0].put("node-0", [])
    assert relayed(lab) == ["payments-a", "payments-b"]


async def test_the_record_keeps_the_calls_that_a_previous_operator_counted() -> None:
    relays = relays_of(relay_lab())
    await relays.renew()
    empty = RunRecord("run", NAMESPACE, "embedded", 1, "", {})
    assert relays.add_to_record(empty).calls == relays.to_records() != ()

    earlier = RunRecord("run", NAMESPACE, "embedded", 1, "", {}, calls=(CallsRecord(0, "earlier"),))
    relays.restore(earlier)
    assert relays.add_to_record(empty).calls == earlier.calls


def test_the_load_is_created_only_once_the_relays_are_in_place() -> None:
    def bend(world: SimulatedWorld) -> None:
        began = world.progress.started_at("WarmUp")
        awaits = began is None or (world.now - began).total_seconds() < 2
        assert not (awaits and world.actions(ApplyLoad))
        world.observed = replace(world.observed, awaits_hooks=awaits)

    assert SimulatedWorld(bend=bend).run().actions(ApplyLoad)


@pytest.mark.parametrize(("phase", "is_left_over"), [("WarmUp", False), ("Done", True)])
async def test_doctor_takes_a_relay_for_a_leftover_only_after_its_run(phase: str, is_left_over: bool) -> None:
    lab = relay_lab()
    lab.agents.fetch_leftovers = AsyncMock(return_value=Leftovers(()))
    metadata = {"name": "run", "namespace": NAMESPACE, "uid": "1"}
    lab.kube.put({"kind": "Scenario", "metadata": metadata, "status": {"phase": phase}})
    await relays_of(lab).renew()
    audit = await FaultAudit(lab.services, lab.agents).audit("node-0")
    assert (bool(audit.leftovers), bool(audit.active)) == (is_left_over, not is_left_over)
