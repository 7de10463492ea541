"""Latency and throughput that other processes have spoilt fail no service, and pass none."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.labels import SCENARIO
from faultlab.contract.run import VerdictDocument
from faultlab_chaos.contract.cpu import CpuCounters
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.scenario.collection import cpu_sampler
from faultlab_operator.scenario.collection.cpu_sampler import MachineMeter

from tests.unit.operator.judge.sample import MS, S, Sample, at
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    Service,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_steady_state import ERRORS, FOREVER, P99, RECOVERED, results

SLOW = Answer(300 * MS)
IDLE = CpuCounters("boot", 2, 0.0, 0.0, 0.0, 0, 0.0, {"web-0": 0.0})
QUIET = (0.03, 0.3, 0.1)
"""Pressure, the run's cores, and those of others."""
NEIGHBOUR = (0.7, 0.3, 1.6)
SPINNING = (0.7, 1.7, 0.25)
THROUGHPUT = '{check: throughput, during: after, atLeast: "20"}'


def measured(
    made: Sample,
    load: tuple[float, ...],
    start_ns: int,
    end_ns: int,
    *,
    otherwise: tuple[float, ...] = QUIET,
    cores: int = 2,
) -> Sample:
    """Adds a machine that has the given load from `start_ns` to `end_ns`, by default quiet otherwise."""
    meter, now = MachineMeter(), replace(IDLE, cores=cores)
    for time_ns in range(0, ENDS + S, S):
        meter.add(parse_wall_ns(at(time_ns)), {"node": now})
        pressure, own, outside = load if start_ns <= time_ns < end_ns else otherwise
        now = replace(
            now,
            waiting_s=now.waiting_s + pressure,
            busy_s=now.busy_s + own + outside,
            pods_s={"web-0": now.pods_s["web-0"] + own},
        )
    made.change(cpu=(meter.to_record(),))
    return made


def verdict_of(path: Path, service: Service, expect: str, *machine: Any) -> VerdictDocument:
    return recounted(measured(service_run(service, expect), *machine), path)


@pytest.mark.slow
@pytest.mark.parametrize("expect", [RECOVERED, P99.replace("fault", "after"), THROUGHPUT])
@pytest.mark.parametrize(
    ("machine", "expected"),
    [
        ((NEIGHBOUR, HEALED, ENDS), "Inconclusive"),
        ((NEIGHBOUR, 0, ENDS), "Inconclusive"),
        ((QUIET, 0, ENDS), "Fail"),
        ((SPINNING, HEALED, ENDS), "Fail"),
        ((NEIGHBOUR, HEALED + 2 * S, HEALED + 3 * S), "Fail"),
    ],
    ids=["a neighbour comes", "busy all the time", "quiet", "the service spins", "a neighbour for a moment"],
)
def test_slowness_is_excused_only_while_others_kept_the_machine_busy(
    tmp_path: Path, expect: str, machine: Any, expected: str
) -> None:
    verdict = verdict_of(tmp_path, between(HEALED, FOREVER, SLOW), expect, *machine)
    assert verdict.verdict == expected
    assert ("outside the run" in verdict.reasons[0]) == (expected == "Inconclusive")


def test_a_mild_neighbour_counts_by_how_much_it_adds_to_the_time_before_the_fault(tmp_path: Path) -> None:
    mild, service = (0.2, 0.3, 0.8), between(BEGINS, FOREVER, SLOW)
    assert verdict_of(tmp_path, service, P99, mild, BEGINS, ENDS).verdict == "Inconclusive"
    assert verdict_of(tmp_path, service, P99, mild, 0, ENDS).verdict == "Fail"


@pytest.mark.parametrize(
    ("cores", "before", "after", "expected"),
    [
        (4, (0.4, 0.1, 1.1), (0.4, 0.1, 1.1), "Fail"),
        (2, (0.0, 0.02, 1.1), (0.45, 0.1, 1.1), "Fail"),
        (2, (0.02, 0.1, 1.0), (0.8, 0.95, 1.0), "Fail"),
        (2, (0.2, 0.1, 1.3), (0.8, 0.3, 1.65), "Inconclusive"),
        (4, (0.4, 0.1, 3.6), (0.4, 0.1, 3.6), "Inconclusive"),
    ],
    ids=["limited beside idle cores", "reaches its limit", "spins", "the neighbour grows", "a full node"],
)
def test_a_steady_neighbour_is_not_blamed_for_a_pods_own_use_or_limit(
    tmp_path: Path, cores: int, before: tuple[float, ...], after: tuple[float, ...], expected: str
) -> None:
    run = service_run(between(BEGINS, FOREVER, SLOW), P99)
    measured(run, after, BEGINS, ENDS, otherwise=before, cores=cores)
    assert judged(run, tmp_path).verdict == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ((0.8, 1.3, 0.55), (0.86, 1.1, 0.8), "Inconclusive"),
        ((0.8, 1.8, 0.1), (0.8, 1.8, 0.1), "Fail"),
        ((0.8, 1.3, 0.55), (0.1, 0.6, 0.55), "Fail"),
    ],
    ids=["a second neighbour", "the run alone fills the machine", "the service leaves its CPU unused"],
)
def test_throughput_that_others_took_from_a_full_machine_fails_no_service(
    tmp_path: Path, before: tuple[float, ...], after: tuple[float, ...], expected: str
) -> None:
    def service(time: int, _: str) -> Answer:
        return Answer((75 if time > HEALED else 40) * MS)

    run = measured(
        service_run(service, RECOVERED, users=4, wait_ms=10), after, HEALED, ENDS, otherwise=before
    )
    verdict = judged(run, tmp_path)
    assert verdict.verdict == expected
    assert "fewer requests" in verdict.checks[0].message


async def test_the_users_other_pods_on_a_node_count_as_the_runs_own(monkeypatch: pytest.MonkeyPatch) -> None:
    def make_pod(name: str, node: str = "a", **metadata: Any) -> dict[str, Any]:
        status = {"name": "app", "containerID": f"containerd://{name}", "state": {"running": {}}}
        return {
            "metadata": {"name": name, "namespace": "shop", "uid": name, **metadata},
            "spec": {"nodeName": node, "containers": [{"name": "app"}]},
            "status": {"phase": "Running", "podIP": "192.0.2.1", "containerStatuses": [status]},
        }

    pods = [
        make_pod("web"),
        make_pod("cache"),
        make_pod("far", "b"),
        make_pod("backup", ownerReferences=[{"kind": "Job"}]),
        make_pod("rival", labels={SCENARIO: "other"}),
        make_pod("raft", labels={"app.kubernetes.io/managed-by": "faultlab"}),
    ]
    asked: asyncio.Queue[tuple[str, list[str]]] = asyncio.Queue()

    async def read(_: object, node: str, refs: list[Any]) -> None:
        asked.put_nowait((node, [ref.name for ref in refs]))

    async def list_siblings() -> list[dict[str, Any]]:
        return [pod for pod in pods if cpu_sampler.is_sibling(pod, "shop")]

    monkeypatch.setattr(cpu_sampler, "_read", read)
    sampler = cpu_sampler.CpuSampler(object(), lambda: pods[:1], list_siblings)
    sampler.start()
    assert await asked.get() == ("a", ["web", "cache"])
    sampler.close()
    assert asked.empty()


def test_a_busy_machine_excuses_no_errors(tmp_path: Path) -> None:
    service = between(BEGINS, FOREVER, UNAVAILABLE, "GET /cart")
    assert results(verdict_of(tmp_path, service, f"{ERRORS}, {RECOVERED}", NEIGHBOUR, 0, ENDS)) == "fail fail"


@pytest.mark.parametrize(
    ("late", "machine", "expected"),
    [
        (Answer(2400 * MS), NEIGHBOUR, "unknown"),
        (Answer(2400 * MS), QUIET, "fail"),
        (Answer(5 * S), NEIGHBOUR, "fail"),
    ],
    ids=["busy", "quiet", "far too late"],
)
def test_a_busy_machine_excuses_good_answers_that_are_a_little_late(
    tmp_path: Path, late: Answer, machine: tuple[float, ...], expected: str
) -> None:
    service = between(BEGINS + S, BEGINS + S + 200 * MS, late)
    expect = "{check: errorRate, during: fault, atMost: '0'}"
    assert results(verdict_of(tmp_path, service, expect, machine, 0, ENDS)) == expected


def test_a_sound_service_passes_on_a_busy_machine_and_the_verdict_has_the_pressure(tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, lambda *_: OK, f"{P99}, {RECOVERED}", NEIGHBOUR, 0, BEGINS)
    assert verdict.verdict == "Pass"
    figures = {
        machine.name: (machine.pressure, machine.own_cores, machine.outside_cores) for machine in verdict.cpu
    }
    assert figures == {"before": NEIGHBOUR, "fault": QUIET, "after": QUIET}
    assert not verdict.tables[-1].folded


@pytest.mark.parametrize(
    "expect", [RECOVERED, '{check: p99, during: after, relativeTo: before, atMost: "2"}']
)
def test_a_busy_baseline_does_not_make_a_slow_service_look_normal(tmp_path: Path, expect: str) -> None:
    def service(time: int, _: str) -> Answer:
        return SLOW if time > HEALED or (time < BEGINS and time % 3 == 0) else OK

    assert verdict_of(tmp_path, service, expect, QUIET, 0, ENDS).verdict == "Pass"
    assert verdict_of(tmp_path, service, expect, NEIGHBOUR, 0, BEGINS).verdict == "Inconclusive"


def test_a_busy_machine_excuses_a_stores_throughput_too(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, '{check: throughput, during: settle, atLeast: "1000"}')
    made.record.spec["systems"][0]["spec"]["speaks"] = "redis"
    assert judged(measured(made, QUIET, 0, ENDS), tmp_path).checks[0].result == "fail"
    assert judged(measured(made, NEIGHBOUR, HEALED, ENDS), tmp_path).checks[0].result == "unknown"


def totals(before: dict[str, CpuCounters], after: dict[str, CpuCounters]) -> tuple[float, ...]:
    meter = MachineMeter()
    meter.add(0, before)
    meter.add(S, after)
    last = meter.to_record().readings[-1]
    return last.waiting_s, last.own_s, last.outside_s


def test_the_nodes_of_one_machine_add_their_own_use_and_share_its_counters() -> None:
    later = replace(IDLE, busy_s=1.5, waiting_s=0.4, agent_s=0.1, pods_s={"web-0": 0.4})
    assert totals({"a": IDLE, "b": IDLE}, {"a": later, "b": later}) == (0.4, 1.0, 0.5)


def test_stolen_time_is_pressure_through_others() -> None:
    assert totals({"a": IDLE}, {"a": replace(IDLE, stolen_s=1.0)}) == (0.5, 0.0, 1.0)


def test_a_restart_takes_no_cpu_time_back() -> None:
    assert totals({"a": replace(IDLE, pods_s={"web-0": 90.0})}, {"a": IDLE}) == (0.0, 0.0, 0.0)


def test_a_successors_start_up_is_the_runs_own_but_not_an_old_pods_past() -> None:
    later = replace(IDLE, busy_s=1.5, pods_s={"web-new": 1.0, "db-0": 90.0})
    assert totals({"a": IDLE}, {"a": later}) == (0.0, 1.0, 0.5)


def test_the_run_queue_is_used_where_the_kernel_reports_no_pressure() -> None:
    old = replace(IDLE, waiting_s=None)
    assert totals({"a": old}, {"a": replace(old, runnable=3)})[0] == 0.5


def test_a_long_run_keeps_fewer_readings_over_its_whole_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cpu_sampler, "MAX_READINGS", 20)
    meter = MachineMeter()
    for second in range(500):
        meter.add(second * S, {"a": replace(IDLE, busy_s=float(second))})
    readings = meter.to_record().readings
    assert 10 <= len(readings) <= 20
    assert readings[-1].outside_s == readings[-1].time_ns / S > 450
