"""The check `noLeaks` and its charts, on a run of 10 users with a fault from 10 s to 20 s."""

from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import VerdictDocument
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.report.page import render_report
from faultlab_operator.runs.errors import RecordError, SpecError
from faultlab_operator.runs.record import CpuReading, MachineCpu
from faultlab_operator.runs.resource_usage import USAGE_FILE, ContainerUsage, UsageRecord, UsageSample

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import START, S
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged

Curve = Callable[[int], int]
EXPECT = "check: noLeaks, drainTimeout: 10s"


def step(amount: int, start_s: int = 12, end_s: int = 99) -> Curve:
    return lambda second: amount if start_s <= second < end_s else 0


FLAT, LEAK = step(0), step(96)


def container(
    descriptors: Curve = FLAT,
    *,
    memory_mib: Curve = FLAT,
    threads: Curve = FLAT,
    seconds: range = range(31),
    pod: str = "web-0",
    **fields,
) -> ContainerUsage:
    """Returns a container's usage. The curves are added to 200 MiB, 10 file descriptors and 4 threads."""
    samples = [
        UsageSample(
            START + second * S,
            (200 + memory_mib(second)) << 20,
            10 + descriptors(second),
            4 + threads(second),
        )
        for second in seconds
    ]
    usage = ContainerUsage(
        pod, "app", pod.partition("-")[0], samples[0].time_ns, samples[-1].time_ns, samples=samples
    )
    return msgspec.structs.replace(usage, **fields)


def judge_usage(
    directory: Path,
    containers: list[ContainerUsage],
    expect: str = EXPECT,
    *,
    busy: bool = False,
    last_answer: Answer = OK,
    **fields,
) -> VerdictDocument:
    run = service_run(between(HEALED, ENDS, last_answer), f"{{{expect}}}", wait_ms=1000)
    if busy:
        readings = tuple(
            CpuReading(START + second * S, 0.9 * second, 0.0, 1.9 * second) for second in range(31)
        )
        run.change(cpu=(MachineCpu(("node",), 2, readings),))
    by_id = {str(index): usage for index, usage in enumerate(containers)}
    record = UsageRecord(by_id, (START + BEGINS,), START + HEALED, START + ENDS)
    (directory / USAGE_FILE).write_bytes(msgspec.json.encode(msgspec.structs.replace(record, **fields)))
    return judged(run, directory)


DATABASE = container(pod="db-0")
KILLED = container(seconds=range(10), state="killed")
SUCCESSOR = container(seconds=range(21, 31))
CASES = {
    "descriptors": ([DATABASE, container(LEAK)], "Fail", ["web-0/app", "file descriptors", 10, 106]),
    "memory": ([container(memory_mib=step(51))], "Fail", ["200 MiB", "251 MiB", "limit 250 MiB"]),
    "threads": ([container(threads=step(21))], "Fail", ["web-0/app", "threads", 4, 25]),
    "leak on reconnect": ([container(step(96, 23))], "Fail", ["to 106"]),
    "both ends": ([container(LEAK), container(LEAK, pod="db-0")], "Fail", ["caller"]),
    "leak beside a crash": ([container(LEAK), container(pod="db-0", state="ended")], "Fail", ["web-0"]),
    "spike in the baseline": (
        [container(lambda second: LEAK(second) + 99 * (second == 9))],
        "Fail",
        ["from 10"],
    ),
    "pools": ([container(step(30), memory_mib=step(50), threads=step(20))], "Pass", ["1 container"]),
    "drained": ([container(step(96, 12, 26))], "Pass", ["1 container"]),
    "spike at the end": ([container(step(96, 29))], "Pass", ["1 container"]),
    "killed dependency": ([DATABASE, KILLED, SUCCESSOR], "Pass", ["not counting web-0/app"]),
    "no survivor": ([KILLED, SUCCESSOR], "Inconclusive", ["no container", "before"]),
    "crash": (
        [DATABASE, container(seconds=range(15), state="ended"), SUCCESSOR],
        "Inconclusive",
        ["restarted"],
    ),
    "killed while high": (
        [DATABASE, container(LEAK, seconds=range(18), state="killed")],
        "Inconclusive",
        ["before it could drain"],
    ),
    "high successor": (
        [DATABASE, KILLED, container(LEAK, seconds=range(21, 31))],
        "Inconclusive",
        ["is new"],
    ),
    "draining": (
        [container(lambda second: (second > 11) * (400 - 10 * second))],
        "Inconclusive",
        ["still falling"],
    ),
    "warming up": ([container(memory_mib=lambda second: 9 * second)], "Inconclusive", ["already growing"]),
    "samples end early": ([DATABASE, container(seconds=range(24))], "Inconclusive", ["too few samples"]),
    "samples begin late": (
        [container(LEAK, seconds=range(15, 31), first_seen_ns=START)],
        "Inconclusive",
        ["no samples before"],
    ),
    "no samples": ([], "Inconclusive", ["not recorded"]),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_the_verdict_follows_from_the_samples(tmp_path: Path, case: str) -> None:
    containers, expected, facts = CASES[case]
    verdict = judge_usage(tmp_path, containers)
    assert verdict.verdict == expected, verdict.reasons
    assert_mentions(verdict.checks[0].message, *facts)


@pytest.mark.parametrize(
    ("expect", "expected"),
    [
        (EXPECT + ", tolerance: {fileDescriptors: 96}", "Pass"),
        (EXPECT + ", tolerance: {fileDescriptors: 96, threads: 0}", "Fail"),
        (EXPECT + ", tolerance: {fileDescriptors: 96, memory: 1M}", "Fail"),
        (EXPECT + ", of: db", "Pass"),
        (EXPECT + ", of: web-0", "Fail"),
        (EXPECT + ", of: wbe", "Inconclusive"),
        ("check: noLeaks, drainTimeout: 1m", "Inconclusive"),
        ("anomaly: resourceLeak, drainTimeout: 10s", "Pass"),
    ],
)
def test_the_entry_sets_scope_tolerance_and_time(tmp_path: Path, expect: str, expected: str) -> None:
    containers = [DATABASE, container(LEAK, memory_mib=step(1), threads=step(1))]
    assert judge_usage(tmp_path, containers, expect).verdict == expected


@pytest.mark.parametrize("fields", [{"truncated": True}, {"healed_ns": None}])
def test_an_incomplete_record_does_not_pass(tmp_path: Path, fields: dict) -> None:
    assert judge_usage(tmp_path, [DATABASE], **fields).verdict == "Inconclusive"


@pytest.mark.parametrize(
    ("rising", "busy", "answer", "result"),
    [
        (False, True, OK, "fail"),
        (True, False, OK, "fail"),
        (True, True, OK, "unknown"),
        (False, True, UNAVAILABLE, "unknown"),
    ],
)
def test_a_busy_machine_excuses_only_a_backlog(
    tmp_path: Path, rising: bool, busy: bool, answer: Answer, result: str
) -> None:
    curve = (lambda second: 10 * max(0, second - 10)) if rising else LEAK
    check = judge_usage(tmp_path, [container(curve)], busy=busy, last_answer=answer).checks[0]
    assert (check.result, check.busy_machine) == (result, result == "unknown")


def test_damaged_files_give_clear_errors(tmp_path: Path) -> None:
    with pytest.raises(SpecError, match="not a size"):
        judge_usage(tmp_path, [DATABASE], EXPECT + ", tolerance: {memory: lots}")
    (tmp_path / USAGE_FILE).write_text('{"containers": [')
    with pytest.raises(RecordError, match=USAGE_FILE):
        load_run(tmp_path)


def test_the_report_names_the_leak_among_many_containers(tmp_path: Path) -> None:
    containers = [*(container(pod=f"db-{index}") for index in range(49)), container(LEAK, pod="web-<b>")]
    verdict = judge_usage(tmp_path, containers)
    report = render_report(load_run(tmp_path), verdict)
    section = report.partition('id="resource-usage"')[2].partition("</details>")[0]
    assert "web-&lt;b&gt;/app: 10 → 106</span>" in section
    assert section.count("<path") == 2 * 3 * 40  # Each chart is also drawn for a phone.
    assert "not drawn: 10" in section
    assert "web-<b>" not in report
