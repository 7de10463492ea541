"""The search for the highest rate, against seeded queueing models of a load generator and a system."""

import heapq
import random
from collections import Counter, deque
from dataclasses import dataclass

import pytest

from faultlab.contract.limit import MAX_STEPS, FindLimit, Limit
from faultlab.contract.load import Arrival
from faultlab.load.limit.search import LimitSearch
from faultlab.load.limit.steps import Reading, measure_step, to_bucket
from faultlab.load.schedule import ArrivalSchedule

from tests.support.budget import seeds

MS = 10**6
S = 10**9
POLL_MS = 250
BOUND = FindLimit(p99_ms=100, step_ms=2000)


@dataclass
class Model:
    """Users that take the real schedule's arrivals through two queues: the generator's CPU and a server."""

    capacity: float = 1e6
    generator_capacity: float = 1e6
    users: int = 100
    delay_ms: float = 1.0
    refuses_after_ms: float = 1e9
    """The server refuses an operation that would wait longer."""
    stall_at_s: float = 1e9
    """When the server stands still for half a second."""

    def search(self, seed: int, bound: FindLimit = BOUND, first_rate: float = 50) -> Limit:
        chance = random.Random(seed)
        search = LimitSearch(bound, first_rate)
        schedule = ArrivalSchedule(Arrival("constantRate", search.rate), workers=1)
        free_ns = [0] * self.users
        ends: list[tuple[int, int, int, bool]] = []
        latencies: Counter[int] = Counter()
        service_times: Counter[int] = Counter()
        cpu_work: deque[tuple[int, int]] = deque()
        cpu_free_ns = server_free_ns = busy_ns = errors = unattended = 0
        stall_ns = self.stall_at_s * S
        due_ns = 0
        for now_ms in range(0, bound.longest_ms, POLL_MS):
            while max(free_ns[0], due_ns) < now_ms * MS:
                due_ns = schedule.take(free_ns[0]) or 0
                unattended += due_ns < free_ns[0]
                start_ns = max(due_ns, free_ns[0])
                cost_ns = round(S / self.generator_capacity)
                cpu_free_ns = max(cpu_free_ns, start_ns) + cost_ns
                cpu_work.append((cpu_free_ns, cost_ns))
                if cpu_free_ns >= stall_ns:
                    server_free_ns += 500 * MS
                    stall_ns = float("inf")
                is_served = server_free_ns - cpu_free_ns <= self.refuses_after_ms * MS
                if is_served:
                    work_ns = round(chance.uniform(0.5, 1.5) * S / self.capacity)
                    server_free_ns = max(server_free_ns, cpu_free_ns) + work_ns
                end_ns = (server_free_ns if is_served else cpu_free_ns) + round(self.delay_ms * MS)
                heapq.heapreplace(free_ns, end_ns)
                heapq.heappush(ends, (end_ns, due_ns, start_ns, is_served))
            while ends and ends[0][0] < now_ms * MS:
                end_ns, was_due_ns, start_ns, is_served = heapq.heappop(ends)
                service_times[to_bucket((end_ns - start_ns) / MS, bound)] += 1
                latencies[to_bucket((end_ns - was_due_ns) / MS, bound)] += is_served
                errors += not is_served
            while cpu_work and cpu_work[0][0] < now_ms * MS:
                busy_ns += cpu_work.popleft()[1]
            counters = (errors, schedule.missed, unattended, dict(latencies), dict(service_times))
            search.advance(now_ms, [Reading("one", now_ms * MS, busy_ns, *counters)])
            if search.is_over:
                return search.result
            assert 1 <= search.rate <= bound.max_rate
            schedule.adjust_rate(search.rate, now_ms * MS)
        raise AssertionError("the search outlasted its own limit")


@pytest.mark.seeds
@pytest.mark.parametrize("seed", seeds(4))
@pytest.mark.parametrize("refuses_after_ms", [50, 1e9])
def test_the_limit_is_the_capacity_of_a_system_that_queues_or_refuses(
    seed: int, refuses_after_ms: float
) -> None:
    chance = random.Random(seed)
    capacity = chance.uniform(100, 400)
    model = Model(capacity, refuses_after_ms=refuses_after_ms)
    limit = model.search(seed, first_rate=chance.choice([20, 100, 900]))
    assert limit.limited_by == "system"
    assert limit.rate == pytest.approx(capacity, rel=0.07)
    assert len(limit.steps) <= 14


@pytest.mark.parametrize("stall_at_s", [2, 5, 8, 15, 19, 23])
def test_one_stall_does_not_lower_the_limit(stall_at_s: float) -> None:
    limit = Model(capacity=300, stall_at_s=stall_at_s).search(1)
    assert (limit.limited_by, limit.rate) == ("system", pytest.approx(300, rel=0.07))


def test_a_backlog_drains_before_the_next_rate_is_measured() -> None:
    limit = Model(capacity=210, users=400).search(1, first_rate=400)
    assert [step.broken_by for step in limit.steps[:2]] == ["system", None]


def test_a_generator_without_cpu_is_named_although_answers_seem_slow() -> None:
    limit = Model(generator_capacity=150).search(1)
    assert (limit.limited_by, limit.rate) == ("generator", pytest.approx(150, rel=0.07))


def test_too_few_users_are_named() -> None:
    limit = Model(users=3, delay_ms=20).search(1)
    assert (limit.limited_by, limit.rate) == ("users", pytest.approx(150, rel=0.07))


def test_the_search_never_offers_more_than_its_highest_rate() -> None:
    limit = Model().search(1, FindLimit(100, step_ms=2000, max_rate=130))
    assert (limit.limited_by, limit.rate, limit.broken_at) == ("maxRate", 130, None)


def test_no_rate_keeps_a_bound_below_the_systems_own_delay() -> None:
    limit = Model(delay_ms=150).search(1)
    assert (limit.limited_by, limit.rate, limit.broken_at) == ("system", 0, 1)


def make_reading(worker: str, latencies_ms: dict[float, int], **counters: object) -> Reading:
    """Returns a worker's reading after one second, in which it answered operations with these latencies."""
    histogram = {to_bucket(latency_ms, BOUND): count for latency_ms, count in latencies_ms.items()}
    fields = {"latencies": histogram, "service_times": histogram, **counters}
    return Reading(worker, S, **fields)  # type: ignore[arg-type]


def find_cause(rate: int, *readings: Reading) -> str | None:
    return measure_step(rate, [Reading(reading.worker) for reading in readings], readings, BOUND, 0).broken_by


def test_a_search_that_never_converges_ends_after_its_steps_without_a_cause() -> None:
    search = LimitSearch(BOUND, 1)
    answered = errors = 0
    for second in range(BOUND.longest_ms // 1000):
        # Each rate above 1 breaks the bound only the first time that it is tried.
        is_new = search.rate > 1 and all(
            step.offered_per_second != search.rate for step in search.result.steps
        )
        errors += search.rate * is_new
        answered += search.rate * (not is_new)
        search.advance(second * 1000, [Reading("one", second * S, errors=errors, latencies={-9: answered})])
    assert (search.is_over, len(search.result.steps), search.result.limited_by) == (True, MAX_STEPS, None)


def test_the_percentile_is_that_of_all_workers_operations_together() -> None:
    fast = make_reading("fast", {1: 900})
    assert find_cause(1000, fast, make_reading("slow", {1: 90, 500: 10})) is None
    assert find_cause(1000, fast, make_reading("slow", {1: 89, 500: 11})) == "system"


def test_rounding_does_not_decide_whether_the_bound_was_kept() -> None:
    assert find_cause(100, make_reading("one", {100: 100})) is None
    assert find_cause(100, make_reading("one", {100.01: 100})) == "system"


@pytest.mark.parametrize(
    ("latencies_ms", "counters", "cause"),
    [
        ({1: 95}, {"missed": 5}, "users"),
        ({1: 95}, {"errors": 5}, "system"),
        ({1: 50}, {"hung": 50}, "system"),
        ({1: 92}, {"hung": 8}, "system"),
        ({1: 50}, {"missed": 50, "hung": 9}, "system"),
        ({150: 100}, {"lags": {to_bucket(120, BOUND): 100}}, "generator"),
        ({120: 100}, {"lags": {to_bucket(20, BOUND): 100}}, "generator"),
        ({104: 100}, {"lags": {to_bucket(5, BOUND): 100}}, "system"),
        ({900: 100}, {"lags": {to_bucket(120, BOUND): 100}}, "system"),
        ({900: 100}, {"busy_ns": S}, "generator"),
        ({900: 100}, {"client_busy_ns": S * 6 // 10}, "generator"),
        ({900: 100}, {"busy_ns": S * 6 // 10}, "system"),
    ],
)
def test_a_broken_bound_is_blamed_on_what_was_measured(
    latencies_ms: dict[float, int], counters: dict[str, object], cause: str
) -> None:
    assert find_cause(100, make_reading("one", latencies_ms, **counters)) == cause


def test_a_worker_that_sends_no_reading_is_not_blamed_on_the_system() -> None:
    assert find_cause(200, make_reading("one", {1: 100}), Reading("stalled")) == "generator"
    step = measure_step(200, [Reading("one"), Reading("lost")], [make_reading("one", {1: 100})], BOUND, 0)
    assert step.broken_by == "generator"
