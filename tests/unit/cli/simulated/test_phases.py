"""A load in phases, from the manifest to the verdict, in virtual time."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml
from rich.console import Console

from faultlab_cli.errors import CliError
from faultlab_cli.runs.scenario_file import load_scenario
from faultlab_cli.simulated.run import simulate_scenario

from tests.e2e.recount import discrepancies

pytestmark = pytest.mark.slow

SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: phases}
spec:
  systems:
    - {kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 3}}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 4
    arrival: {mode: constantRate, operationsPerSecond: 20}
    mix: {read: 50, write: 50}
    keys: {count: 3, prefix: shop}
  warmUp: {duration: 1s}
  changes:
    - {at: 0s, name: calm}
    - at: 3s
      name: rush
      system: {kind: LoadTest, name: demo}
      spec: {arrival: {operationsPerSecond: 60}, mix: {write: 0, incr: 50}, keys: {count: 5}}
    - {at: 6s, system: {kind: LoadTest}, spec: {arrival: {operationsPerSecond: 10}, mix: {incr: 0}}}
  settle: 1s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: throughput, during: rush, relativeTo: calm, atLeast: "2.8", atMost: "3.2"}
    - {check: throughput, during: calm, atLeast: "40"}
    - {check: availability, during: rush, atLeast: "0.99"}
"""


def simulate(folder: Path, **fields: Any) -> dict[str, Any]:
    document = yaml.safe_load(SCENARIO)
    document["spec"] |= fields
    path = folder / "scenario.yaml"
    path.write_text(yaml.safe_dump(document))
    simulate_scenario(load_scenario(path), namespace=None, out=folder / "out", seed=1, console=Console())
    verdict: dict[str, Any] = json.loads((folder / "out/verdict.json").read_text())
    return verdict


def test_each_phase_has_its_own_traffic_and_its_own_checks(tmp_path: Path) -> None:
    verdict = simulate(tmp_path)
    not_passed = {check["name"]: check["result"] for check in verdict["checks"] if check["result"] != "pass"}
    assert (verdict["verdict"], not_passed) == ("Fail", {"throughput during calm": "fail"})
    assert discrepancies(tmp_path / "out", verdict) == []
    assert sum("the phase" in sentence for sentence in verdict["story"]) == 2
    assert "phase rush" in (tmp_path / "out/report.html").read_text()
    history = [json.loads(line) for line in (tmp_path / "out/history.ndjson").read_text().splitlines()]
    invoked = [event for event in history if event["type"] == "invoke"]
    written = sorted({event["key"] for event in invoked if event["f"] != "read"})
    assert written == [*(f"shop-c{number}" for number in range(5)), "shop-k0", "shop-k1", "shop-k2"]
    assert [event["key"] for event in invoked[-len(written) :]] == written


def test_a_phase_whose_rate_was_not_offered_does_not_pass(tmp_path: Path) -> None:
    load = yaml.safe_load(SCENARIO)["spec"]["load"] | {"users": 1}
    rush = {"arrival": {"operationsPerSecond": 5000}}
    changes = [{"at": "1s", "name": "rush", "system": {"kind": "LoadTest"}, "spec": rush}]
    expect = [{"check": "errorRate", "during": "rush", "atMost": "0.05"}]
    verdict = simulate(tmp_path, load=load, changes=changes, settle="3s", expect=expect)
    assert (verdict["verdict"], verdict["checks"][0]["result"]) == ("Inconclusive", "unknown")
    assert "of the phase's 5,000 operations/s" in verdict["checks"][0]["message"]


def test_a_bound_that_a_phase_breaks_before_the_fault_fails(tmp_path: Path) -> None:
    cut = {"topology": {"type": "isolate", "with": {"role": "follower"}}, "duration": "1s"}
    verdict = simulate(
        tmp_path,
        changes=[{"at": "0s", "name": "calm"}, {"at": "4s", "name": "late"}],
        timeline=[{"at": "5s", "fault": {"kind": "NetworkPartition", "spec": cut}}],
        minimumOperationsPerFault=10,
        expect=[{"check": "p99", "during": "calm", "atMost": "1ms"}],
    )
    assert verdict["checks"][0]["result"] == "fail"


def test_a_fault_in_a_phase_without_writes_is_not_taken_for_an_outage(tmp_path: Path) -> None:
    load = yaml.safe_load(SCENARIO)["spec"]["load"]
    load["arrival"]["operationsPerSecond"] = 250
    cut = {"topology": {"type": "isolate", "with": {"role": "follower"}}, "duration": "1s"}
    verdict = simulate(
        tmp_path,
        load=load,
        changes=[
            {"at": "500ms", "system": {"kind": "LoadTest"}, "spec": {"mix": {"write": 0}}},
            {"at": "3s", "system": {"kind": "LoadTest"}, "spec": {"mix": {"write": 50}}},
        ],
        timeline=[{"at": "1s", "fault": {"kind": "NetworkPartition", "spec": cut}}],
        minimumOperationsPerFault=10,
        expect=[{"check": "unavailability", "atMost": "1s"}],
    )
    assert verdict["checks"][0]["result"] == "unknown"


@pytest.mark.parametrize(
    ("fields", "word"),
    [
        ({"expect": [{"check": "throughput", "during": "storm", "atLeast": "1"}]}, "no phase"),
        ({"changes": [{"at": "1s", "name": "rush"}, {"at": "2s", "name": "rush"}]}, "same name"),
        ({"changes": [{"at": "1s", "name": "settle"}]}, "another name"),
    ],
)
def test_phases_with_bad_names_are_refused(tmp_path: Path, fields: dict[str, Any], word: str) -> None:
    with pytest.raises(CliError, match=word):
        simulate(tmp_path, **{"expect": [{"check": "linearizable"}], **fields})


def test_a_change_that_leaves_an_invalid_load_is_refused_before_the_run(tmp_path: Path) -> None:
    changes = [{"at": "1s", "system": {"kind": "LoadTest"}, "spec": {"keys": {"firstHotKey": 3}}}]
    with pytest.raises(CliError, match="firstHotKey"):
        simulate(tmp_path, changes=changes, expect=[{"check": "linearizable"}])
