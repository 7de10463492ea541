"""What the artifact store keeps: bounded three ways, never at a running run's cost, over restarts."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import RUN_FORMAT, OperationCounts, RunSummary, VerdictDocument
from faultlab.contract.summary import Summary
from faultlab_operator.common.times import format_time
from faultlab_operator.errors import StorageError
from faultlab_operator.runs.record import replace_file
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario import retention
from faultlab_operator.scenario.collection.capacity import make_room
from faultlab_operator.scenario.retention import RetentionLimits, RunRetention, select_expired

from tests.support.polling import until
from tests.unit.operator.http.pages_lab import NOW, Lab, make_lab

ROOMY = {"keep_runs": 100, "keep_bytes": 10**9, "keep_age_s": 1e9}


def kept(lab: Lab) -> list[str]:
    return [run.summary.uid for run in lab.store.list_runs()]


@asynccontextmanager
async def running_retention(lab: Lab) -> AsyncIterator[RunRetention]:
    made = RunRetention(lab.services, lab.store)
    task = asyncio.create_task(made.run())
    yield made
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@pytest.mark.parametrize(
    ("bounds", "left"),
    [
        (RetentionLimits(2, 10**9, 1e9), ["c", "d"]),
        (RetentionLimits(100, 350, 1e9), ["b", "c", "d"]),
        (RetentionLimits(100, 299, 1e9), ["c", "d"]),
        (RetentionLimits(100, 10, 1e9), ["d"]),
        (RetentionLimits(100, 10**9, 3500), ["c", "d"]),
        (RetentionLimits(100, 10**9, 60), []),
    ],
)
def test_each_bound_takes_the_oldest(lab: Lab, bounds: RetentionLimits, left: list[str]) -> None:
    for minutes, uid in enumerate("abcd"):
        lab.keep("run", uid, minutes=minutes, size=100)
    # The summary's own bytes are not what is counted here.
    runs = [replace(run, size=100) for run in lab.store.list_runs()]
    gone = [run.summary.uid for run in select_expired(runs, bounds, NOW + timedelta(hours=1))]
    assert gone == [uid for uid in "abcd" if uid not in left]


def test_a_run_that_ended_late_is_younger_than_one_that_began_after_it(lab: Lab) -> None:
    lab.keep("run", "long", minutes=0, ended_at=format_time(NOW + timedelta(hours=2)))
    lab.keep("run", "short", minutes=1)
    gone = select_expired(lab.store.list_runs(), RetentionLimits(1, 10**9, 1e9), NOW + timedelta(hours=3))
    assert [run.summary.uid for run in gone] == ["short"]


async def test_a_run_under_way_is_never_removed_and_does_not_count(tmp_path: Path) -> None:
    lab = make_lab(tmp_path, keep_runs=1, keep_bytes=1, keep_age_s=1e9)
    lab.keep("run", "way", minutes=-(10**6), ended_at=None, verdict=None, phase="Pending")
    lab.scenario("run", "way", "Fault")
    for minutes, uid in enumerate(("old", "new")):
        lab.keep("other", uid, minutes=minutes)
    await RunRetention(lab.services, lab.store).prune()
    assert kept(lab) == ["way", "new"]


async def test_old_runs_go_at_the_start_and_their_folders_with_them(tmp_path: Path) -> None:
    lab = make_lab(tmp_path, **{**ROOMY, "keep_age_s": 60.0})
    lab.keep("run", "old")
    async with running_retention(lab):
        await until(lambda: not any((tmp_path / "runs").iterdir()))
    assert not kept(lab)


@pytest.mark.slow
async def test_age_passes_without_new_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retention, "PRUNE_INTERVAL_S", 0.05)
    lab = make_lab(tmp_path, **{**ROOMY, "keep_age_s": 60.0})
    now = lab.services.clock.now()
    lab.keep("run", "one", ended_at=format_time(now - timedelta(seconds=59)))
    async with running_retention(lab):
        assert kept(lab) == ["one"]
        await until(lambda: _is(not kept(lab)))
    assert lab.services.clock.now() - now >= timedelta(seconds=0.9)


async def test_the_end_of_a_run_makes_room_at_once(tmp_path: Path) -> None:
    lab = make_lab(tmp_path, **{**ROOMY, "keep_runs": 1})
    lab.keep("run", "one", minutes=1)
    lab.keep("run", "two", minutes=2, ended_at=None, verdict=None, phase="Pending")
    lab.scenario("run", "two", "Check")
    async with running_retention(lab) as made:
        await made.prune()
        assert kept(lab) == ["one", "two"]
        lab.cache.drop(lab.cache.get("Scenario", "lab", "run") or {})
        lab.scenario(
            "run",
            "two",
            "Done",
            verdict="Fail",
            reasons=["lost"],
            endedAt=format_time(NOW + timedelta(minutes=9)),
        )
        await until(lambda: _is(kept(lab) == ["two"]))
    summary = lab.store.list_runs()[0].summary
    assert (summary.phase, summary.verdict, summary.reasons) == ("Done", "Fail", ("lost",))


async def test_a_run_whose_scenario_was_deleted_before_its_end_is_kept_as_abandoned(lab: Lab) -> None:
    lab.keep("run", "one", ended_at=None, verdict=None, phase="Pending")
    await RunRetention(lab.services, lab.store).prune()
    summary = lab.store.list_runs()[0].summary
    assert (summary.phase, summary.verdict) == ("Abandoned", None)
    assert summary.ended_at is not None


async def test_a_run_that_ended_while_the_operator_was_down_has_its_verdict(lab: Lab) -> None:
    """The operator was killed after the judge wrote; when it is back the Scenario is gone."""
    path = lab.keep("run", "one", ended_at=None, verdict=None, phase="Pending")
    document = VerdictDocument(
        verdict="Pass", reasons=(), scenario="run", namespace="lab", world="embedded", seed=1,
        operations=OperationCounts(5, 0, 1), failover_ms=812.0, unavailability_ms=None, leader_before="a",
        leader_after="b", terms=(1,), faults=(), checks=(), started_at=format_time(NOW), versions={},
        ended_at=format_time(NOW + timedelta(minutes=1)), lesson=Summary("run", "held", ""),
    )  # fmt: skip
    replace_file(path / "verdict.json", msgspec.json.encode(document))
    restarted = make_lab(lab.services.settings.data_dir, **ROOMY)
    await RunRetention(restarted.services, restarted.store).prune()
    summary = restarted.store.list_runs()[0].summary
    assert (summary.phase, summary.verdict) == ("Done", "Pass")
    assert summary.ended_at == document.ended_at
    assert summary.headline is not None
    assert summary.headline.failover_ms == 812.0
    assert summary.headline.operations == OperationCounts(5, 0, 1)


async def test_a_folder_without_a_readable_summary_is_still_bounded(tmp_path: Path) -> None:
    lab = make_lab(tmp_path, **{**ROOMY, "keep_runs": 1})
    path = lab.keep("run", "broken", minutes=0)
    (path / "summary.json").write_text("{")
    os.utime(path, (1_000_000, 1_000_000))
    for minutes, uid in enumerate(("b", "c")):
        lab.keep("run", uid, minutes=minutes)
    retention = RunRetention(lab.services, lab.store)
    await retention.prune()  # it counts as ended only now, so it is the newest
    assert "broken" in kept(lab)
    assert (path / "history.ndjson").exists()
    assert len(kept(lab)) == 1


@pytest.mark.parametrize("name", ["run.json", "verdict.json"])
async def test_a_run_of_a_later_release_is_listed_but_neither_changed_nor_removed(
    tmp_path: Path, name: str
) -> None:
    lab = make_lab(tmp_path, **{**ROOMY, "keep_runs": 1})
    paths = [lab.keep("run", "ended", minutes=0), lab.keep("run", "open", minutes=1, ended_at=None)]
    for path in paths:
        (path / name).write_bytes(msgspec.json.encode({"format": RUN_FORMAT + 1}))
    for minutes, uid in enumerate(("c", "d"), start=2):
        lab.keep("run", uid, minutes=minutes)
    before = [(path / "summary.json").read_bytes() for path in paths]
    await RunRetention(lab.services, lab.store).prune()
    assert kept(lab) == ["ended", "open", "d"]
    assert [(path / "summary.json").read_bytes() for path in paths] == before

    make_room(lab.store, replace(lab.services.settings, keep_bytes=2), 3)
    assert kept(lab) == ["ended", "open"]
    with pytest.raises(StorageError, match="later release"):  # The operator does not resume it.
        lab.store.open(lab.store.list_runs()[1].summary)


def test_strangers_files_in_the_data_directory_are_left_alone(lab: Lab, tmp_path: Path) -> None:
    lab.keep("run", "one")
    for stranger in (tmp_path / "runs" / "file", tmp_path / "runs" / "lab" / "file"):
        stranger.write_text("x")
    (tmp_path / "runs" / "lost+found").mkdir()
    assert kept(lab) == ["one"]


def test_a_directory_that_cannot_be_made_is_reported_with_what_to_do(tmp_path: Path) -> None:
    (tmp_path / "runs").write_text("a file is in the way")
    with pytest.raises(StorageError, match=r"not be made.*data directory"):
        RunStore(tmp_path).open(RunSummary("lab", "run", "one", format_time(NOW)))


async def _is(value: bool) -> bool:
    return value
