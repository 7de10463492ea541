"""HttpFault, from its spec to the agents' rule, and from their counts to its status."""

import json
from typing import Any

import pytest

from faultlab.masking.manifests import mask_manifest
from faultlab_chaos.contract.http import HttpEffects, HttpMatch, Probe
from faultlab_chaos.contract.wire import WantedInjections
from faultlab_operator.core import Key
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.http import FAULT
from faultlab_operator.faults.leases import OWNER
from faultlab_operator.faults.reconciler import INJECT_WINDOW_S
from faultlab_operator.faults.scope import find_scope

from tests.support.polling import until
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab
from tests.unit.operator.faults.relay_lab import SPEC, relay_lab, run_shop
from tests.unit.operator.faults.test_services import chosen

NO_STATUS = {"statusCode": None}


async def injection_of(lab: Lab, **spec: Any) -> Any:
    fault = await chosen(lab, "HttpFault", **SPEC | spec)
    return FAULT.injections(fault, find_scope(fault, lab.cache).pods)["node-0"]


async def applied(lab: Lab, **spec: Any) -> Key:
    metadata = {"name": "f", "namespace": NAMESPACE}
    await lab.kube.apply({"apiVersion": "v", "kind": "HttpFault", "metadata": metadata, "spec": SPEC | spec})
    return Key("HttpFault", NAMESPACE, "f")


async def test_the_rule_has_all_that_the_spec_says() -> None:
    lab = relay_lab()
    injection = await injection_of(
        lab,
        match={"method": "POST", "path": "/charge*", "headers": {"X-Tenant": "a"}},
        callers={"labels": {"app": "web"}},
        probes=True,
        percent=0.5,
        stage="response",
        grpcStatus="UNAVAILABLE",
        body="later",
        headers={"Retry-After": "1"},
        delay={"time": "2s", "jitter": "100ms"},
        openConnections="keep",
    )
    rule, callers = injection.rule, (lab.agents.addresses["web-a"],)
    assert rule.match == HttpMatch("POST", "/charge*", {"X-Tenant": "a"}, callers, probes=True)
    assert rule.effects == HttpEffects(2000, 100, False, 503, 14, "later", None, {"Retry-After": "1"})
    assert (rule.stage, rule.percent, injection.ends_connections) == ("response", 0.5, False)
    assert [(relayed.pod.name, relayed.port) for relayed in injection.pods] == [
        ("payments-a", 8080),
        ("payments-b", 8080),
    ]


@pytest.mark.parametrize(("port", "number"), [("http", 8080), (9000, 9000)])
async def test_a_port_is_a_number_or_a_name(port: Any, number: int) -> None:
    assert (await injection_of(relay_lab(), port=port)).pods[0].port == number


async def test_probes_that_the_relay_could_not_recognize_are_spared_too() -> None:
    disguised = {"httpGet": {"path": "health", "httpHeaders": [{"name": "user-agent", "value": "me"}]}}
    (pod, _) = (await injection_of(relay_lab(readinessProbe=disguised))).pods
    assert (pod.probes, pod.with_loopback) == ((Probe("/health", "me"),), True)
    (pod, _) = (await injection_of(relay_lab(livenessProbe={"exec": {"command": ["curl"]}}))).pods
    assert not pod.with_loopback


@pytest.mark.parametrize(
    ("container", "spec", "says"),
    [
        ({}, {"port": "grpc"}, r"port named grpc.*port: http"),
        ({"ports": []}, {}, "declares no TCP port"),
        ({"ports": [{"containerPort": 1}, {"containerPort": 2}]}, {}, r"several.*port: 1 or 2"),
        ({}, {"headers": {"Content-Length": "1"}}, "cannot set the header Content-Length"),
        ({}, {"headers": {"A": "s3cret\r\nB: c"}}, "without line breaks"),
        ({}, {"patch": "{s3cret", **NO_STATUS}, "the patch is not JSON"),
        ({}, {"callers": {"labels": {"app": "wbe"}}}, r"callers.*selected"),
        ({}, {"callers": {"members": ["web-z"]}}, "web-z is not a member"),
    ],
)
async def test_what_cannot_be_done_is_refused_with_advice(container: Any, spec: Any, says: str) -> None:
    with pytest.raises(Refusal, match=says) as refusal:
        await injection_of(relay_lab(**container), **spec)
    assert "s3cret" not in str(refusal.value)


@pytest.mark.parametrize(
    ("spec", "does"),
    [
        (
            {"match": {"method": "POST", "path": "/charge*"}, "percent": 30, "stage": "response"},
            Mentioning("fails 30%", "POST /charge*", "payments-a", "payments-b", 503, "after", "acted"),
        ),
        (
            {"delay": {"time": "2s"}, "callers": {"labels": {"app": "web"}}, **NO_STATUS},
            Mentioning("delays", "app=web", "payments-a", "payments-b", "2s"),
        ),
        (
            {"reset": True, "match": {"path": "/a?token=t0k3n", "headers": {"X-Key": "k"}}, **NO_STATUS},
            Mentioning("resets", "/a", "X-Key", "payments-a", "payments-b", absent=["t0k3n", "token", "k"]),
        ),
        ({"patch": "{}", **NO_STATUS}, Mentioning("changes", "payments-a", "payments-b", "body")),
    ],
)
async def test_the_status_says_what_it_does_without_the_values_of_headers(
    spec: Any, does: Mentioning
) -> None:
    assert (await chosen(relay_lab(), "HttpFault", **SPEC | spec)).status.does == does


def test_secrets_in_headers_and_bodies_are_masked() -> None:
    spec = {
        "match": {"headers": {"Authorization": "Bearer a1b2c3d4e5f6"}},
        "headers": {"Retry-After": "1"},
        "body": '{"error": "busy", "password": "g7h8i9j0k1"}',
        "patch": '{"api_key": "l2m3n4o5p6"}',
    }
    masked = json.dumps(mask_manifest({"kind": "HttpFault", "spec": spec}))
    assert [text for text in ("a1b2c3", "g7h8i9", "l2m3n4", "busy", '"1"') if text in masked] == [
        "busy",
        '"1"',
    ]


async def test_it_is_proven_only_by_a_request_that_it_affected_and_keeps_its_last_counts(
    loop_clock: Any,
) -> None:
    lab = relay_lab(loop_clock)
    key = await applied(lab)
    async with driven(lab, key):
        await until(lambda: "EffectObserved" in lab.conditions(key))
        assert_mentions(lab.message(key, "EffectObserved"), "no request", 8080)
        lab.agents.figures = {"tls_connections": 2, "ended_connections": 3, "ended_in_use": 1}
        await until(lambda: lab.conditions(key).get("EffectObserved") == "False")
        assert "use TLS" in lab.status(key)["message"]
        assert_mentions(lab.status(key)["openConnections"], "ended 6", 2)
        lab.agents.figures = {"seen": 10, "matched": 5, "affected": 1}
        await until(lambda: lab.conditions(key)["EffectObserved"] == "True")
        assert "message" not in lab.status(key)
        lab.agents.figures = {"seen": 20, "matched": 10, "affected": 3}
        await until(lambda: lab.conditions(key).get("HealVerified") == "True", within_s=15)
    assert lab.status(key)["requests"] == {"seen": 40, "matched": 20, "affected": 6}
    assert "Interrupted" not in lab.conditions(key)
    assert [reason for reason, _ in lab.kube.events].count("EffectNotObserved") == 1


@pytest.mark.slow
@pytest.mark.parametrize("what", ["relay", "agent", "pause"])
async def test_a_relay_or_agent_that_ends_interrupts_it_and_a_pause_does_not(
    loop_clock: Any, what: str
) -> None:
    lab = relay_lab(loop_clock)
    lab.agents.figures = {"affected": 1}
    key = await applied(lab)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
        if what == "relay":
            lab.agents.figures = {"lost": True}
        elif what == "agent":
            lab.agents.restart()
        else:
            await applied(lab, paused=True)
            await until(lambda: lab.conditions(key).get("Lifted") == "True")
            await applied(lab, paused=False)
        await until(lambda: lab.conditions(key).get("HealVerified") == "True", within_s=15)
    assert lab.status(key).get("reason") == (None if what == "pause" else "RelayLost")
    assert lab.status(key)["requests"]["affected"] == (2 if what == "relay" else 4)


async def test_relays_may_take_longer_to_start_than_other_injections(loop_clock: Any) -> None:
    lab = relay_lab(loop_clock)
    lab.agents.starting = True
    key = await applied(lab)
    async with driven(lab, key):
        await until(lambda: loop_clock.elapsed_s > INJECT_WINDOW_S + 5, within_s=60)
        lab.agents.starting = False
        await until(lambda: lab.status(key)["state"] == "Active")


async def test_a_caller_that_comes_later_is_affected_too(loop_clock: Any) -> None:
    lab = relay_lab(loop_clock)
    key = await applied(lab, callers={"labels": {"app": "web"}})

    def callers() -> Any:
        return [
            injection.rule.match.callers for injection in lab.agents.injections.get("faultlab-operator", ())
        ]

    async with driven(lab, key):
        await until(callers)
        run_shop(lab, "web-b", "payments-a", "payments-b")
        await until(lambda: callers() == [(lab.agents.addresses["web-b"],)])


async def test_a_node_that_cannot_end_connections_is_not_refused_before_it_has_any() -> None:
    lab = relay_lab()
    lab.agents.unable = {"endConnections"}
    key = await applied(lab, openConnections="end")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("state") == "Active")


def test_the_value_of_a_header_is_masked_unless_the_header_is_known_to_be_harmless() -> None:
    harmless = {"Retry-After": "30", "content-type": "text/plain"}
    spec = {
        "match": {"path": "/checkout", "headers": {"X-Tenant": "checkout", "X-Trace": "*"}},
        "headers": {"Stripe-Signature": "sekretDDD444", **harmless},
        "body": "bad signature sekretDDD444",
    }
    override = "timeline.0.fault.spec.match.headers.X-Tenant="
    assert mask_manifest({"spec": spec, "set": [f"{override}checkout"]}) == {
        "spec": {
            "match": {"path": "/checkout", "headers": {"X-Tenant": "__MASKED__", "X-Trace": "*"}},
            "headers": {"Stripe-Signature": "__MASKED__", **harmless},
            "body": "bad signature __MASKED__",
        },
        "set": [f"{override}__MASKED__"],
    }


async def test_affected_requests_prove_nothing_while_one_target_has_no_relay() -> None:
    lab = relay_lab()
    lab.agents.figures = {"affected": 1}
    fault = await chosen(lab, "HttpFault", **SPEC)
    scope = find_scope(fault, lab.cache)
    await lab.agents.put("node-0", WantedInjections(OWNER, (FAULT.injections(fault, scope.pods)["node-0"],)))
    assert (await FAULT.prove(lab.agents, fault, scope, True)).holds
    lab.agents.states.popitem()
    assert not (await FAULT.prove(lab.agents, fault, scope, True)).holds
