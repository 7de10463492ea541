"""Which edges a NetworkFault takes, and what it says of its counters. tests/unit/chaos has its proof."""

from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from faultlab_chaos.contract.traffic import Outcomes
from faultlab_chaos.contract.wire import Counter, PodRef, ShapedPod
from faultlab_operator.core import Key
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.network import FAULT, proof
from faultlab_operator.faults.network.figures import compute_figures, make_effect_count
from faultlab_operator.faults.network.resource import NetworkFault
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.scenario.observation import observe_fault

from tests.support.sentences import Fact, Mentioning, assert_mentions

PODS = {name: PodLocation(PodRef("lab", name, name), f"node-{name}", (f"fd00::{name}",)) for name in "abcd"}
SCOPE = Scope(Key("RaftCluster", "lab", "demo"), tuple("abc"), ("d",), PODS, leader="a")
LEADER, FOLLOWER, B = {"role": "leader"}, {"role": "follower"}, {"members": ["b"]}


def chosen(seed: int = 0, scope: Scope = SCOPE, **spec: Any) -> NetworkFault:
    metadata = {"name": "fault", "namespace": "lab"}
    fault = NetworkFault.parse(
        {"metadata": metadata, "spec": {"duration": "1s", **spec}, "status": {"seed": seed}}
    )
    FAULT.choose(fault, scope, ())
    return fault


def edges(fault: NetworkFault) -> str:
    return " ".join(edge.source + edge.target for edge in fault.status.edges)


@pytest.mark.parametrize(
    ("spec", "expected", "links"),
    [
        ({"between": [LEADER, B]}, "ab ba", ["link", "between a and b"]),
        ({"of": LEADER, "towards": B}, "ab", ["link", "from a to b"]),
        ({"of": LEADER}, "ab ac ba ca", ["links", "a with b and c"]),
        ({"of": LEADER, "direction": "in"}, "ba ca", ["links", "from b and c", "to a"]),
        ({"of": LEADER, "peers": "clients"}, "ad da", ["link", "between a and d"]),
        ({"of": B, "peers": "all", "direction": "out"}, "ba bc bd", ["links", "from b", "to a, c and d"]),
        ({"of": {"role": "followers"}}, "ab ac ba bc ca cb", ["b and c", "all other"]),
        ({"mode": "all"}, "ab ac ba bc ca cb", ["among a, b and c"]),
    ],
)
def test_sides_and_direction_choose_the_edges(spec: dict[str, Any], expected: str, links: list[Fact]) -> None:
    fault = chosen(**spec, rate="1Mbit")
    assert edges(fault) == expected
    assert_mentions(FAULT.describe(fault), *links, "rate 1Mbit")


def test_two_followers_are_never_the_same_one() -> None:
    assert {edges(chosen(seed, between=[FOLLOWER, FOLLOWER])) for seed in range(20)} == {"bc cb"}


@pytest.mark.parametrize(("follow", "expected"), [(True, "cb"), (False, "ab")])
def test_only_a_followed_role_moves(follow: bool, expected: str) -> None:
    fault = chosen(of=LEADER | {"follow": follow}, towards=B)
    FAULT.choose(fault, replace(SCOPE, leader="c"), ())
    assert edges(fault) == expected


def test_packets_are_shaped_where_they_arrive() -> None:
    ((node, injection),) = FAULT.injections(chosen(of=LEADER, towards=B, rate="1Mbit"), PODS).items()
    assert (node, injection.pods) == ("node-b", (ShapedPod(PODS["b"].ref, (("fd00::a",),)),))


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"between": [B, B]}, "b is at both ends"),
        ({"mode": "all", "maxAffected": 2}, "maxAffected"),
        ({"of": B, "rate": "2Gbit"}, "between 8kbit and 1Gbit"),
        ({"of": B, "loss": {"percent": "90", "bursts": {"length": 3}}}, "up to 75"),
    ],
)
def test_impossible_faults_are_refused(spec: dict[str, Any], message: str) -> None:
    with pytest.raises(Refusal, match=message):
        chosen(**spec)


def test_the_status_says_what_tcp_hides() -> None:
    assert "sees only delay" in chosen(of=B, duplicate={"percent": "5"}).status.remarks[0]


@pytest.mark.parametrize(
    ("effect", "counter", "text", "as_requested"),
    [
        ("delay", Counter(10, 10, 10, 0.119), Mentioning("11.9 ms", "10 packets", absent="requested"), True),
        ("delay", Counter(10, 10, 10, 0.121), Mentioning("12.1 ms", "10 packets", "10 ms requested"), False),
        ("loss", Counter(1000, 95), "9.5 % of 1,000 packets lost", True),
        ("loss", Counter(1000, 80), Mentioning("8 %", "1,000 packets", "lost", "10 % requested"), False),
        ("loss", Counter(), "no matching traffic", None),
        ("loss", Counter(10, 1, overflow=2), Mentioning("2 packets", "lost", "keep up"), False),
        ("rate", Counter(99, 0, 990_000, 1), "0.99 Mbit/s while saturated", True),
        ("rate", Counter(99), Mentioning("99 packets", "too few", "1.00 Mbit/s"), None),
    ],
)
def test_figures_say_what_was_achieved(
    effect: str, counter: Counter, text: Mentioning | str, as_requested: bool | None
) -> None:
    specs = {"delay": {"time": "10ms"}, "loss": {"percent": "10"}, "rate": "1Mbit"}
    fault = chosen(of=B, **{effect: specs[effect]})
    fault.status.counts = [make_effect_count("node", "epoch", effect, counter)]
    assert list(compute_figures(fault))[-1] == (text, as_requested)


@pytest.mark.parametrize(("seen", "matched"), [((), None), ((0, 0), False), ((0, 3), True)])
def test_the_record_says_whether_any_traffic_matched(seen: tuple[int, ...], matched: bool | None) -> None:
    fault = chosen(of=B, loss={"percent": "1"})
    fault.status.counts = [
        make_effect_count(f"n{n}", "epoch", "loss", Counter(packets)) for n, packets in enumerate(seen)
    ]
    assert observe_fault(fault).record.matched_traffic is matched


def test_two_sides_with_the_same_labels_never_draw_the_same_pod() -> None:
    side = {"labels": {"app": "web"}, "mode": "one"}
    scope = replace(SCOPE, labels=dict.fromkeys("bc", side["labels"]))
    assert {edges(chosen(seed, scope, between=[side, side])) for seed in range(20)} == {"bc cb"}


@pytest.mark.parametrize(
    ("running", "control", "holds"),
    [("b", "ok", True), ("b", "nxdomain", False), ("", "ok", False)],
    ids=["only the test fails", "every lookup fails", "no pod runs"],
)
async def test_a_dns_fault_is_proven_only_beside_a_lookup_that_succeeds(
    running: str, control: str, holds: bool
) -> None:
    agents = Mock(post=AsyncMock(return_value=Outcomes(("nxdomain", control))))
    pods = {name: PODS[name] for name in running}
    assert (await proof._prove_dns(agents, chosen(of=B), pods, "nxdomain")).holds == holds


@pytest.mark.parametrize(
    ("outcomes", "holds"), [(["reset", "timeout"], True), (["reset", "ok"], False), (["timeout"], False)]
)
async def test_a_reset_is_proven_if_a_connection_is_reset_and_none_survives(
    monkeypatch: pytest.MonkeyPatch, outcomes: list[str], holds: bool
) -> None:
    monkeypatch.setattr(proof.probes, "connect", AsyncMock(return_value=list(enumerate(outcomes))))
    problems = await proof._find_missing_resets(Mock(), chosen(of=B, reset={}), [])
    assert (not problems) == holds
