"""The faults under which no request may fail, and what a search says about dependencies."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

from faultlab_search.find.experiments import NO_ERRORS
from faultlab_search.find.fingerprints import compute_fingerprints
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.trials import TrialBuilder

from tests.unit.search.find.fakes import INCONCLUSIVE, PASS, Lab, fail, get_bounds, has_fault, make_shop


def test_no_request_may_fail_under_a_skew_or_while_an_optional_workload_is_away() -> None:
    shop = replace(make_shop(), optional=["cache"])
    strict = {
        (experiment.shape.name, experiment.target)
        for experiment in list_experiments(shop, PASS, allows_data_loss=True)
        if NO_ERRORS in TrialBuilder(shop).build(experiment, 0).expect and experiment.shape.name != "rollout"
    }
    assert strict == {
        *((shape, "web → cache") for shape in ("reset", "partition", "loseResponse")),
        *((shape, "cache") for shape in ("kill", "pause", "longOutage", "vanish")),
        *(("clockSkew", name) for name in ("web", "cache", "database")),
    }


def test_the_reproducer_of_an_optional_dependency_has_the_bound(tmp_path: Path) -> None:
    lab = Lab(tmp_path)
    lab.behave = lambda spec: (
        fail("errorRate") if NO_ERRORS in spec["expect"] and has_fault(spec, "cache", "reset") else PASS
    )
    (finding,) = lab.search(replace(make_shop(), optional=["cache"]), budget_s=900).findings
    assert "--optional" in finding.rule
    assert NO_ERRORS in lab.read_reproducer()["expect"]


def test_a_search_is_continued_only_with_the_same_optional_workloads() -> None:
    choices = ([], ["cache"], ["cache", "bank"], ["bank", "cache"])
    kube = SimpleNamespace(origin="kind", find=lambda _: None)
    subjects = [replace(make_shop(), optional=choice) for choice in choices]
    none, one, two, reordered = (compute_fingerprints(kube, subject) for subject in subjects)
    assert none != one != two == reordered


def test_the_summary_lists_failing_endpoints_and_proposes_the_option_only_for_the_cache(
    tmp_path: Path,
) -> None:
    lab = Lab(tmp_path, lambda _: replace(PASS, failed_endpoints=["GET /products"]))
    lines = [note for note in lab.search(make_shop(), budget_s=900).notes if note.startswith("While")]
    assert lines == [
        "While web → database failed, so did GET /products. If that is a bug, add --optional database.",
        "While web → cache failed, so did GET /products. If that is a bug, add --optional cache.",
    ]


def test_a_token_may_expire_while_a_clock_is_moved(tmp_path: Path) -> None:
    lab = Lab(tmp_path)
    lab.search(make_shop(), budget_s=1500, allows_data_loss=True)
    specs = {label: scenario["spec"] for label, scenario in zip(lab.labels, lab.scenarios, strict=True)}
    assert get_bounds(specs["kill"], "noFalseRejections")
    assert not get_bounds(specs["clock"], "noFalseRejections")


def test_a_program_without_workers_costs_one_run_and_no_health_check(tmp_path: Path) -> None:
    refused = replace(
        INCONCLUSIVE,
        doubts=["notInjected"],
        lacks_workers=True,
        reasons=["no workers", "more"],
        has_recovered=False,
    )
    lab = Lab(tmp_path, lambda spec: refused if has_fault(spec, "killChild") else PASS)
    results = lab.search(make_shop(), budget_s=900)
    (result,) = (result for result in results.experiments if result.shape == "killChild")
    assert (result.suitable, result.reason, results.exit_code) == (False, "no workers", 0)
    assert lab.labels.count("killChild") == 1
    assert lab.labels[lab.labels.index("killChild") + 1] != "health"
