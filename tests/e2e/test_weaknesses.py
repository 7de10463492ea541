"""The test of a judge is something broken: no weak subject passes, and its repaired twin passes."""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_operator.judge.doubts import LOAD_STOOD_STILL, MACHINE_BUSY
from faultlab_operator.runs.diagnostics import read_containers, read_logs

from tests.e2e.lab import NEEDS_A_CORE, Lab
from tests.e2e.proof import assert_story_is_true
from tests.e2e.weaknesses.table import ROWS, Row
from tests.support.deadlines import assert_in_time, retry_if_late

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), NEEDS_A_CORE]
IN_CI = {
    "error-page-with-status-200": [pytest.mark.extended],
    "hang-on-one-route": [pytest.mark.extended],
    "no-persistence": [pytest.mark.kind],
}
WEAK_ONE_IN_CI = {
    "backend-that-no-request-needs": [pytest.mark.extended],
    "charged-twice": [pytest.mark.extended],
    "readiness-needs-a-backend": [pytest.mark.kind],
}
"""Further weak subjects, whose twins are much like those of the rows above."""
BOTH = {"weak": True, "twin": False}
MACHINE_DOUBTS = frozenset({LOAD_STOOD_STILL.name, MACHINE_BUSY.name})
NEIGHBOUR = """
import random, sys, time

chance, end = random.Random(sys.argv[1]), time.monotonic() + 300
while (now := time.monotonic()) < end:
    busy_until = now + chance.uniform(3, 12)
    while time.monotonic() < busy_until:
        pass
    time.sleep(chance.uniform(0, 4))
"""
"""Takes a core in bursts; processes with the same seed do so together."""

Judge = Callable[[str, bool], tuple[dict[str, Any], str]]


@pytest.fixture
def judge(world_lab: Lab, namespace: str, tmp_path: Path, record_property: Any, request: Any) -> Judge:
    """Runs a row's scenario, and returns the verdict and what the command printed."""

    def run(name: str, weak: bool) -> tuple[dict[str, Any], str]:
        scenario = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": name}}
        file, out = tmp_path / "scenario.yaml", tmp_path / "out"
        file.write_text(yaml.safe_dump({**scenario, "spec": ROWS[name].scenario(weak)}))
        code, verdict = world_lab.run(file, out, "-n", namespace, timeout_s=240)
        printed = (tmp_path / "out.log").read_text()
        assert verdict.get("verdict") == ["Pass", "Fail", "Inconclusive"][code], printed
        beside = ", beside a neighbour" if "neighbour" in request.fixturenames else ""
        record_property("outcome", (f"{name}, {'weak' if weak else 'twin'}{beside}", verdict["verdict"]))
        return verdict, printed

    return run


@pytest.fixture
def neighbour(name: str) -> Iterator[None]:
    """Two busy processes for each core, in sessions of their own as other people's programs are."""
    command = [sys.executable, "-c", NEIGHBOUR, name]
    hogs = [
        subprocess.Popen(command, start_new_session=True) for _ in range(2 * len(os.sched_getaffinity(0)))
    ]
    try:
        yield
    finally:
        for hog in hogs:
            hog.kill()
            hog.wait()


def cases(rows: dict[str, Any], sides: dict[str, bool], prefix: str = "") -> list[Any]:
    return [
        pytest.param(name, weak, marks=marks, id=f"{prefix}{name}-{side}")
        for name, marks in rows.items()
        for side, weak in sides.items()
    ]


@pytest.mark.parametrize(
    ("name", "weak"),
    [
        *cases(IN_CI, BOTH),
        *cases(WEAK_ONE_IN_CI, {"weak": True}),
        *cases(dict.fromkeys(ROWS, pytest.mark.soak), BOTH, "soak-"),
    ],
)
def test_a_weak_subject_fails_and_its_twin_passes(
    judge: Judge, name: str, weak: bool, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    def attempt(_scale: int) -> None:
        verdict, printed = judge(name, weak)
        assert verdict["cpu"] or not verdict["service"], "the machine's CPU pressure was not recorded"
        assert_story_is_true(tmp_path / "out", verdict)
        _assert_verdict_of_row(verdict, ROWS[name], weak, printed)
        if name == "no-persistence":
            _assert_killed_container_left_its_log(tmp_path / "out")

    if request.node.get_closest_marker("soak"):  # The soak has a quiet machine, and counts every outcome.
        attempt(1)
    else:
        retry_if_late(attempt)


def _assert_verdict_of_row(verdict: dict[str, Any], row: Row, weak: bool, printed: str) -> None:
    """Raises TooLate only if the lab measured that the machine left the run undecided."""
    is_right = verdict["verdict"] == (row.verdict if weak else "Pass")
    if is_right and weak:
        is_right = bool(re.search(row.shows, verdict["reasons"][0]))
    if verdict["verdict"] == "Inconclusive" and MACHINE_DOUBTS.intersection(verdict["doubts"]):
        assert_in_time(is_right, printed)
    assert is_right, printed


def _assert_killed_container_left_its_log(out: Path) -> None:
    killed = read_containers(out).terminations[0]
    assert (killed.cause, killed.instance) == ("fault", 0)
    instances = {log.instance for log in read_logs(out).containers if log.pod == killed.pod and log.lines}
    assert min(instances) == 0 < max(instances)


@pytest.mark.parametrize("weak", BOTH.values(), ids=BOTH)
@pytest.mark.soak
@pytest.mark.embedded
@pytest.mark.usefixtures("neighbour")
@pytest.mark.parametrize("name", ROWS)
def test_a_neighbour_never_reverses_a_verdict(judge: Judge, name: str, weak: bool) -> None:
    verdict, printed = judge(name, weak)
    assert verdict["verdict"] != ("Pass" if weak else "Fail"), printed
    if verdict["service"]:  # Only the bounds on a service depend on the machine's speed.
        assert any(period["busySeconds"] for period in verdict["cpu"]), "the neighbour was not noticed"
