"""The scenarios that the lab brings along: each passes, and shows what it says that it shows."""

import csv
import json
import re
import subprocess
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from faultlab.history.operations import pair_events
from faultlab.history.reading import read_events
from faultlab_cli.world.images import list_scenario_images
from faultlab_operator.systems.locks.resource import LockComparisonSpec

from tests.e2e.lab import NEEDS_A_CORE, ROOT, Lab
from tests.e2e.proof import ALSO_ON_KIND, RUN_TIMEOUT_S, passes

pytestmark = pytest.mark.e2e
SCENARIOS = sorted((ROOT / "chaos" / "scenarios").glob("*.yaml"))
MAIN_SYSTEMS = re.compile(r"\bkind: (RaftCluster|LockComparison|ShardedStore)\b")
OF_A_SYSTEM = frozenset(
    {
        "etcd-leader-partition",
        "lock-holder-pauses",
        "partition-during-a-move",
        "raft-node-loss",
    }
)
"""One of each system: what CI tries on a cluster, beside `raft-distributed-load` in its own module."""
OF_A_FAMILY = frozenset(
    {
        *OF_A_SYSTEM,
        "celebrity-reads",
        "paxos-duelling-proposers",
        "raft-leader-paused",
        "raft-clock-jump",
        "redis-sentinel-split-brain",
        "redlock-clock-jump",
        "redlock-forgets",
    }
)
"""The others differ from these in some line; `make soak` runs them all. The demo has its own module."""
ESSENTIAL = frozenset({"celebrity-reads", "lock-holder-pauses"})
"""What `make test` runs beside the demo."""
EXTENDED = frozenset(
    {
        "fallacy-bandwidth",
        "flapping-link-no-prevote",
        "lock-libraries",
        "mysql-lost-update",
        "postgres-fenced",
        "multi-leader-last-writer-wins",
        "quorum-sloppy",
        "redis-power-failure",
        "retry-charges-twice",
        "raft-leader-lies",
        "raft-lossy-network",
        "timestamps-mislead",
        "saga-late-step",
        "two-phase-commit-blocks",
    }
)
"""One of each further family, which `make extended` runs."""
CLIENTS = frozenset({"stranger"})
"""Deployments that use a server's image only for its command-line client."""
CERTAIN = frozenset({"lock-holder-pauses", "redlock-clock-jump", "redlock-forgets"})
"""The scenarios whose anomaly has to appear in 100 of 100 runs."""


def _lost_writes(verdict: dict[str, Any]) -> None:
    (check,) = (check for check in verdict["checks"] if check["name"] == "anomaly acknowledgedWritesLost")
    assert check["evidence"], "which writes are gone has to be shown"
    assert "after the network was healed" in check["message"]


def _lost_update(verdict: dict[str, Any]) -> None:
    (check,) = (check for check in verdict["checks"] if check["check"] == "snapshotIsolation")
    assert check["evidence"]["anomaly"] == "P4 (lost update)"


def _minority_waits(verdict: dict[str, Any]) -> None:
    for lock in ("redis", "redlock", "etcd", "raft"):
        waited = (
            rf"{lock}: at .* locks-{lock}-clients .* after waiting .*; "
            rf"meanwhile locks-{lock}-holder got it \d+ times"
        )
        assert any(re.match(waited, sentence) for sentence in verdict["story"])


def _safety_of_each_lock(verdict: dict[str, Any]) -> None:
    """Rows 1, 4 and 5 are the pause, the restart and the clocks."""
    assert not verdict["lesson"].get("cause"), "the table says what each fault did"
    found = {}
    for part in verdict["parts"]:
        cells = list(enumerate(part["lock"]["faults"], start=1))
        assert [cell["state"] != "notTested" and cell["recovered"] for _, cell in cells] == [True] * 8
        counts = ("overlaps", "lateWritesAccepted", "lateWritesRefused")
        found[part["name"]] = [[row for row, cell in cells if cell[count]] for count in counts]
    assert found == {
        "redis": [[4, 5], [1, 4, 5], []],
        "redlock": [[4, 5], [1, 4, 5], []],
        "etcd": [[], [], [1]],
        "raft": [[5], [], [1, 5]],
    }


def _shard_by_shard(verdict: dict[str, Any]) -> None:
    assert any(
        re.match(r"Shard \d+: demo-\d took over from demo-3", story_line) for story_line in verdict["story"]
    )


def _names_its_programs(verdict: dict[str, Any]) -> None:
    """Servers report the pinned version, or the verdict says which other one ran."""
    reported = {program for programs in verdict["programs"].values() for program in programs.split(", ")}
    assert reported or not verdict["leaderAfter"]
    servers = [
        system for system in verdict["settings"]["systems"] if system["metadata"]["name"] not in CLIENTS
    ]
    for image in list_scenario_images({"spec": {**verdict["settings"], "systems": servers}}):
        if verdict["settings"].get("load", {}).get("client"):
            assert image in reported
        if pinned := re.search(r"\b(redis|etcd):v?([\d.]+)", image):
            other = re.search(rf"{re.escape(image)} runs (\w+ [\d.]+)", " ".join(verdict["substitutions"]))
            assert (other[1] if other else " ".join(pinned.groups())) in reported


def _assert_locust_agrees_with_the_history(out: Path, backends: set[str]) -> None:
    """Locust's table, as its dashboard served it, has every acquire, write and release of every backend."""
    names = {"acquire": "acquire", "guarded": "write", "release": "release"}
    requests: Counter[tuple[str, str]] = Counter()
    failures: Counter[tuple[str, str]] = Counter()
    for operation in pair_events(read_events(out / "history.ndjson")):
        if operation.f in names:
            row = str(operation.key), names[operation.f]
            requests[row] += 1
            failed = operation.outcome != "ok" or bool(operation.error)
            failures[row] += failed or (operation.f == "guarded" and not operation.result[2])
    with (out / "locust-requests.csv").open() as table:
        rows = {(row["Type"], row["Name"]): row for row in csv.DictReader(table) if row["Type"]}
    assert rows.keys() == {(backend, name) for backend in backends for name in names.values()}
    assert {key: int(row["Request Count"]) for key, row in rows.items()} == requests
    assert {key: int(row["Failure Count"]) for key, row in rows.items()} == failures
    assert all(float(row["Max Response Time"]) > 0 for row in rows.values())


def _expect_phrases(*phrases: str) -> Callable[[dict[str, Any]], None]:
    def check(verdict: dict[str, Any]) -> None:
        for phrase in phrases:
            assert any(re.search(phrase, sentence) for sentence in verdict["story"]), verdict["story"]

    return check


SHOWS: dict[str, Callable[[dict[str, Any]], None]] = {
    "two-phase-commit-blocks": _expect_phrases("the stock row for .* stayed locked", "was aborted"),
    "two-phase-commit-restart": _expect_phrases("was still prepared"),
    "two-phase-commit-recovers": _expect_phrases("was committed", "was aborted"),
    "saga-orchestrator-killed": _expect_phrases("last command again", "was asked again to refund"),
    "saga-late-step": _expect_phrases("had been compensated already"),
    "outbox-skips": _expect_phrases("was still unsent after row"),
    "broker-power-failure": _expect_phrases("The broker lost messages that it had confirmed"),
    "log-retention": _expect_phrases("projector-0 asked its log for offset"),
    "redis-sentinel-split-brain": _lost_writes,
    "mysql-lost-update": _lost_update,
    "nats-power-failure": _expect_phrases("unsynced writes .* lost in 1 crash", "was the leader at the end"),
    "mongodb-rollback": _expect_phrases("took over from mongodb-"),
    "lock-partition": _minority_waits,
    "lock-showdown": _safety_of_each_lock,
    "partition-during-a-move": _shard_by_shard,
}
"""Further assertions on the verdicts of some scenarios, beyond the Pass."""


def _needs_several_nodes(scenario: Path) -> bool:
    """Returns whether the scenario has a fault on nodes, which the embedded world refuses."""
    return bool(re.search(r"\bkind: NodeFault\b", scenario.read_text()))


def _marks(path: Path) -> list[pytest.MarkDecorator]:
    name = path.stem
    marks = []
    if name in ESSENTIAL:
        marks.append(pytest.mark.essential)
    if name in CERTAIN:
        marks.append(pytest.mark.certain)
    if _needs_several_nodes(path):
        marks.append(pytest.mark.kind)
    elif name in ALSO_ON_KIND or MAIN_SYSTEMS.search(path.read_text()):
        marks.append(pytest.mark.also_on_kind)
    if name in EXTENDED:
        marks.append(pytest.mark.extended)
    elif name in OF_A_SYSTEM:
        marks.append(pytest.mark.smoke)
    elif name not in OF_A_FAMILY:
        marks.append(pytest.mark.soak)
    return marks


@NEEDS_A_CORE
@pytest.mark.timeout(RUN_TIMEOUT_S + 60)
@pytest.mark.parametrize(
    "scenario", [pytest.param(path, marks=_marks(path), id=path.stem) for path in SCENARIOS]
)
def test_a_scenario_on_offer_ends_in_pass_with_proof(
    world_lab: Lab, tmp_path: Path, scenario: Path, record_property: Callable[[str, object], None]
) -> None:
    try:
        verdict = passes(world_lab, scenario, tmp_path)
        _names_its_programs(verdict)
        for system in verdict["settings"]["systems"]:
            # A killed client has not reported its last calls to Locust.
            if system["kind"] == "LockComparison" and scenario.stem != "lock-showdown":
                backends = {
                    backend.name for backend in LockComparisonSpec.model_validate(system["spec"]).backends
                }
                _assert_locust_agrees_with_the_history(tmp_path / "out", backends)
        SHOWS.get(scenario.stem, lambda _: None)(verdict)
    except AssertionError, subprocess.TimeoutExpired:
        record_property("failure", _kind_of_failure(tmp_path / "out" / "verdict.json"))
        raise


def _kind_of_failure(file: Path) -> str:
    """Returns how a run failed, for the soak's table."""
    verdict = json.loads(file.read_text())["verdict"] if file.exists() else "without a verdict"
    return "Pass without proof" if verdict == "Pass" else verdict
