"""The run within its report: whole where it fits, and never more than a report may have."""

import base64
import gzip
import random
import re
import time
from pathlib import Path

import msgspec
import pytest
import yaml

from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.contract.web_ui import Change, Mark, Slice, Tick
from faultlab.history.events import Event
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import RecordedRun, load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.report.embedded_replay import EmbeddedReplay, Recording, embed_replay
from faultlab_operator.report.page import render_report
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import assert_mentions
from tests.support.stored_runs import read_without_summary
from tests.unit.operator.judge.sample import MEMBERS, MS, S, sample

MAX_BYTES = 2_000_000
HOUR_S = 3600


def unpacked(found: EmbeddedReplay | None) -> tuple[Change, ...]:
    assert found is not None
    return msgspec.json.decode(gzip.decompress(base64.b64decode(found.text)), type=Recording).changes


def judged(directory: Path) -> tuple[RecordedRun, VerdictDocument]:
    run = load_run(sample().write(directory))
    return run, judge(run, run_faultlab_checker, time.monotonic() + 20)


def many(count: int) -> list[Change]:
    """Returns ticks that compress badly, and a detail for each."""
    chance = random.Random(7)
    made: list[Change] = []
    for at_ms in range(0, count * 250, 250):
        numbers = Slice(ok=chance.randrange(10_000), p50_ms=chance.random(), p99_ms=chance.random())
        made += [Tick(at_ms, {"load": numbers}), Mark(at_ms, "Said", str(chance.random()), "detail")]
    return made


@pytest.mark.slow
def test_the_report_plays_what_the_page_plays(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    changes = build_replay(tmp_path, verdict).changes
    page = render_report(run, verdict, changes)
    (text,) = re.findall(r'<script type="text/plain">([^<]+)</script>', page)
    assert unpacked(EmbeddedReplay(text)) == changes
    assert "<div data-replay>" not in render_report(run, verdict)


def test_a_verdict_that_is_given_again_does_not_lengthen_the_run(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    assert verdict.ended_at[:10] > run.record.started_at[:10]
    times_ms = [change.at_ms for change in build_replay(tmp_path, verdict).changes]
    assert max(times_ms) - min(times_ms) < 40_000


def test_a_long_replay_loses_details_first_and_then_its_end() -> None:
    changes = many(2000)
    whole = embed_replay(changes, (), MAX_BYTES)
    assert whole is not None
    assert whole.until_ms is None
    assert unpacked(whole) == tuple(changes)
    short = embed_replay(changes, (), len(whole.text) * 3 // 4)
    assert short is not None
    assert short.until_ms is None
    assert unpacked(short) == tuple(change for change in changes if isinstance(change, Tick))
    cut = embed_replay(changes, (), len(whole.text) // 4)
    assert cut is not None
    assert len(cut.text) <= len(whole.text) // 4
    assert cut.until_ms == unpacked(cut)[-1].at_ms
    assert embed_replay(changes, (), 100) is None
    assert embed_replay(changes, (), -5) is None


@pytest.mark.slow
def test_an_hour_of_faults_stays_within_two_megabytes(tmp_path: Path) -> None:
    _, verdict = judged(tmp_path)
    made = sample()
    for second in range(30, HOUR_S):
        leader, message = MEMBERS[second % len(MEMBERS)], "somebody leads again " * 20
        made.say("LeaderElected", second * S, subject=leader, term=second, message=message)
        asked = Event(10_000 + second, "invoke", "append", "long", [second], second * S)
        made.history += [asked, msgspec.structs.replace(asked, type="ok", time=asked.time + MS)]
    long = load_run(made.write(tmp_path))
    long.record.spec["systems"].append({"kind": "ConfigMap", "spec": {"text": "x <&> " * 200_000}})
    page = render_report(long, verdict, many(HOUR_S * 8))
    assert "too long for this file" in page
    assert MAX_BYTES // 2 < len(page.encode()) < MAX_BYTES


def test_the_manifest_and_the_command_repeat_the_run(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    page = render_report(run, verdict)
    assert "<pre>faultlab run repeat.yaml -n faultlab</pre>" in page
    (text,) = re.findall(r"<pre>(apiVersion.*?)</pre>", page, re.DOTALL)
    manifest = yaml.safe_load(text)
    assert {key: value for key, value in manifest["spec"].items() if key != "seed"} == run.record.spec
    assert Scenario.parse(manifest).spec.seed == run.record.seed


def test_every_check_that_scenarios_may_expect_is_reported_plainly(tmp_path: Path) -> None:
    _, verdict = judged(tmp_path)
    linearizable, leader_changed = get_declaration("linearizable"), get_declaration("leaderChanged")
    assert_mentions(verdict.lesson.happened, linearizable.held, leader_changed.held, "failover", "704 ms")
    released = read_without_summary(verdict, verdict="Fail")
    assert_mentions(released.lesson.happened, "not met", absent=linearizable.held)
    broken = CheckRecord("mutualExclusion of etcd", "fail", 1, 0.0)
    failed = read_without_summary(released, checks=(broken, broken, *verdict.checks))
    outcome, violated = failed.lesson.happened, get_declaration("mutualExclusion").violated
    assert_mentions(outcome, "not", "expected", violated, absent=linearizable.held)
    assert outcome.count(violated) == 1
