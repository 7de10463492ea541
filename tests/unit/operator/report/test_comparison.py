"""Two runs on one page: the differences come first, and the timelines are aligned."""

import copy
import re
import time
from pathlib import Path

import msgspec
import pytest
from markupsafe import escape

from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.report import comparison
from faultlab_operator.report.side_by_side import describe_chance, find_differences
from faultlab_operator.scenario.resource import Scenario

from tests.support.comparison import render_comparison
from tests.support.stored_runs import read_without_summary
from tests.unit.operator.judge.sample import Sample, sample


def judged(made: Sample, directory: Path) -> comparison.JudgedRun:
    directory.mkdir()
    run = load_run(made.write(directory))
    verdict = judge(run, run_faultlab_checker, time.monotonic() + 20)
    return comparison.JudgedRun(run, verdict, build_replay(directory, verdict).changes)


def test_only_what_differs_is_named_and_systems_go_by_their_names() -> None:
    before = {
        "systems": [
            {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"preVote": True, "replicas": 5}}
        ],
        "load": {"users": 20},
        "timeline": [],
    }
    after = copy.deepcopy(before)
    after["systems"][0]["spec"]["preVote"] = False  # type: ignore[index]
    after["load"] = {"users": 20, "workers": 2}
    assert comparison.compare_settings(before, before) == []
    assert comparison.compare_settings(before, after) == [
        ("demo.preVote", "true", "false"),
        ("load.workers", "not set", "2"),
    ]


def test_files_that_the_load_does_not_use_make_no_difference() -> None:
    before, after = ({"load": {"locustfile": {"inline": "x", "leftBehind": names}}} for names in "ab")
    assert comparison.compare_settings(before, after) == []


def test_of_a_servers_own_configuration_the_changed_lines_are_shown() -> None:
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "redis"}}
    before, after = (
        {"systems": [{**config, "data": {"redis.conf": f"dir /data\n{line}appendonly yes\n"}}]}
        for line in ("", "min 1\n")
    )
    changed = comparison.compare_settings(before, after)
    assert changed == [("systems[redis].data.redis.conf", "not set", "min 1")]


@pytest.mark.slow
def test_both_runs_have_one_axis_that_counts_from_the_fault(tmp_path: Path) -> None:
    before, after = judged(sample(), tmp_path / "one"), judged(sample(), tmp_path / "other")
    # Verdicts of an earlier release, whose failover is no figure.
    old = read_without_summary(before.verdict)
    before = before._replace(verdict=old)
    after = after._replace(verdict=msgspec.structs.replace(old, failover_ms=4321.0, verdict="Fail"))
    page = render_comparison(before, after)
    assert page.count("seconds since the fault began") == 2 * 4  # Each chart is also drawn for a phone.
    wide = "".join(re.findall(r'<div class="for-wide">.*?<div class="for-phone">', page, re.DOTALL))
    positions = re.findall(r'class="band" x="([\d.]+)"', wide)
    assert len(positions) >= 2
    assert len(set(positions)) == 1
    assert "4,321 ms" in page
    assert "same settings" in page
    titles = re.findall(r'<script type="text/plain" data-label="(\w+)" data-title="([\w-]+)', page)
    assert titles == [("before", before.verdict.scenario), ("after", after.verdict.scenario)]
    assert page.count(str(escape(after.verdict.story[0]))) == 2
    assert "data-title" not in render_comparison(before, after._replace(changes=()))


@pytest.mark.slow
def test_the_seed_in_effect_is_compared_whoever_chose_it(tmp_path: Path) -> None:
    first = judged(sample(), tmp_path / "first").verdict
    repeated = msgspec.structs.replace(first, settings={**first.settings, "seed": first.seed})
    assert find_differences([first, repeated]) == ([], [])
    differing, _ = find_differences([first, msgspec.structs.replace(first, seed=first.seed + 1)])
    assert [row.name for row in differing] == ["seed"]
    assert "chance" in describe_chance(differing)


@pytest.mark.slow
def test_an_older_runs_missing_fields_are_no_change_and_its_versions_are(tmp_path: Path) -> None:
    new = judged(sample(), tmp_path / "new")
    whole = Scenario.parse({"metadata": {"name": "x"}, "spec": new.verdict.settings}).spec.wire()
    assert len(whole["load"]) > len(new.verdict.settings["load"])
    assert comparison.compare_settings(new.verdict.settings, whole) == []
    old = msgspec.structs.replace(new.verdict, world="kubernetes", versions={"faultlab": "0.0.9"})
    assert comparison.compare_surroundings(old, new.verdict) == [
        ("world", "kubernetes", "embedded"),
        ("version of faultlab", "0.0.9", "0.1.0"),
        ("version of python", "not set", "3.11.2"),
    ]
