"""`workResumes` and `errorsStop`, from made-up meter readings and logs to the verdict.

A run has a fault from 10 s to 20 s. The operator's watcher decides when it ends, in virtual time.
"""

import asyncio
import math
import random
from types import SimpleNamespace

import pytest

from faultlab_chaos.contract.metering import CONNECT, Count, Flow, MeterReading
from faultlab_operator.common.pod_problems import UnreadyContainer
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.metering.traces import Pod, Traces
from faultlab_operator.runs.diagnostics import (
    ContainerLog,
    Containers,
    LogLine,
    Logs,
    WithheldLogs,
    write_containers,
    write_logs,
)
from faultlab_operator.runs.pod_records import Restart, RestartsRecord
from faultlab_operator.scenario.collection import aftermath
from faultlab_operator.scenario.environment import Progress

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import START, S, at
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged

ONSET_S, HEAL_S, USUAL_END_S, LAST_END_S = 10, 20, 30, 85
BOTH = "{check: workResumes}, {check: errorsStop}"
CARRIED = "{check: workResumes, baseline: [{caller: worker, callee: db, messagesPerSecond: 40}]}"
PODS = [Pod(name, name, (name,), name) for name in ("worker", "db")]
BROKEN = "ERROR task 17 failed: the session of alice is broken"


def outage(until_s, meanwhile=0):
    """Returns the messages per second of a link that stops at the onset."""
    return lambda second: meanwhile if ONSET_S <= second < until_s else 40


def logged(text, start_s, end_s=200, period_s=0.5):
    return [(start_s + period_s * index, text) for index in range(math.ceil((end_s - start_s) / period_s))]


@pytest.fixture
def play(monkeypatch, tmp_path):
    """Returns a function that plays a run, and returns its verdict and the second at which it ended."""

    async def play(
        rate=None,
        lines=(),
        expect=BOTH,
        *,
        size=100,
        timeout_s=200,
        is_cut=False,
        unstable=False,
        setup_s=0,
        errors_per_s=0,
        **record,
    ):
        run, traces, second = service_run(lambda *_: OK, expect), Traces(), 0
        run.change(**record)
        rate = rate or outage(HEAL_S)

        def advance():
            nonlocal second
            for tick in range(second, max(second + 1, HEAL_S)):
                counts = (Count(False, size if tick >= ONSET_S else 100, round(rate(tick))),)
                readings = {"db": MeterReading((Flow("worker", 5432, False, counts),))}
                traces.add(START / S + tick + 1, PODS, readings)
            second = tick + 1
            return START + second * S

        def read_logs():
            cut = (22, second - 2) if is_cut else (0, 0)
            kept = [line for line in sorted(lines) if line[0] < second and not cut[0] <= line[0] < cut[1]]
            read = (LogLine(START + round(when * S), text, cut_before=when == cut[1]) for when, text in kept)
            return [ContainerLog("worker-0", "main", lines=tuple(read), workload="worker")] if kept else []

        monkeypatch.setattr(aftermath, "time", SimpleNamespace(time_ns=advance))
        monkeypatch.setattr(aftermath, "INTERVAL_S", 0)
        watcher = aftermath.AftermathWatcher(run.record.scenario_spec.expect, traces, read_logs)
        load = SimpleNamespace(
            wall_time=at(HEAL_S * S),
            monotonic_ns=(HEAL_S + 1) * S,
            pace=SimpleNamespace(operations_per_second=25, errors_per_second=errors_per_s),
            running_since_monotonic_ns=S,
            since_setup_ns=(HEAL_S - setup_s) * S,
        )
        settling = Progress("Settle", run.record.phases[:-1]), run.record.faults, load
        while True:
            waits = watcher.observe(*settling, is_unstable=unstable)
            ended_s = (watcher.record.end_ns - START) // S if watcher.record else 0
            if ended_s >= (timeout_s if waits else USUAL_END_S):
                break
            await asyncio.sleep(0)
        watcher.close()
        run.change(aftermath=watcher.record)
        write_logs(tmp_path, Logs(tuple(read_logs())))
        return judged(run, tmp_path), ended_s

    return play


def get_failures(verdict):
    return {check.check: check.message for check in verdict.checks if check.result == "fail"}


STALLS = {
    "silence": {"rate": outage(200)},
    "only heartbeats": {"rate": outage(200, meanwhile=2)},
    "only attempts to connect": {"rate": lambda _: 40, "size": CONNECT},
    "what the fault had held back": {"rate": lambda second: 300 if second == HEAL_S else outage(200)(second)},
}


@pytest.mark.slow
@pytest.mark.parametrize("expect", [BOTH, CARRIED], ids=["own baseline", "carried baseline"])
@pytest.mark.parametrize("stall", STALLS)
async def test_a_link_that_stops_working_fails_once_the_wait_is_over(play, stall, expect):
    verdict, ended_s = await play(**STALLS[stall], expect=expect)
    assert (verdict.verdict, ended_s) == ("Fail", LAST_END_S)
    assert_mentions(get_failures(verdict)["workResumes"], "worker → db", "40")


@pytest.mark.slow
@pytest.mark.parametrize("is_cut", [False, True], ids=["a whole log", "a log without its middle"])
async def test_a_new_error_that_goes_on_fails_and_is_quoted_only_in_the_lead(play, tmp_path, is_cut):
    verdict, ended_s = await play(lines=logged(BROKEN, ONSET_S + 1), is_cut=is_cut)
    assert (verdict.verdict, list(get_failures(verdict)), ended_s) == ("Fail", ["errorsStop"], LAST_END_S)
    judge_directory(tmp_path)
    assert "alice" in (tmp_path / "lead.json").read_text()
    assert "alice" not in (tmp_path / "verdict.json").read_text() + (tmp_path / "run.json").read_text()


def list_noise(seed):
    """Returns six kinds of error that have nothing to do with the fault, from rare to frequent."""
    chance = random.Random(seed)
    kinds = {"dns": 10, "mail": 20, "quota": 40, "token": 80, "upload": 160, "parser": 320}
    return [(chance.uniform(0, 200), f"ERROR {kind} failed") for kind in kinds for _ in range(kinds[kind])]


SOUND = {
    "a backlog that drains": {
        "rate": lambda second: 400 if HEAL_S <= second < 50 else outage(HEAL_S)(second),
        "lines": logged("WARNING job is late", HEAL_S) + logged("ERROR job expired", HEAL_S, 50),
    },
    "a queue that redelivers after minutes": {
        "rate": lambda second: outage(HEAL_S)(second) - 10 * (second >= HEAL_S),
        "lines": logged("WARNING job 7 is still reserved, retrying", HEAL_S),
    },
    "a circuit breaker that closes after a minute": {
        "rate": outage(HEAL_S + 60),
        "lines": logged("ERROR the circuit is open", ONSET_S, HEAL_S + 57),
    },
    "a cache that is warm early": {"rate": lambda second: 40 * (second < 5)},
    "a cache that warms slowly": {"rate": lambda second: 200 * math.exp(-second / 4)},
    "a cache that is warm after the heal": {"rate": lambda second: outage(HEAL_S)(second) * (second < 25)},
    "a periodic job": {"rate": lambda second: 500 * (second % 120 == 8)},
    "a periodic error that the time before the fault missed": {"lines": logged(BROKEN, 10.1, period_s=10.2)},
    "an error that the time after a long setup missed": {
        "lines": logged(BROKEN, 11, period_s=4),
        "setup_s": 7,
    },
    "an error that was always logged": {"lines": logged(BROKEN, 3)},
    **{f"a noisy log with seed {seed}": {"lines": list_noise(seed)} for seed in range(3)},
}


@pytest.mark.slow
@pytest.mark.parametrize("twin", SOUND)
async def test_a_sound_service_passes(play, twin):
    verdict, _ = await play(**SOUND[twin])
    assert verdict.verdict == "Pass", verdict.reasons


@pytest.mark.parametrize(("after", "result"), [(6, "Pass"), (0, "Fail")])
async def test_a_link_is_not_held_to_a_rate_that_it_had_lost_before_the_fault(play, after, result):
    verdict, _ = await play(lambda second: 7 if second < ONSET_S else after, expect=CARRIED)
    assert verdict.verdict == result


async def test_a_run_without_damage_is_no_longer(play):
    assert (await play(lines=logged(BROKEN, ONSET_S, HEAL_S)))[1] == USUAL_END_S


@pytest.mark.parametrize(
    ("expect", "end_s"), [(BOTH, LAST_END_S), (BOTH + ", {check: recovered, atMost: 5s}", USUAL_END_S)]
)
async def test_a_run_does_not_wait_once_failing_requests_have_decided_it(play, expect, end_s):
    assert (await play(outage(200), expect=expect, errors_per_s=10))[1] == end_s


async def test_a_longer_wait_lets_later_work_count(play):
    verdict, ended_s = await play(outage(120), expect="{check: workResumes, drainTimeout: 3m}")
    assert (verdict.verdict, ended_s) == ("Pass", 121)


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"rate": outage(200), "timeout_s": 40}, "before drainTimeout"),
        ({"rate": lambda _: 0, "expect": CARRIED}, "before the fault either"),
        ({"expect": CARRIED.replace("db", "other")}, "not measured"),
    ],
)
async def test_a_silence_that_proves_nothing_is_inconclusive(play, options, reason):
    verdict, _ = await play(**options)
    assert verdict.verdict == "Inconclusive"
    assert_mentions("; ".join(verdict.reasons), reason)


async def test_without_faults_a_link_is_compared_with_the_carried_baseline(play):
    verdict, _ = await play(lambda _: 0, expect=CARRIED, faults=())
    assert list(get_failures(verdict)) == ["workResumes"]


@pytest.mark.parametrize(("lines", "result"), [([], "unknown"), ([(1, "started")], "pass")])
async def test_logs_that_were_not_read_are_named(play, tmp_path, lines, result):
    write_containers(tmp_path, Containers(withheld_logs=(WithheldLogs("noConsent", ("db-0",)),)))
    verdict, _ = await play(lines=lines, expect="{check: errorsStop}")
    assert verdict.checks[0].result == result
    assert_mentions(verdict.checks[0].message, "db-0", "label")


@pytest.mark.parametrize(
    ("state", "restarts_s", "problem"),
    [
        ("stuck", [], "not ready"),
        ("crashed", [26, 46], "kept restarting"),
        (None, [46, 70], "kept restarting"),
        pytest.param("crashed", [12, 26], None, id="back-off after exits while its dependency was away"),
        pytest.param(None, [26, 46], None, id="ready after a late exit"),
    ],
)
async def test_a_pod_must_get_ready_and_stop_restarting(play, state, restarts_s, problem):
    restarts = tuple(Restart(START + second * S, "worker-0", "main", 1) for second in restarts_s)
    unready = (UnreadyContainer("worker-0", "main", state, 1),) if state else ()
    verdict, _ = await play(unstable=True, unready=unready, restarts=RestartsRecord(START, restarts))
    assert (verdict.verdict == "Fail") == bool(problem)
    if problem:
        assert_mentions(get_failures(verdict)["workResumes"], "worker-0", problem)


@pytest.mark.slow
@pytest.mark.parametrize(("start_s", "failures"), [(2, []), (HEAL_S + 1, ["errorsStop"])])
async def test_without_a_fault_an_error_is_new_if_it_begins_after_the_warm_up(play, start_s, failures):
    verdict, _ = await play(lines=logged(BROKEN, start_s), expect="{check: errorsStop}", faults=())
    assert list(get_failures(verdict)) == failures
