"""Which links a run without faults finds, on made-up readings."""

import math

import pytest
from msgspec.structs import replace

from faultlab.contract.pod_traffic import UNKNOWN_CALLER, Link
from faultlab_chaos.contract.metering import CONNECT, MeterReading
from faultlab_operator.metering import links
from faultlab_operator.metering.traces import NODE, Pod, Traces

from tests.unit.operator.metering.test_analysis import (
    END,
    EPOCH,
    GROUPS,
    REQUESTS,
    Talk,
    flow_of,
    readings_of,
    work,
)


def find(talks, seed=0, until_s=math.inf):
    """Measures until just after the load, as a run without faults does."""
    ticks, traces = readings_of([REQUESTS, *talks], seed), Traces()
    pods = [Pod(name, name, (name,), group) for name, group in GROUPS.items()]
    for tick in range(int(2 * END) + 2):
        readings = {}
        for name in GROUPS:
            flows = [
                replace(flow_of(*key, messages), payload_bytes=sum(size for _, _, size in messages))
                for key, messages in ticks[tick, name].items()
            ]
            readings[name] = MeterReading(tuple(flows), tick == 0)
        traces.add(EPOCH + tick / 2, pods, readings)
    return links.find_links(traces, until_s=EPOCH + until_s)


def test_a_link_has_its_direction_port_and_bytes_and_is_only_between_members():
    others = [Talk(NODE, "db-0", 1), work("web-0", "192.0.2.1", 0.1), Talk("192.0.2.1", "web-0", 1)]
    refused = work("web-0", "queue", 0.1, sizes=(CONNECT, None))
    calls = [work("web-0", "db-0", 99, phase_s=0.1, port=5432)] * 10
    assert find([*others, refused, *calls]) == (Link("web-0", "db-0", 5432, "tcp", 1300, True),)


def test_the_calls_of_an_audit_after_the_last_period_are_no_work():
    audit_s = END - 4
    talks = [work("web-0", "queue", 0.1, end_s=audit_s), work("web-0", "db-0", 0.02, start_s=audit_s)]
    assert [link.carries_work for link in find(talks)] == [True, True]
    assert [link.callee for link in find(talks, until_s=audit_s) if link.carries_work] == ["queue"]


@pytest.mark.parametrize("source", ["192.0.2.1", NODE], ids=["a gateway", "masquerading"])
def test_work_from_a_rewritten_source_has_an_unknown_caller(source):
    (link,) = find([work(source, "db-0", 0.05)])
    assert (link.caller, link.callee, link.carries_work) == (UNKNOWN_CALLER, "db-0", True)


WORK = {
    "queries": [work("web-0", "queue", 0.1)],
    "queries among heartbeats": [work("web-0", "queue", 0.5), Talk("web-0", "queue", 1)],
    "a worker that blocks": [work("db-0", "queue", 0.3)],
    "a slow worker that blocks": [work("db-0", "queue", 2)],
    "a worker that polls": [Talk("db-0", "queue", 0.5), work("db-0", "queue", 2, sizes=(6, 30))],
    "calls between replicas": [work("db-0", "db-1", 0.1)],
}
BACKGROUND = {
    **{f"a heartbeat every {gap_s} s": [Talk("web-0", "queue", gap_s)] for gap_s in (0.5, 1, 2, 3.5, 5, 10)},
    "a pool of heartbeats": [Talk("web-0", "queue", 1)] * 10,
    "fast polls of an empty queue": [Talk("db-0", "queue", 0.1)],
    "heartbeats between replicas": [Talk("db-0", "db-1", 1)],
}


@pytest.mark.slow
@pytest.mark.parametrize("case", [*WORK, *BACKGROUND])
def test_work_is_distinguished_from_background_traffic(case):
    found = {link.carries_work for seed in range(10) for link in find((WORK | BACKGROUND)[case], seed)}
    assert found == {case in WORK}


def test_the_limit_keeps_the_busiest_links_with_work(monkeypatch):
    monkeypatch.setattr(links, "MAX_LINKS", 2)
    scrapes = Talk("web-1", "queue", 1, sizes=(50, 90_000))
    found = find([scrapes, work("web-0", "db-0", 0.2), work("web-0", "db-1", 0.1)])
    assert [link.callee for link in found] == ["db-1", "db-0"]
