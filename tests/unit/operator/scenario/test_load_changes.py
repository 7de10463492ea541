"""A scenario's changes of its load: what is refused, and how they reach the load."""

from typing import Any

import pytest

from faultlab.contract.load import Arrival, Keys, Mix
from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.loads.offers import build_offer
from faultlab_operator.loads.pod import build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.scenario.collection.capacity import _estimate_operations
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.load_changes import build_load_patch, find_load_errors
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.spec_patches import build_changed_manifests

from tests.support.sentences import Mentioning

STORE = {"kind": "ShardedStore", "name": "demo"}
COUNTERS = {"mix": {"read": 10, "write": 0, "incr": 90}}


def change(spec: dict[str, Any], at: str = "1s", called: str | None = None, **fields: Any) -> dict[str, Any]:
    return {"at": at, "system": {"kind": "LoadTest", "name": called}, "spec": spec, **fields}


def parse(*changes: dict[str, Any], load: dict[str, Any] | None = None, **fields: Any) -> Scenario:
    spec = {
        "systems": [{"kind": "ShardedStore", "metadata": {"name": "demo"}}],
        "load": {"system": STORE, "mix": {"read": 50, "write": 50}, **(load or {})},
        "changes": list(changes),
        "expect": [{"check": "linearizable"}],
        **fields,
    }
    metadata = {"name": "incident", "namespace": "lab", "uid": "1"}
    return Scenario.parse(
        {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": metadata, "spec": spec}
    )


def patch_load(scenario: Scenario, *patches: dict[str, Any]) -> LoadTest:
    manifest = build_load_manifest(scenario, 1)
    for patch in ({"metadata": {"uid": "0123456789"}}, *patches):
        manifest = apply_merge_patch(manifest, patch)
    return LoadTest.parse(manifest)


@pytest.mark.parametrize("name", [None, "demo", "incident", "incident-run"])
def test_the_load_may_be_called_like_its_system_or_its_scenario(name: str | None) -> None:
    scenario = parse(change(COUNTERS, called=name))
    assert list(find_load_errors(scenario)) == build_changed_manifests(scenario) == []


@pytest.mark.parametrize(
    ("scenario", "words"),
    [
        (parse(change(COUNTERS, called="other")), ("changes[0]", "other")),
        (parse(change({"workers": 2, "keys": {"valueBytes": 9}})), ("workers", "keys.valueBytes")),
        (parse(change(COUNTERS), load={"client": {"inline": "pass"}}), ("client", "mix")),
        (parse(change({"keys": {"count": 9}}), load={"mix": None}), ("changes[0]", "load.mix")),
        (parse(load={"keys": {"prefix": "shop"}}, systems=[]), ("load.keys.prefix", "demo")),
        (
            parse(
                load={"system": {"kind": "ExistingSystem", "name": "db"}, "keys": {"prefix": "shop"}},
                systems=[{"kind": "ExistingSystem", "metadata": {"name": "db"}}],
            ),
            ("load.keys.prefix", "db"),
        ),
    ],
)
def test_what_a_load_cannot_do_is_refused_by_name(scenario: Scenario, words: tuple[str, ...]) -> None:
    assert list(find_load_errors(scenario)) == [Mentioning(*words)]


def test_a_check_can_name_only_a_phase_that_exists() -> None:
    expect = [{"check": "refused", "during": "rush", "atMost": "0.05"}]
    assert find_unsupported_expectations(parse(change(COUNTERS, name="rush"), expect=expect)) == []
    errors = find_unsupported_expectations(parse(change(COUNTERS, name="calm"), expect=expect))
    assert errors == [Mentioning("expect[0]", "rush", "calm")]


def test_each_change_builds_on_the_earlier_ones_and_is_offered_as_its_phase() -> None:
    scenario = parse(
        change({"keys": {"firstHotKey": 3}, "arrival": {"mode": "closedLoop"}}, "9s"),
        change(COUNTERS, name="rush"),
        load={"keys": {"count": 9}, "arrival": {"mode": "constantRate", "operationsPerSecond": 50}},
    )
    first, second = (build_load_patch(scenario.spec, applied) for applied in (0, 1))
    assert build_offer(patch_load(scenario, first), "sharded").phase == "rush"
    offer = build_offer(patch_load(scenario, first, second), "sharded")
    assert (offer.phase, offer.arrival) == ("changes.0", Arrival())
    assert (offer.mix, offer.keys) == (Mix(10, 0, incr=90), Keys(9, first_hot_key=3))


def test_a_patch_by_somebody_else_is_not_passed_off_as_planned() -> None:
    scenario = parse(change(COUNTERS, name="rush"))
    load = patch_load(scenario, {"spec": {"users": 3}}, build_load_patch(scenario.spec, 0))
    assert build_offer(load, "sharded").phase is None


def test_the_load_knows_its_prefix_and_all_its_mixes_from_the_start() -> None:
    scenario = parse(change({"users": 3}), change(COUNTERS, "2s"), load={"keys": {"prefix": "shop"}})
    assert list(find_load_errors(scenario)) == []
    config = build_load_config(patch_load(scenario), (), 1)
    assert (config.key_prefix, config.planned_mixes) == ("shop-", (Mix(10, 0, incr=90),))


def test_a_prefix_does_not_change_the_default_mix() -> None:
    scenario = parse(load={"keys": {"prefix": "shop"}, "mix": None})
    assert build_load_config(patch_load(scenario), (), 1).mix.append


def test_the_size_of_the_history_is_estimated_from_the_rates_of_all_phases() -> None:
    arrival = {"mode": "constantRate", "operationsPerSecond": 10}
    scenario = parse(change({"arrival": {"operationsPerSecond": 1000}}, "20s"), load={"arrival": arrival})
    assert _estimate_operations(scenario.spec) == 10 * (5 + 20) + 1000 * 5
