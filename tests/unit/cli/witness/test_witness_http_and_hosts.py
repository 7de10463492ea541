"""What `faultlab witness` concludes from answers to its requests, and from a pod's own connections."""

from typing import Any

import pytest

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.traffic import Fetched, SeenConnection

from tests.unit.cli.witness.test_witness import FakeCluster, verdict_on

HOST, POD = "192.0.2.7", "192.0.2.1"
FAST, ABORTED = Fetched("ok", 3, 200, (("X-Tag", "a, b"),), b'{"a": {"b": 1}, "c": 2}'), Fetched("aborted", 1)
ABORT = {"abort": True}


class Recording(FakeCluster):
    """Has one pod, and gives the same answer to every measurement."""

    def __init__(self, answer: Any) -> None:
        super().__init__(answer)
        self.requests: list[Any] = []

    def list_addresses(self, _namespace: str) -> AddressSet:
        return AddressSet.of([POD])

    async def post(self, _node: str, _path: str, request: Any, *_: object) -> Any:
        self.requests.append(request)
        if isinstance(request, traffic.LookUp):
            return traffic.LookedUp((traffic.Found("ok", (HOST,)),))
        return self.answers["pod-0"]


def patch(value: str) -> dict[str, Any]:
    return {"patch": {"body": {"type": "JSON", "value": value}}}


@pytest.mark.parametrize(
    ("spec", "answer", "verdict"),
    [
        (ABORT, ABORTED, "confirmed"),
        (ABORT, FAST, "mismatch"),
        (ABORT, Fetched("unreachable"), "inconclusive"),
        (ABORT | {"code": 500}, FAST, "inconclusive"),
        (ABORT | {"code": 200}, FAST, "mismatch"),
        ({"delay": "1s"}, Fetched("ok", 1020, 200), "confirmed"),
        ({"delay": "1s"}, Fetched("ok", 2500, 200), "inconclusive"),
        ({"delay": "1s"}, FAST, "mismatch"),
        ({"delay": "1m"}, Fetched("timeout", 12_000), "inconclusive"),
        ({"replace": {"code": 503, "body": "ZG93bg=="}}, Fetched("ok", 1, 503, body=b"down"), "confirmed"),
        ({"replace": {"code": 503, "body": "ZG93bg=="}}, Fetched("ok", 1, 503, body=b"up"), "mismatch"),
        ({"replace": {"code": 503}}, FAST, "mismatch"),
        ({"replace": {"body": "ZG93bg=="}, "target": "Request"}, FAST, "inconclusive"),
        ({"patch": {"headers": [["x-tag", "b"]]}}, FAST, "confirmed"),
        ({"patch": {"headers": [["x-tag", "c"]]}}, FAST, "mismatch"),
        (patch('{"a": {"b": 1}, "d": null}'), FAST, "confirmed"),
        (patch('{"c": null}'), FAST, "mismatch"),
        (patch('{"c": 2}'), Fetched("ok", 1, 200, body=b"<html>"), "inconclusive"),
    ],
)
async def test_answers_decide_an_http_chaos(spec: dict[str, Any], answer: Fetched, verdict: str) -> None:
    assert (
        await verdict_on(Recording(answer), "HTTPChaos", **{"target": "Response", "port": 80, **spec})
        == verdict
    )


async def test_only_matching_requests_that_change_nothing_are_sent() -> None:
    cluster, spec = Recording(ABORTED), ABORT | {"target": "Request", "port": 80}
    assert await verdict_on(cluster, "HTTPChaos", method="POST", **spec) == "inconclusive"
    assert not cluster.requests
    await verdict_on(cluster, "HTTPChaos", path="/api/*", request_headers={"x-try": 2}, **spec)
    sent = cluster.requests[0]
    assert (sent.source.name, sent.method, sent.path, sent.headers) == (
        "control",
        "GET",
        "/api/",
        {"x-try": "2"},
    )


def answered(
    round_trip_ms: float, address: str = HOST, port: int = 443, is_new: bool = True
) -> SeenConnection:
    return SeenConnection(address, port, is_new, True, False, round_trip_ms)


STUCK, IDLE = (
    SeenConnection(HOST, 443, False, False, True, 1),
    SeenConnection(HOST, 443, False, False, False, 1),
)
CUT, SLOW = {"action": "partition"}, {"action": "delay", "delay": {"latency": "100ms"}}


@pytest.mark.parametrize(
    ("spec", "host", "seen", "verdict"),
    [
        (CUT, "db.test", [STUCK], "confirmed"),
        (CUT, "db.test", [STUCK, answered(1)], "mismatch"),
        (CUT, "db.test", [SeenConnection(HOST, 443, True, False, True, 0)], "inconclusive"),
        (CUT, "db.test", [IDLE], "inconclusive"),
        (CUT, "db.test:443", [STUCK, answered(1, port=80), answered(1, "192.0.2.8")], "confirmed"),
        (CUT, "0.0.0.0/0", [STUCK, answered(1, POD), answered(1, "127.0.0.1")], "confirmed"),
        (SLOW, HOST, [answered(103)], "confirmed"),
        (SLOW, HOST, [answered(40)], "mismatch"),
        (SLOW, HOST, [answered(40, is_new=False)], "inconclusive"),
        (SLOW, HOST, [answered(300)], "inconclusive"),
        ({"action": "loss", "loss": {"loss": "5"}}, HOST, [answered(1)], "inconclusive"),
    ],
)
async def test_outside_hosts_are_judged_by_the_pods_own_connections_and_never_probed(
    spec: dict[str, Any], host: str, seen: list[SeenConnection], verdict: str
) -> None:
    cluster = Recording(traffic.SeenConnections(tuple(seen)))
    assert await verdict_on(cluster, "NetworkChaos", externalTargets=[host], **spec) == verdict
    assert {type(request) for request in cluster.requests} <= {traffic.LookUp, traffic.WatchConnections}
