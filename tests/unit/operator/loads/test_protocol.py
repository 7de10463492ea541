"""Which systems take a Locust file, and what a scenario may then expect, before anything is deployed."""

from typing import Any

import pytest
import yaml

from faultlab_cli.errors import CliError
from faultlab_cli.simulated.world import get_simulated_cluster
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.resource import Scenario

from tests.support import ROOT
from tests.support.sentences import assert_mentions

SELECTOR = {"matchLabels": {"app": "carts"}}
SERVICE = {"selector": SELECTOR, "speaks": "tcp", "service": {"name": "carts", "port": 6379}}
RECOVERED = {"check": "recovered", "atMost": "5s"}


def build_scenario(kind: str, system: dict[str, Any], *expect: dict[str, str]) -> Scenario:
    """Returns the example with another system and other expectations."""
    document = yaml.safe_load((ROOT / "examples/redis-py/scenario.yaml").read_text())
    spec = document["spec"]
    spec["systems"] = [{"kind": kind, "metadata": {"name": "carts"}, "spec": system}]
    spec["load"] |= {"system": {"kind": kind, "name": "carts"}, "locustfile": {"inline": "code"}}
    spec["expect"] = list(expect) or None
    return Scenario.parse(document)


@pytest.mark.parametrize(
    ("kind", "invariant"), [("RaftCluster", "invariants"), ("ShardedStore", "singleOwner")]
)
def test_a_store_under_a_locustfile_has_the_checks_of_a_service_and_of_its_members(
    kind: str, invariant: str
) -> None:
    expect = [RECOVERED, {"check": "leaderChanged"}, {"anomaly": "leaderDisrupted"}, {"check": invariant}]
    assert find_unsupported_expectations(build_scenario(kind, {}, *expect)) == []
    assert find_unsupported_expectations(build_scenario(kind, {})) == []


@pytest.mark.parametrize(
    "entry",
    [{"check": "linearizable"}, {"check": "failover", "atMost": "2s"}, {"check": "refused", "atMost": "0.1"}],
)
def test_a_check_of_the_labs_own_operations_is_refused(entry: dict[str, str]) -> None:
    (error,) = find_unsupported_expectations(build_scenario("ShardedStore", {}, RECOVERED, entry))
    assert_mentions(error, "expect[1]", entry["check"], "leave locustfile out", "errorRate")


def test_a_service_has_no_leader_to_check() -> None:
    scenario = build_scenario("ExistingSystem", SERVICE, RECOVERED, {"check": "leaderChanged"})
    (error,) = find_unsupported_expectations(scenario)
    assert_mentions(error, "leaderChanged", "service")


@pytest.mark.parametrize(
    ("kind", "system", "words"),
    [
        ("QuorumStore", {}, ["QuorumStore", "leave locustfile out", "RaftCluster", "ShardedStore"]),
        ("ExistingSystem", {"selector": SELECTOR, "speaks": "redis"}, ["speaks: tcp", "service"]),
    ],
)
def test_other_stores_refuse_a_locustfile_with_a_way_out(
    kind: str, system: dict[str, Any], words: list[str]
) -> None:
    (error,) = find_unsupported_expectations(build_scenario(kind, system, RECOVERED))
    assert_mentions(error, *words)


def test_the_simulation_does_not_ignore_a_locustfile() -> None:
    with pytest.raises(CliError, match="Locust file"):
        get_simulated_cluster(build_scenario("RaftCluster", {}, RECOVERED))
