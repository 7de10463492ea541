"""examples/redis-py against real members that ask for a login."""

import hashlib
import json
from collections.abc import Callable
from pathlib import Path

import pytest

from faultlab.contract.locustfile.variables import LOGIN_VARIABLES

from tests.support import ROOT
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests
from tests.unit.workloads.systems.raft.cluster import Client, Cluster

pytestmark = pytest.mark.slow

PASSWORD = "a password of the test"


def test_the_example_logs_in_and_has_users_at_every_member(
    tmp_path: Path,
    make_cluster: Callable[..., Cluster],
    unused_tcp_port_factory: Callable[[], int],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    user = {"name": "shopper", "passwordSha256": hashlib.sha256(PASSWORD.encode()).hexdigest()}
    users = tmp_path / "users.json"
    users.write_text(json.dumps({"users": [user | {"rules": [{"prefix": "cart:", "access": "all"}]}]}))
    cluster = make_cluster(3, steady=True, clientAuthFile=str(users))
    monkeypatch.setenv(LOGIN_VARIABLES["username"], "shopper")
    monkeypatch.setenv(LOGIN_VARIABLES["password"], PASSWORD)
    service = {"name": "demo", "host": "127.0.0.1", "clientPort": unused_tcp_port_factory()}
    members = [service, *map(cluster.address, range(3))]
    code = (ROOT / "examples/redis-py/locustfile.py").read_text()
    config = _config(tmp_path, 0, code, speaks="tcp", members=members, users=6)
    with running(config, unused_tcp_port_factory()) as base:
        wait_for_status(base, lambda status: status["ok"] + status["fail"] + status["info"] > 60)
        for port in cluster.client_ports[:3]:
            with Client(port) as client:
                client.ask("AUTH", "shopper", PASSWORD)
                assert b"connected_clients:3" in client.ask("INFO")  # Two users, and this connection.
        requests = _requests(base)
    assert set(requests) == {"redis view cart", "redis add item"}
    assert all(any(request.outcome == "ok" for request in sent) for sent in requests.values())
