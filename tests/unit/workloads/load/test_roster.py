"""A master's roster: who is live, what each gets, and what is left of those that have gone."""

import random
from collections import Counter
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.load import Keys, LoadPace, LoadWindow, MemberOutcomes, WorkerStatus
from faultlab.load.distributions import Sequential
from faultlab.load.master_clock import MasterClock
from faultlab.load.reports import WorkerReport, shift_times
from faultlab.load.roster import FORGET_AFTER_S, LOST_AFTER_S, MAX_SILENT_WORKERS, Roster, Worker
from faultlab.load.stats.errors import ErrorTotal
from faultlab.load.worker_settings import Share, WorkerSettings

REPORT = WorkerReport(
    "running",
    {"ok": 5, "fail": 2, "info": 1},
    missed=3,
    window=LoadWindow(8.0, 4.0, 5, 2, 1, 1.0, 2.0),
    first_completion_ns=100,
    unread=0,
    drained=False,
    pace=LoadPace(3.0, 8.0, 1.0),
    errors=[ErrorTotal("fail", "refused", 2, 200)],
    latencies=[4, 1],
    members={"m-0": MemberOutcomes(served=5, served_ns=300, is_addressed=True)},
)


def _join(roster: Roster, pod: str, **fields: Any) -> Worker:
    worker = Worker(f"{pod}_{len(roster.workers)}", len(roster.workers))
    roster.workers[worker.id] = worker
    roster.store_report(worker, replace(REPORT, pod=pod, **fields))
    return worker


def test_a_slow_worker_keeps_its_share_and_a_silent_one_only_its_counts() -> None:
    roster = Roster(2, is_remote=True)
    slow = _join(roster, "a")
    other = _join(roster, "b")
    roster.advance(LOST_AFTER_S - 1)
    assert roster.assign_shares() == {slow.id: Share(0, 2), other.id: Share(1, 2)}
    other.silent_s = 0
    roster.advance(1)
    assert roster.assign_shares() == {other.id: Share(0, 1)}
    assert roster.list_statuses({other.id: 7}) == (WorkerStatus("a", 0, True), WorkerStatus("b", 7, False))
    lost, live = roster.list_reports()
    assert (lost.totals, lost.window.operations_per_second, lost.pace) == (REPORT.totals, 0, None)
    assert (lost.members["m-0"].is_addressed, live.members["m-0"].is_addressed) == (False, True)


def test_a_local_worker_is_never_lost_by_its_silence() -> None:
    roster = Roster(1, is_remote=False)
    worker = _join(roster, "a")
    roster.advance(FORGET_AFTER_S)
    assert roster.live == [worker]


def test_the_end_waits_for_a_leaving_worker_but_not_for_a_lost_one() -> None:
    roster = Roster(3, is_remote=True)
    _join(roster, "a", drained=True)
    _join(roster, "b").silent_s = LOST_AFTER_S
    leaving = _join(roster, "c")
    leaving.has_quit = True
    assert not roster.is_drained
    roster.store_report(leaving, replace(REPORT, drained=True))
    leaving.silent_s = LOST_AFTER_S
    assert roster.is_drained
    assert [status.pod for status in roster.list_statuses({})] == ["a", "b"]


def test_the_roster_is_bounded_and_no_count_goes_back() -> None:
    roster = Roster(1, is_remote=True)
    count = MAX_SILENT_WORKERS + 50
    for number in range(count):
        _join(roster, f"pod-{number}", problem="it broke" if number == 7 else "")
    for seconds, left in ((LOST_AFTER_S, MAX_SILENT_WORKERS), (FORGET_AFTER_S, 0)):
        roster.advance(seconds)
        assert len(roster.workers) == left
        assert sum(report.totals["ok"] for report in roster.list_reports()) == 5 * count
    (report,) = roster.list_reports()
    assert (report.missed, report.latencies, report.problem) == (3 * count, [4 * count, count], "it broke")
    assert (report.errors[0].count, report.members["m-0"].served) == (2 * count, 5 * count)


@pytest.mark.parametrize("seed", range(20))
def test_sequential_keys_stay_unique_while_workers_come_and_go(seed: int) -> None:
    generator = random.Random(seed)
    roster = Roster(2, is_remote=True)
    keys: dict[str, Sequential] = {}
    taken = Counter[int]()
    for number in range(30):
        if len(roster.live) < 2 or generator.random() < 0.5:
            keys[_join(roster, f"pod-{number}").id] = Sequential(Keys(count=10**9), generator, number, 2)
        else:
            generator.choice(roster.live).silent_s = LOST_AFTER_S
        for id_, share in roster.assign_shares().items():
            keys[id_].take_share(share)
        for worker in roster.live:
            taken.update(keys[worker.id].next(reads=False, at_s=0) for _ in range(generator.randint(1, 20)))
            roster.store_report(worker, replace(REPORT, next_key=keys[worker.id].reached))
            # It goes on for a second at the rate that it has reported.
            taken.update(keys[worker.id].next(reads=False, at_s=0) for _ in range(4))
    assert max(taken.values()) == 1


def test_workers_that_join_before_the_next_report_each_skip_further_keys() -> None:
    roster = Roster(1, is_remote=True)
    first_keys = []
    for pod, rate in (("a", 0), ("b", 100), ("c", 100)):
        worker = _join(roster, pod, next_key=0)
        first_keys.append(roster.assign_shares(rate)[worker.id].first_key)
    assert first_keys == [0, 100 * LOST_AFTER_S, 200 * LOST_AFTER_S]


def test_a_report_is_moved_to_the_masters_clock_and_never_stays_never() -> None:
    report = shift_times(REPORT, 1000)
    assert (report.first_completion_ns, report.setup_ended_ns, report.errors[0].last_ns) == (1100, None, 1200)
    assert (report.members["m-0"].served_ns, report.members["m-0"].failed_ns) == (1300, 0)
    assert (REPORT.errors[0].last_ns, REPORT.members["m-0"].served_ns) == (200, 300)


def test_a_delayed_message_does_not_set_the_masters_clock_back_but_drift_does() -> None:
    def observe(second: int, offset_ms: int) -> int:
        now_ns[0] = second * 10**9
        sent_ns = now_ns[0] + offset_ms * 10**6
        clock.observe(WorkerSettings(None, None, now_ns=sent_ns, wall_ns=sent_ns + 10**15))
        return clock.read_wall_ms() - 10**9 - second * 1000

    now_ns = [0]
    clock = MasterClock(lambda: now_ns[0])
    assert [observe(0, -9000), observe(1, -5000), observe(3, -8000)] == [-9000, -5000, -5001]
    assert observe(1000, -5100) == -5100
