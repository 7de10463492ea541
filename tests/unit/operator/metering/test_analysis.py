"""Which traffic a fault met, on made-up readings. The periodic parts of each case take several phases."""

import random
from collections import Counter, defaultdict
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from faultlab.contract.http_calls import HttpCounts
from faultlab.contract.replacement import RemovedPod, Replacement
from faultlab.contract.run import CutEdge, FaultRecord
from faultlab_chaos.contract.metering import CONNECT, SCRAPE, Count, Flow, MeterReading
from faultlab_operator.common.times import format_wall_ns
from faultlab_operator.metering.analysis import TrafficAnalysis
from faultlab_operator.metering.series import MAX_READINGS, Series, Span
from faultlab_operator.metering.traces import NODE, Pod, Traces
from faultlab_operator.scenario.collection.run_traffic import MAX_WAIT_S

EPOCH = 1_800_000_000
LOAD, ONSET, HEAL, END, NEVER = 2.6, 8.0, 14.0, 17.0, 60.0
"""The measurement begins at 0."""
GROUPS = {"load": "", "web-0": "web", "web-1": "web", "db-0": "db", "db-1": "db", "queue": "queue"}


class Talk(NamedTuple):
    """A request and its answer, again and again. Pods are their own addresses."""

    client: str
    server: str
    period_s: float
    start_s: float = -100.0
    end_s: float = NEVER
    sizes: tuple[int, int | None] = (6, 7)
    phase_s: float | None = None
    port: int = 80


def work(client, server, period_s, start_s=LOAD, end_s=END, sizes=(40, 90), **more):
    return Talk(client, server, period_s, start_s, end_s, sizes, **more)


REQUESTS = work("load", "web-0", 0.1, phase_s=0)


def at(time_s):
    return format_wall_ns(int((EPOCH + time_s) * 1e9))


def fault_on(*pods, **fields):
    return FaultRecord("f", "ProcessFault", at(ONSET), at(ONSET), at(HEAL), at(HEAL), pods=pods, **fields)


def readings_of(talks, seed):
    """Returns the messages of each flow, by tick and pod.

    Each talk has a connection of its own, which carries the talk's number.
    """
    chance, ticks = random.Random(seed), defaultdict(lambda: defaultdict(list))
    for number, talk in enumerate(talks):
        time_s = talk.start_s + (chance.uniform(0, talk.period_s) if talk.phase_s is None else talk.phase_s)
        while time_s < talk.end_s:
            for own, peer, is_client in ((talk.client, talk.server, True), (talk.server, talk.client, False)):
                for sent, size in zip((is_client, not is_client), talk.sizes, strict=True):
                    if time_s > 0 and size is not None:
                        ticks[int(time_s * 2) + 1, own][peer, talk.port, is_client].append(
                            (number, sent, size)
                        )
            time_s += talk.period_s * chance.uniform(1, 1.02)
    return ticks


def flow_of(peer, port, is_client, messages):
    shapes = Counter((sent, size) for _, sent, size in messages)
    counts = tuple(Count(*shape, count) for shape, count in shapes.items())
    return Flow(peer, port, is_client, counts, len({number for number, _, _ in messages}))


def measured(talks, fault, seed=0, alter=lambda _time_s, _pod, reading: (_pod, reading)):
    """Measures as a run does, until nothing is pending.

    Returns the traffic analysis, and how long the run waited.
    """
    ticks, traces = readings_of([REQUESTS, *talks], seed), Traces()
    for tick in range(int(2 * (END + MAX_WAIT_S))):
        pods, readings = [], {}
        for name, group in GROUPS.items():
            flows = tuple(flow_of(*key, messages) for key, messages in ticks[tick, name].items())
            pod, reading = alter(tick / 2, Pod(name, name, (name,), group), MeterReading(flows, tick == 0))
            pods.append(pod)
            readings |= {name: reading} if reading else {}
        traces.add(EPOCH + tick / 2, pods, readings)
        if tick / 2 > END and not TrafficAnalysis(traces, [fault], 5).is_pending(fault):
            break
    return TrafficAnalysis(traces, [fault], 5), tick / 2 - END


def met(talks, fault, seed=0, **options):
    return measured(talks, fault, seed, **options)[0].analyze_fault(fault, 0).met


def test_what_a_master_and_its_worker_exchange_is_no_load():
    talks = [work("worker", "web-0", 0.1), Talk("worker", "load", 0.5)]
    ticks, traces = readings_of(talks, 0), Traces()
    pods = [Pod(name, name, (name,), group) for name, group in (GROUPS | {"worker": ""}).items()]
    for tick in range(60):
        flows = {
            pod.name: [flow_of(*key, sent) for key, sent in ticks[tick, pod.name].items()] for pod in pods
        }
        traces.add(
            EPOCH + tick / 2, pods, {name: MeterReading(tuple(flows[name]), tick == 0) for name in flows}
        )
    span = TrafficAnalysis(traces, [], 0)._streams.load
    assert (span.start_s - EPOCH, span.end_s - EPOCH) == pytest.approx((LOAD, END), abs=1)


def in_all_phases(talks, fault):
    return {met(talks, fault, seed) for seed in range(6)}


LOGINS = [work("web-0", "db-0", 99, phase_s=0.1)] * 10
PING = Talk("web-0", "db-0", 1)


@pytest.mark.parametrize(
    ("talk", "expected"),
    [
        (work("web-0", "192.0.2.1", 0.1), "work"),
        (Talk("web-0", "192.0.2.1", 1), "nothing"),
        (work("web-0", "192.0.2.2", 0.1), "nothing"),
        (work("web-0", "198.51.100.1", 0.1), "nothing"),
    ],
    ids=["calls", "a keep-alive", "an exempt address", "another host"],
)
def test_a_fault_on_outside_hosts_meets_only_their_traffic(talk, expected):
    fault = fault_on("web-0", external_networks=("192.0.2.0/24",), exempt_networks=("192.0.2.2",))
    assert met([talk], fault) == expected


def reconnects(period_s):
    return [Talk("web-0", "db-0", period_s, ONSET + 1, HEAL, (size, None), 0) for size in (CONNECT, 55)]


def through_a_proxy(backend):
    """Half of the probe's connections, each with the server's greeting."""
    return [work("web-0", backend, 0.4, sizes=(CONNECT, 20), phase_s=0)]


IDLE = {
    "silence": [],
    "a replica has the work": [work("web-0", "db-1", 0.1)],
    "work only at start-up": [work("web-0", "db-0", 0.1, 0, 1)],
    "work only after the heal": [work("web-0", "db-0", 0.1, HEAL + 0.1)],
    "the kubelet's probes": [Talk(NODE, "db-0", 1), Talk(NODE, "db-0", 10, sizes=(99, 120))],
    "a keep-alive": [PING],
    "a keep-alive on a network fault's detour": [PING, Talk("db-0", "db-0", 1, ONSET, HEAL)],
    "a pool of keep-alives": [PING] * 10,
    "a fast keep-alive": [PING._replace(period_s=0.5)],
    "a slow keep-alive": [PING._replace(period_s=5)],
    "a very slow keep-alive": [PING._replace(period_s=15)],
    "its own keep-alive": [Talk("db-0", "queue", 1)],
    "polling an empty queue": [Talk("db-0", "queue", 0.5)],
    "a keep-alive that cannot connect": [
        PING._replace(end_s=ONSET),
        Talk("web-0", "db-0", 0.05, ONSET, HEAL, (CONNECT, None)),
        PING._replace(start_s=HEAL),
    ],
    "a keep-alive that only a replica still gets": [
        PING._replace(period_s=4, end_s=ONSET),
        Talk("web-0", "db-1", 4),
    ],
    "a keep-alive that times out, and logs in again": [PING._replace(end_s=ONSET), *reconnects(1.5)],
    "the load's probe through a TCP proxy": [*through_a_proxy("db-0"), *through_a_proxy("db-1")],
    "a scrape that comes once": [Talk("10.9.9.9", "db-0", 60, 0, sizes=(SCRAPE, SCRAPE), phase_s=5)],
    "a scrape behind TLS": [Talk("10.9.9.9", "db-0", 3, sizes=(200, 9000))],
}
BUSY = {
    "requests beside a health check of the same size": [PING, work("web-0", "db-0", 0.05, sizes=PING.sizes)],
    "requests": [work("web-0", "db-0", 0.1)],
    "one request of the load": [work("load", "db-0", 99, phase_s=1)],
    "one request of a backend": [work("web-0", "db-0", 99, phase_s=1)],
    "more reconnects than the keep-alive explains": [PING, *reconnects(0.1)],
    "one request among a keep-alive's reconnects": [
        PING,
        *reconnects(1),
        work("web-0", "db-0", 99, phase_s=8),
    ],
    "pushes through a proxy that forwards the probe": [
        *through_a_proxy("db-0"),
        *through_a_proxy("db-1"),
        work("web-0", "db-0", 0.1, sizes=(None, 70)),
    ],
    "logins that come again after the heal": [*LOGINS, work("web-0", "db-0", 99, HEAL, phase_s=1)],
    "a feed with its own publisher": [PING, Talk("web-0", "db-0", 1, sizes=(None, 33))],
    "a circuit breaker": [work("web-0", "db-0", 0.5, end_s=ONSET)],
    "a failover to it": [PING, work("web-0", "db-0", 0.5, ONSET + 1)],
    "attempts to fail over to it": [work("web-0", "db-0", 0.5, ONSET + 1, HEAL, (CONNECT, None))],
    "rare work beside a keep-alive": [*[PING] * 10, work("web-0", "db-0", 6)],
    "work that looks like the keep-alive": [PING, work("web-0", "db-0", 0.3, sizes=PING.sizes)],
    "datagrams of one byte": [work("web-0", "db-0", 2, sizes=(1, None))],
    "heartbeats between replicas": [Talk("db-0", "db-1", 1)],
    "jobs among polls": [Talk("db-0", "queue", 0.5), work("db-0", "queue", 3, sizes=(6, 8))],
    "jobs that another program makes": [Talk("db-0", "queue", 0.2)],
    "a backlog": [work("db-0", "queue", 0.5, end_s=NEVER, phase_s=0.1)],
    "a slow worker's backlog": [work("db-0", "queue", 4, end_s=NEVER, phase_s=0.3)],
    "delayed jobs": [work("queue", "db-0", 0.5, LOAD + 5, END + 5)],
    "a last flush after the load": [work("web-0", "db-0", 10, 0, END + 4, phase_s=10)],
    "a backend that serves /metrics to users": [work("web-0", "db-0", 0.02, sizes=(SCRAPE, SCRAPE))],
    "requests that the node masquerades": [Talk(NODE, "db-0", 1), work(NODE, "db-0", 0.1)],
}


@pytest.mark.slow
@pytest.mark.parametrize("case", IDLE)
def test_an_idle_pod_is_found_whatever_its_background_traffic(case):
    assert in_all_phases(IDLE[case], fault_on("db-0")) == {"nothing"}


@pytest.mark.slow
@pytest.mark.parametrize("case", BUSY)
def test_a_pod_with_any_work_is_never_called_idle(case):
    assert in_all_phases(BUSY[case], fault_on("db-0")) <= {"work", "unclear"}


@pytest.mark.parametrize(
    "case",
    [
        "requests",
        "requests beside a health check of the same size",
        "a circuit breaker",
        "heartbeats between replicas",
        "a backlog",
    ],
)
def test_a_run_does_not_wait_for_plain_work(case):
    fault = fault_on("db-0")
    analysis, waited_s = measured(BUSY[case], fault)
    assert (analysis.analyze_fault(fault, 0).met, waited_s) == ("work", 0.5)


def test_the_operators_polling_of_a_store_is_left_out_however_it_varies():
    def polled(_time_s, pod, reading):
        return pod._replace(is_polled=True), reading

    assert met([work(NODE, "db-0", 0.1)], fault_on("db-0"), alter=polled) == "nothing"


@pytest.mark.parametrize("client", ["web-0", "load"])
def test_a_burst_at_the_start_is_not_enough_unless_the_fault_follows_at_once(client):
    logins = [PING, *(login._replace(client=client) for login in LOGINS)]
    assert in_all_phases(logins, fault_on("db-0")) == {"startUp"}
    assert met(logins, replace(fault_on("db-0"), injected_at=at(LOAD + 2))) == "work"


def test_the_forwarded_probe_is_no_work_at_either_end_of_a_link():
    talks = [*through_a_proxy("db-0"), *through_a_proxy("queue")]
    assert met(talks, fault_on("web-0", "db-0", cut_edges=(CutEdge("web-0", "db-0"),))) == "nothing"


def test_a_fault_on_some_ports_meets_only_their_traffic():
    talks = [work("web-0", "db-0", 0.1), PING._replace(port=9090)]
    found = [met(talks, fault_on("db-0", spec={"ports": [port]})) for port in (80, 9090)]
    assert found == ["work", "nothing"]


def test_an_http_fault_meets_the_traffic_of_its_port_unless_a_sidecar_passes_it_on():
    talks = [work("web-0", "db-0", 0.1), PING._replace(port=9090)]
    counts = [HttpCounts((port,), 5, 5, 5, local=local) for port, local in ((80, 0), (9090, 0), (9090, 5))]
    assert [met(talks, fault_on("db-0", http=http_counts)) for http_counts in counts] == [
        "work",
        "nothing",
        "work",
    ]


def test_one_busy_target_is_enough():
    assert met([], fault_on("web-0", "web-1")) == "work"


def test_shares_are_among_the_pods_of_one_workload_and_leave_out_background_traffic():
    fault = fault_on("web-1")
    talks = [work("load", "web-1", 0.3, phase_s=0), PING]
    pods = {pod.pod: pod for pod in measured(talks, fault)[0].analyze_fault(fault, 0).pods}
    assert "load" not in pods
    assert [pods[name].share for name in ("web-0", "web-1")] == pytest.approx([0.75, 0.25], abs=0.01)
    assert (pods["web-1"].work_before, pods["web-1"].work_during) == pytest.approx((36, 40), abs=2)
    assert (pods["db-0"].share, pods["db-0"].chatter) == (None, pytest.approx(24, abs=2))


def test_a_fault_on_links_meets_only_what_they_carry():
    talks = [work("web-0", "db-1", 0.1), work("queue", "db-0", 0.1), PING]

    def cut(one, other):
        return met(talks, fault_on(one, other, cut_edges=(CutEdge(one, other),)))

    assert (cut("web-0", "db-0"), cut("db-1", "web-0")) == ("nothing", "work")
    assert (cut("load", "web-1"), cut("load", "web-0")) == ("nothing", "work")


def _replaced_at(when_s):
    def alter(time_s, pod, reading):
        return pod._replace(uid="new") if pod.name == "web-1" and time_s >= when_s else pod, reading

    return alter


def test_a_successor_neither_makes_up_for_an_idle_pod_nor_needs_traffic():
    removal = Replacement((RemovedPod("web-1", "web-1", "web", at(ONSET)),))
    talks, fault = [work("load", "web-1", 0.1, ONSET + 3)], fault_on("web-1", replacement=removal)
    assert met(talks, fault, alter=_replaced_at(ONSET + 2)) == "nothing"
    assert met([], fault, alter=_replaced_at(ONSET - 2)) == "unmeasured"


@pytest.mark.parametrize("reading", [None, MeterReading(is_first=True), MeterReading(is_sample=True)])
def test_a_pod_whose_messages_may_have_been_missed_is_not_called_idle(reading):
    def gap_at(when_s):
        return lambda time_s, pod, usual: (pod, reading if (time_s, pod.name) == (when_s, "db-0") else usual)

    assert met([], fault_on("db-0"), alter=gap_at(5)) == "unmeasured"
    assert met([], fault_on("db-0"), alter=gap_at(16)) == "nothing"


def test_a_meter_that_cannot_start_says_why():
    def refuse(_time_s, pod, reading):
        return pod, replace(reading, problem="no packet sockets") if pod.name == "db-0" else reading

    fault = fault_on("db-0")
    found = measured([], fault, alter=refuse)[0].analyze_fault(fault, 0)
    assert (found.met, found.problem) == ("unmeasured", "no packet sockets")


def test_the_busiest_pod_has_the_most_work_of_late_and_not_the_most_background_traffic():
    talks = [
        *[Talk("queue", "db-0", 0.5)] * 25,
        work("web-0", "db-1", 0.5),
        work("load", "web-1", 0.01, end_s=END - 3),
    ]
    ranked = measured(talks, fault_on("web-0"))[0].rank_by_traffic()
    assert ranked == ["web-0", "db-1", "web-1"]


def test_a_long_series_stays_small_and_keeps_its_total_and_its_ends():
    series = Series()
    for second in range(1, 5001):
        series.add(second, second)
    assert len(series.times_s) <= MAX_READINGS
    assert series.count(Span(0, 5000)) == sum(range(5001))
    assert (series.count(Span(9, 10)), series.count(Span(4989, 4990))) == (10, 4990)
