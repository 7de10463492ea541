"""Long runs: judged from disk like short ones, with limits that grow, and never lost with their judge."""

import asyncio
import json
import sys
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from typer.testing import CliRunner

from faultlab.contract.run import RunSummary
from faultlab.history import progress
from faultlab.history.source import open_plain
from faultlab_cli.main import app
from faultlab_operator.core import Settings
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs import limits, recorder
from faultlab_operator.runs.reading import read_record, read_run_events
from faultlab_operator.runs.record import HISTORY_FILE
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario import judge_process, kubernetes, phases
from faultlab_operator.scenario.collection import transfer
from faultlab_operator.scenario.collection.capacity import find_capacity_errors, make_room
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import ScenarioSpec

from tests.unit.operator.judge.sample import SPEC, Sample, at, sample
from tests.unit.operator.judge.split_brain import split_brain
from tests.unit.operator.scenario.surroundings import NAMESPACE, JudgeHere, Lab, elected, run

LOAD = {**SPEC["load"], "arrival": {"mode": "constantRate", "operationsPerSecond": 1000}}


def malformed() -> Sample:
    made = sample(rate=40)
    made.history.insert(500, made.history[500])
    return made


@pytest.mark.slow
@pytest.mark.parametrize("make", [lambda: sample(rate=100), split_brain, malformed])
def test_a_run_on_disk_gets_the_same_verdict_and_replay(
    make: Callable[[], Sample], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def judged() -> object:
        verdict = judge_directory(tmp_path)
        ticks = [change for change in build_replay(tmp_path).changes if type(change).__name__ == "Tick"]
        checks = [replace(c, time_ms=0) for c in verdict.checks]
        return replace(verdict, ended_at="", checks=checks), ticks, (tmp_path / "seconds.csv").read_text()

    make().write(tmp_path)
    in_memory, messages = judged(), list[str]()
    monkeypatch.setattr(limits, "IN_MEMORY_BYTES", 0)
    monkeypatch.setattr(progress, "INTERVAL_S", 0)
    with progress.show_progress(messages.append):
        assert judged() == in_memory
        assert any(message.startswith("looking for lost writes: ") for message in messages)
        messages.clear()
        build_replay(tmp_path)
    assert not messages, "the ticks come from their cache"


@pytest.mark.slow
def test_a_run_on_disk_is_read_once_for_the_verdict_and_the_replay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened = []

    def counting(path: Path) -> Any:
        opened.append(path.name)
        return open_plain(path)

    sample(rate=100).write(tmp_path)
    monkeypatch.setattr(limits, "IN_MEMORY_BYTES", 0)
    monkeypatch.setattr("faultlab.history.reading.open_plain", counting)
    judge_directory(tmp_path)
    assert opened == [HISTORY_FILE]


def test_the_time_for_judging_grows_with_the_history_unless_it_is_set(tmp_path: Path) -> None:
    assert limits.check_timeout_s({}, tmp_path) == 60
    with (tmp_path / HISTORY_FILE).open("wb") as history:
        history.truncate(10 << 20)
    assert limits.check_timeout_s({}, tmp_path) == 80
    assert limits.check_timeout_s({"checkTimeout": "30s"}, tmp_path) == 30


@pytest.mark.parametrize(
    ("settle", "load", "fits"),
    [
        ("10000s", {}, True),
        ("8h", {}, False),
        ("8h", {"stop": {"after": "1h"}}, True),
        ("8h", {"stop": {"operations": 1000}}, True),
        ("2h", {"shape": {"steps": [{"times": 1, "duration": "1h"}, {"times": 3}]}}, False),
        ("2h", {"shape": {"spikes": {"times": 5, "every": "100s", "duration": "1s"}}}, True),
    ],
)
def test_ten_million_operations_fit_by_default(settle: str, load: dict[str, Any], fits: bool) -> None:
    spec = ScenarioSpec.model_validate({**SPEC, "settle": settle, "timeout": "9h", "load": LOAD | load})
    assert bool(find_capacity_errors(spec, Settings())) != fits


async def finished(lab: Lab, **spec: Any) -> dict[str, Any]:
    reconciler = ScenarioReconciler(lab.services, lab.store)
    try:
        return await run(lab, await lab.scenario(timeline=[], **spec), reconciler)
    finally:
        await reconciler.close()


async def test_a_run_that_will_not_fit_is_refused_before_it_starts(tmp_path: Path) -> None:
    status = await finished(Lab(tmp_path), load=LOAD, settle="4h", timeout="5h")
    assert [phase["name"] for phase in status["phases"]] == ["Done"]
    assert "about 14,400,200 operations (4.0 GiB)" in status["reasons"][0]


@pytest.mark.slow
async def test_a_closed_loop_ends_while_its_history_fits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    monkeypatch.setattr(kubernetes, "compute_max_operations", lambda _: 10)
    status = await finished(Lab(tmp_path), settle="2m")
    assert "room for only 10 operations" in status["reasons"][0]
    assert status["checks"][0]["result"] == "pass"


@pytest.mark.slow
async def test_a_transfer_may_outlast_the_final_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    monkeypatch.setattr(transfer, "WAIT_S", 0)
    lab = Lab(tmp_path)
    fetch, directory = lab.hub.fetch_history, lab.store.get_run_path(NAMESPACE, "run", "one")

    async def slowly(*arguments: Any, **options: Any) -> int:
        with monkeypatch.context() as patch:
            patch.setattr(phases, "FINAL_READ_TIMEOUT_S", -60)
            for _ in range(2000):
                if sum(event.type == "Progress" for event in read_run_events(directory)) >= 3:
                    return await fetch(*arguments, **options)
                await asyncio.sleep(0.01)
        raise AssertionError("no progress was reported")

    monkeypatch.setattr(lab.hub, "fetch_history", slowly)
    assert (await finished(lab))["operations"]["ok"] == 1
    assert read_record(directory).history_complete
    assert read_record(directory).reasons == ()


@pytest.mark.slow
async def test_a_dead_judge_leaves_the_history_and_a_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    dying = "import signal; print('judging: 5 operations read', flush=True); signal.raise_signal(9)"
    monkeypatch.setattr(judge_process, "COMMAND", (sys.executable, "-c", dying))
    lab = Lab(tmp_path)
    status, directory = (
        await finished(lab, checkTimeout="10m"),
        lab.store.get_run_path(NAMESPACE, "run", "one"),
    )
    assert "the judge was killed" in status["reasons"][0]
    assert (
        "`faultlab report run -n lab --run one --out run`, then `faultlab judge run`" in status["reasons"][0]
    )
    assert HISTORY_FILE in status["artifacts"]
    assert read_record(directory).check_deadline_s == 600
    assert "judging: 5 operations read" in [event.message for event in read_run_events(directory)]
    result = CliRunner().invoke(app, ["judge", str(directory), "-o", "json"])
    assert json.loads(result.stdout)["checks"][0]["result"] == "pass"


@pytest.mark.parametrize(
    ("size", "left"), [(50_000, "0123"), (80_000, "023"), (149_000, "0"), (151_000, "0123")]
)
def test_only_finished_runs_make_room_for_a_long_history(tmp_path: Path, size: int, left: str) -> None:
    store = RunStore(tmp_path)
    for number in range(4):
        summary = RunSummary(
            "lab", "run", str(number), at(number * 10**9), ended_at=at(0) if number else None
        )
        (store.open(summary) / HISTORY_FILE).write_bytes(bytes(30_000))
    make_room(store, Settings(keep_bytes=100_000), size)
    assert "".join(stored.summary.uid for stored in store.list_runs()) == left


def test_checkpoints_are_thinned_alike_for_all_members(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(recorder, "CHECKPOINTS_PER_HALVING", 40)
    events = recorder.Recorder(tmp_path)
    for index in range(0, 200_000, 100):
        for member in "ab":
            events.add_member_event(
                replace(elected(1), type="Applied", member=member, index=index, digest="d")
            )
    events.close()
    recorded = Counter(event.index or 0 for event in read_run_events(tmp_path))
    assert len(recorded) < 200
    assert set(recorded.values()) == {2}
    assert max(recorded) > 160_000
