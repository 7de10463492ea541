"""The summaries that save the judge from reading a whole run again give the answers of a full read."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate
from math import inf
from random import Random
from statistics import median

import pytest
from msgspec.structs import replace

from faultlab.contract.load import Arrival
from faultlab.history.operations import Operation, Outcome
from faultlab.history.table import OperationList, OperationTable
from faultlab.history.totals import Totals
from faultlab_operator.judge import client_coverage
from faultlab_operator.judge.activity import LATENCY_STEP_NS, Activity
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.client_coverage import CoverageWindow, find_idle_client_doubts
from faultlab_operator.judge.load_calibration import build_calibration_notes
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.runs.scenario_spec import RecordedSpec

from tests.unit.operator.judge.sample import MS, S

SEEDS = range(40)


def random_operations(rng: Random) -> Sequence[Operation]:
    """Returns about a minute of operations, with a few pauses.

    Some hang, and some never end. Round times make ties.
    """
    pauses = rng.choices([50 * MS, 250 * MS, S, 1250 * MS, 3 * S], [200, 40, 3, 3, 1], k=500)
    operations = []
    for index, start in enumerate(accumulate(pauses)):
        outcome: Outcome = "ok" if rng.random() < 0.97 else "info"
        end = start + rng.choices([10 * MS * rng.randrange(15), 2 * S, 9 * S], [97, 2, 1])[0]
        operations.append(
            Operation(
                index, index, "request", "GET /", None, 200, outcome, start, end if outcome == "ok" else None,
                member=rng.choice("aab"), given_up=None if outcome == "ok" else rng.choice([end, None]),
            )
        )  # fmt: skip
    return rng.choice([OperationList, OperationTable])(operations)


def random_window(rng: Random) -> Window:
    start_ns = 5 * S + rng.randrange(800) * 50 * MS
    return Window(start_ns, start_ns + rng.randrange(1, 160) * 50 * MS)


class ReadsAll(RequestClassifier):
    def _select_open_between(self, start_ns: int, end_ns: int) -> Iterator[Operation]:
        del start_ns
        return (operation for operation in self.operations if operation.start < end_ns)


def test_a_period_has_the_requests_that_a_read_from_the_start_finds() -> None:
    for seed in SEEDS:
        rng = Random(seed)
        operations = random_operations(rng)
        requests, expected = (
            RequestClassifier(operations, RecordedSpec()),
            ReadsAll(operations, RecordedSpec()),
        )
        for window in (random_window(rng) for _ in range(5)):
            period = Period((window,), window.end_ns + rng.choice([0, 5 * S]), is_fault=rng.random() < 0.5)
            assert list(requests.select(period)) == list(expected.select(period)), seed
            assert list(requests.select_left_open(period)) == list(expected.select_left_open(period)), seed


def test_a_late_period_reads_only_the_seconds_that_reach_into_it() -> None:
    operations = [
        Operation(n, n, "request", "GET /", None, 200, "ok", n * S, 99 * S if n == 7 else n * S + MS)
        for n in range(100)
    ]
    read = RequestClassifier(operations, RecordedSpec())._select_open_between(90 * S, 92 * S)
    assert [operation.index for operation in read] == [7, 90, 91]


@pytest.mark.slow
def test_the_bound_on_idle_time_hides_no_silence(monkeypatch: pytest.MonkeyPatch) -> None:
    def reasons(seed: int) -> list[object]:
        rng = Random(seed)
        windows = [CoverageWindow(str(n), random_window(rng), (frozenset("a"),)) for n in range(10)]
        return find_idle_client_doubts(random_operations(rng), windows, Window(0, 5 * S), 50 * MS)

    monkeypatch.setattr(client_coverage, "MIN_MISSED_OPERATIONS", 5)
    found = list(map(reasons, SEEDS))
    monkeypatch.setattr(client_coverage, "_estimate_max_idle_ns", lambda *_: inf)
    assert found == list(map(reasons, SEEDS))
    assert len(SEEDS) < sum(map(len, found)) < 8 * len(SEEDS)


def test_the_median_latency_leaves_out_what_was_due_during_faults() -> None:
    for seed in SEEDS:
        rng = Random(seed)
        operations, faults = random_operations(rng), [random_window(rng) for _ in range(seed % 5)]
        outside = (op for op in operations if not any(fault.contains(op.due) for fault in faults))
        steps = median((op.latency or 0) // LATENCY_STEP_NS for op in outside if op.outcome == "ok")
        median_ms = steps * LATENCY_STEP_NS / MS
        for limit_ms in (median_ms - 0.001, median_ms):
            notes = build_calibration_notes(Arrival(), operations, Window(0, 5 * S), faults, limit_ms)
            assert bool(notes) == (median_ms > limit_ms), seed


def test_summaries_of_batches_in_any_order_equal_those_of_the_sorted_run() -> None:
    for seed in SEEDS:
        rng = Random(seed)
        operations = [
            replace(
                op,
                f=rng.choice(["read", "write"]),
                term=rng.choice([None, 1, 2]),
                last_member=rng.choice("abcde"),
                intended=rng.choice([None, op.start - MS, op.start + MS]),
                widened=(0, rng.choice([0, MS])),
            )
            for op in random_operations(rng)
        ]
        shuffled, whole, over_time = rng.sample(operations, len(operations)), Totals(), Activity()
        for first in range(0, len(shuffled), 70):
            whole.add(shuffled[first : first + 70])
            over_time.add(shuffled[first : first + 70])
        assert vars(whole) == vars(Totals(operations)), seed
        assert vars(over_time) == vars(Activity(operations)), seed

        writes = [op for op in operations if op.is_write]
        assert (whole.first_write_ns, whole.last_write_ns) == (writes[0].start, writes[-1].start), seed
        assert whole.end_ns == max(op.completed or op.start for op in operations), seed
        answered = [op.last_member for op in writes if op.outcome == "ok" and op.term is None]
        assert list(whole.by_member) == list(dict.fromkeys(answered)), seed
        steps = [(op.latency or 0) // LATENCY_STEP_NS for op in operations if op.outcome == "ok"]
        assert over_time.latencies == Counter(steps), seed
