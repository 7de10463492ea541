"""Fingerprints of the requests of Locust's own clients, in a subprocess because Locust patches Python."""

import subprocess
import sys

import pytest

from faultlab.load.service.fingerprints import compute_fingerprint

from tests.unit.workloads.load.service.fake_service import serving

SCRIPT = """
import sys
from locust import FastHttpUser, HttpUser
from locust.env import Environment
from faultlab.load.service.fingerprints import compute_fingerprint

environment = Environment()
environment.events.request.add_listener(lambda response, **_: print(compute_fingerprint(response)))
for user in (HttpUser, FastHttpUser):
    user.host = sys.argv[1]
    client = user(environment).client
    client.get("/broken", headers={"X-Request-Id": "1"})
    client.get("/broken", headers={"X-Request-Id": "2"})
    client.get("/other", name="/broken")
    client.get("/broken", auth=("ann", "a"))
    client.get("/broken", auth=("ann", "b"))
    client.post("/broken", json={"password": "a"})
    client.post("/broken", json={"password": "b"})
    client.post("/broken", data={"password": "b"})
    client.get("/login")
    client.get("/broken")
"""


@pytest.mark.slow
def test_only_equal_requests_of_one_process_share_a_fingerprint():
    with serving() as service:
        command = [sys.executable, "-c", SCRIPT, f"http://127.0.0.1:{service.server_port}"]
        first, second = (subprocess.check_output(command, text=True).split() for _ in range(2))
    for of_client in (first[:10], first[10:]):
        assert of_client[0] == of_client[1]
        assert len(set(of_client)) == 9
    assert set(first).isdisjoint(second)


def test_a_custom_clients_response_has_none():
    assert compute_fingerprint(object()) is None
