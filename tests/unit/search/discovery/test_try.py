"""`faultlab try` proposes valid scenarios for what it finds, and `faultlab run` takes them in turn."""

from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_cli.errors import CliError
from faultlab_cli.runs.scenario_file import load_series
from faultlab_search.discovery.inventory import Inventory, build_inventory
from faultlab_search.find.experiments import NO_ERRORS
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.trials import TrialBuilder
from faultlab_search.proposals.output import describe_plan, write_plan
from faultlab_search.proposals.plan import build_plan

from tests.support import ROOT
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.search.discovery.objects import build_full_plan, fault_of, validated
from tests.unit.search.find.fakes import make_shop

SHOP = list(yaml.safe_load_all((ROOT / "examples/shop/shop.yaml").read_text()))


def inventory(documents: list[Any]) -> Inventory:
    return build_inventory(SHOP[0], documents)


def changed(name: str) -> tuple[list[Any], dict[str, Any]]:
    """A copy of the shop, and in it the template of one Deployment."""
    documents = deepcopy(SHOP)
    (found,) = (d for d in documents if (d["kind"], d["metadata"]["name"]) == ("Deployment", name))
    return documents, found["spec"]["template"]


def faults(found: Inventory, *optional: str) -> dict[str, Any]:
    """The fault of each proposed scenario, once all its parts have proven valid."""
    return {
        name: fault_of(spec) for name, spec in validated(build_full_plan(found, optional=optional)).items()
    }


def test_the_shop_gets_a_scenario_for_each_of_its_parts_and_the_kills_come_last() -> None:
    proposed = faults(inventory(SHOP), "cache")
    assert (
        " ".join(proposed)
        == "slow-database starve-web cut-cache restart-web kill-web kill-cache kill-database"
    )
    assert proposed["kill-web"]["target"] == {"labels": {"app": "web"}, "mode": "one"}


@pytest.mark.parametrize(
    ("disposable", "restarts"),
    [([], []), (["web"], ["restart-web", "kill-web"]), (["cache"], ["kill-cache"])],
)
def test_a_scenario_that_restarts_a_workload_is_written_only_with_permission(
    disposable: list[str], restarts: list[str]
) -> None:
    plan = build_plan(inventory(SHOP), disposable=disposable)
    assert list(validated(plan)) == ["slow-database", "starve-web", "cut-cache", *restarts]
    assert Mentioning("kill-database", "add --disposable database") in plan.remarks


def test_a_liveness_probe_needs_the_same_permission_and_a_plan_without_scenarios_is_an_error() -> None:
    documents, template = changed("web")
    template["spec"]["containers"][0]["livenessProbe"] = {"httpGet": {"port": 8080}}
    with pytest.raises(CliError, match=r"cut-cache.*add --disposable web"):
        build_plan(inventory(documents))


def test_one_permission_cannot_go_to_two_workloads_of_one_name() -> None:
    documents, _ = changed("cache")
    (cache,) = (doc for doc in documents if (doc["kind"], doc["metadata"]["name"]) == ("Deployment", "cache"))
    cache["kind"] = "StatefulSet"
    cache["metadata"]["name"] = "web"
    with pytest.raises(CliError, match=r"(?=.*Deployment web)(?=.*StatefulSet web).*have one name"):
        build_plan(inventory(documents), disposable=["web"])


def test_requests_may_need_a_redis_of_any_name_unless_it_is_optional() -> None:
    needed = validated(build_plan(inventory(SHOP)))["cut-cache"]["expect"]
    assert "errorRate" not in [bound["check"] for bound in needed]
    assert NO_ERRORS in validated(build_plan(inventory(SHOP), optional=["cache"]))["cut-cache"]["expect"]


def test_a_shape_that_find_has_too_gets_the_same_faults_and_the_same_time_to_recover() -> None:
    shop = make_shop()
    planned = {found.title: found for found in list_experiments(shop, None, allows_data_loss=True)}
    proposed = validated(build_full_plan(inventory(SHOP)))
    for name in ("restart-web", "kill-web", "kill-database"):
        trial = TrialBuilder(shop).build(planned[proposed[name]["title"]], 0)
        assert proposed[name]["timeline"] == trial.timeline
        assert {"check": "recovered", "atMost": f"{trial.recovery_s}s"} in proposed[name]["expect"]
    assert planned.keys().isdisjoint(proposed[name]["title"] for name in ("slow-database", "starve-web"))


def test_a_rollout_is_not_blamed_for_keep_alive_races() -> None:
    assert NO_ERRORS in validated(build_full_plan(inventory(SHOP)))["restart-web"]["expect"]


@pytest.mark.parametrize("names", [{"optional": ["web"]}, {"optional": ["cash"]}, {"disposable": ["cash"]}])
def test_an_option_must_name_a_suitable_workload(names: dict[str, Any]) -> None:
    with pytest.raises(CliError, match=f"--{next(iter(names))}.*expected a"):
        build_plan(inventory(SHOP), **names)


def test_pods_in_two_zones_get_a_real_zone_cut() -> None:
    label, web = "topology.kubernetes.io/zone", {"name": "web-1", "kind": "ReplicaSet", "controller": True}
    nodes = [{"kind": "Node", "metadata": {"name": zone, "labels": {label: zone}}} for zone in "ab"]
    metadata = {"labels": {"app": "web", "pod-template-hash": "1"}, "ownerReferences": [web]}
    pods = [
        {"kind": "Pod", "metadata": {"name": zone, **metadata}, "spec": {"nodeName": zone}} for zone in "ab"
    ]
    assert faults(inventory([*SHOP, *pods, *nodes]), "cache")["cut-zone-web"]["topology"]["type"] == "zones"


def test_stores_without_a_front_are_loaded_directly() -> None:
    stores = [manifest for manifest in SHOP if manifest["metadata"]["name"] == "cache"]
    assert faults(inventory(stores))["kill-cache"]["target"] == {"role": "any"}


def test_it_says_what_it_leaves_out_and_what_is_still_needed() -> None:
    documents, template = changed("cache")
    template["spec"]["hostNetwork"] = True
    found = inventory(documents)
    text = "\n".join(describe_plan(found, build_full_plan(found), Path("f.yaml"), " --context c"))
    assert_mentions(text, "Left out: Deployment cache", "node's own network")
    assert "cut-cache" not in text
    assert "kubectl label namespace shop faultlab.dev/chaos=enabled" in text
    assert "faultlab run f.yaml --context c --locustfile" in text
    assert "faultlab find shop --context c --locustfile" in text


def test_an_empty_namespace_and_an_unknown_service_are_errors() -> None:
    with pytest.raises(CliError, match=r"nothing to test.*shop"):
        build_full_plan(inventory([]))
    with pytest.raises(CliError, match="shop:80, database:5432, cache:6379"):
        build_full_plan(inventory(SHOP), "shop:81")


def test_a_file_is_replaced_only_on_request(tmp_path: Path) -> None:
    plan, file = build_full_plan(inventory(SHOP)), tmp_path / "mine.yaml"
    file.write_text("mine")
    with pytest.raises(CliError, match="--force"):
        write_plan(plan, file, overwrite=False)
    assert file.read_text() == "mine"
    write_plan(plan, file, overwrite=True)
    assert load_series(file, None) == list(plan.scenarios)
    assert load_series(file, "kill-web") == [plan.scenarios[-3]]
    with pytest.raises(CliError, match=r"no such Scenario.*slow-database"):
        load_series(file, "kill")
