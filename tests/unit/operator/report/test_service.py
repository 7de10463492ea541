"""A run on a service in the report, the terminal, JUnit and the replay."""

import io
import re
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from faultlab.contract.run import VerdictDocument
from faultlab.contract.web_ui import System, Tick
from faultlab_cli.runs import junit
from faultlab_cli.runs.summary import print_verdict
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.replay.proofs import read_proofs
from faultlab_operator.report import comparison

from tests.support.comparison import render_comparison
from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import BEGINS, ENDS, NOT_FOUND, Answer, between, service_run

EXPECT = '{check: errorRate, during: fault, atMost: "0.01"}, {check: recovered, atMost: 5s}'
HOSTILE = Answer(5 * MS, "fail", 200, "rejected: <script>[/bold]\x1b[2J")
OF_STORES = re.compile("leader|failover|linearizab|writes|unavailability|majority", re.IGNORECASE)


@pytest.fixture(scope="module")
def failed(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, VerdictDocument]:
    folder = tmp_path_factory.mktemp("service")
    service_run(between(BEGINS, ENDS, HOSTILE, "GET /cart"), EXPECT).write(folder)
    return folder, judge_directory(folder)


def visible(page: str) -> str:
    return re.sub(r"<(script|style).*?</\1>|<[^>]+>", " ", page, flags=re.DOTALL)


def test_the_report_shows_the_requests_and_nothing_of_a_store(failed: tuple[Path, VerdictDocument]) -> None:
    text = visible((failed[0] / "report.html").read_text())
    for phrase in ("Requests per second", "Latency", "not recovered", "By endpoint", "after shop-fault-1"):
        assert phrase in text
    assert "&lt;script&gt;" in text
    assert not OF_STORES.search(text)


def test_the_terminal_shows_the_requests_and_nothing_of_a_store(failed: tuple[Path, VerdictDocument]) -> None:
    out = io.StringIO()
    print_verdict(Console(file=out, width=160), failed[1], Path("results"))
    text = out.getvalue()
    assert re.search(r"10\.\d+ s +GET /cart +\d+ ms +rejected \(<script>\[/bold\] \[2J\) +shop-fault-1", text)
    assert not OF_STORES.search(text)


def test_junit_lists_the_requests(failed: tuple[Path, VerdictDocument]) -> None:
    assert re.search(rb"10\.\d+ s \| GET /cart \| .* \| shop-fault-1", junit.render_verdict(failed[1]))


def test_the_labs_page_gets_the_requests_as_proof(failed: tuple[Path, VerdictDocument]) -> None:
    found = read_proofs(failed[0]).proofs
    assert [proof.check for proof in found] == ["errorRate during fault", "recovered"]
    assert all(mark.message.startswith("GET /cart: rejected") for proof in found for mark in proof.events)


def test_two_runs_are_compared_by_their_requests(
    failed: tuple[Path, VerdictDocument], tmp_path: Path
) -> None:
    service_run(between(0, 0, HOSTILE), EXPECT).write(tmp_path)
    runs = [
        comparison.JudgedRun(load_run(folder), judge_directory(folder)) for folder in (failed[0], tmp_path)
    ]
    assert ("recovery", "not recovered", "at once") in comparison.compare_numbers(*runs)
    assert not OF_STORES.search(visible(render_comparison(*runs)))


@pytest.mark.parametrize(("failures", "fails"), [(["5.."], False), (["404"], True)])
def test_the_replay_counts_as_the_verdict_does(tmp_path: Path, failures: list[str], fails: bool) -> None:
    made = service_run(between(BEGINS, ENDS, NOT_FOUND), EXPECT, users=2, failures=failures)
    for pod in made.record.members["shop"]:
        made.say("Started", -3600 * S, subject=pod)
    changes = build_replay(made.write(tmp_path)).changes
    slices = [load_slice for tick in changes if isinstance(tick, Tick) for load_slice in tick.loads.values()]
    assert any(load_slice.fail for load_slice in slices) == fails
    assert [change.ready for change in changes if isinstance(change, System)][-1], (
        "pods older than the run are up"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [{}, {"load_started_at": None}, {"history_complete": False}, {"faults": ()}, {"phases": ()}],
    ids=str,
)
@pytest.mark.parametrize("events", [0, 1, 40])
def test_a_run_that_went_wrong_is_inconclusive(tmp_path: Path, changes: dict[str, Any], events: int) -> None:
    made = service_run(between(0, 0, HOSTILE), EXPECT, users=1)
    made.change(**changes)
    del made.history[events:]
    assert judge_directory(made.write(tmp_path)).verdict == "Inconclusive"
