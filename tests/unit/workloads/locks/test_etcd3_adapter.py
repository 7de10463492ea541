"""What etcd3 cannot do by itself, on a real etcd: logins, a watch that fails, and a process with protobuf."""

import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest

from faultlab.locks import Unsure, etcd3_adapter, locker
from faultlab.locks.etcd3_adapter import Etcd3Client, rpc

from tests.support.polling import wait_until
from tests.unit.workloads.locks.servers import Relay, etcd

LEASE_S = 60.0
TIMEOUT_S = 30.0
SETTING = "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION"

pytestmark = pytest.mark.slow
both_clients = pytest.mark.parametrize("options", ["", "?client=etcd3"])


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    """An etcd that requires the login root:secret."""
    with (
        etcd(tmp_path_factory.mktemp("etcd"), "--bcrypt-cost", "4") as port,
        Etcd3Client(("127.0.0.1", port), TIMEOUT_S, None, None) as client,
    ):
        auth = rpc.AuthStub(client.channel)
        auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"), TIMEOUT_S)
        auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"), TIMEOUT_S)
        auth.AuthEnable(rpc.AuthEnableRequest(), TIMEOUT_S)
        yield port


def connect(port: int) -> Etcd3Client:
    client = Etcd3Client(("127.0.0.1", port), TIMEOUT_S, "root", "secret")
    client.lease(2)  # logs in
    return client


def expire_tokens(port: int) -> None:
    """Sets the same password again, at which etcd forgets the user's tokens as if they had expired."""
    with connect(port) as client:
        request = rpc.AuthUserChangePasswordRequest(name="root", password="secret")
        rpc.AuthStub(client.channel).UserChangePassword(request, TIMEOUT_S, metadata=client.metadata)


@pytest.fixture
def watches(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Gets an entry for each watch that etcd has confirmed."""
    confirmed: list[object] = []
    parse = rpc.WatchResponse.FromString

    def note(data: bytes) -> Any:
        response = parse(data)
        if response.created:
            confirmed.append(response)
        return response

    monkeypatch.setattr(rpc.WatchResponse, "FromString", note)
    return confirmed


@both_clients
def test_every_call_logs_in_again_after_its_token_has_expired(port: int, options: str) -> None:
    with locker(f"etcd://root:secret@127.0.0.1:{port}{options}", LEASE_S, TIMEOUT_S) as lock:
        hold = lock.acquire("expiry", LEASE_S, 0.0)
        expire_tokens(port)
        hold = lock.extend(hold, LEASE_S)
        expire_tokens(port)
        lock.release(hold)
        expire_tokens(port)
        lock.release(lock.acquire("expiry", LEASE_S, 0.0))


@both_clients
def test_a_waiter_gets_the_lock_although_its_token_has_expired(
    port: int, options: str, watches: list[object]
) -> None:
    url = f"etcd://root:secret@127.0.0.1:{port}{options}"
    with (
        locker(url, LEASE_S, TIMEOUT_S) as one,
        locker(url, LEASE_S, TIMEOUT_S) as other,
        ThreadPoolExecutor(1) as pool,
    ):
        for _ in range(2):  # the second watch needs the new token
            watches.clear()
            hold = one.acquire("wait", LEASE_S, 0.0)
            waiting = pool.submit(other.acquire, "wait", LEASE_S, LEASE_S)
            wait_until(lambda: watches)
            expire_tokens(port)
            one.release(hold)
            other.release(waiting.result())
            assert len(watches) == 1


@both_clients
def test_a_wrong_password_is_named(port: int, options: str) -> None:
    with (
        locker(f"etcd://root:wrong@127.0.0.1:{port}{options}", LEASE_S, TIMEOUT_S) as lock,
        pytest.raises(Unsure, match=r"^etcd at [^\n]*invalid user ID or password$"),
    ):
        lock.acquire("wrong", LEASE_S, 0.0)


@both_clients
def test_a_call_to_a_silent_member_ends(port: int, options: str) -> None:
    with Relay(port) as relay, locker(f"etcd://127.0.0.1:{relay.port}{options}", LEASE_S, 0.05) as lock:
        relay.flows["answers"].clear()
        with pytest.raises(Unsure, match="Deadline"):
            lock.acquire("silent", LEASE_S, 0.0)


def test_a_watch_ends_with_its_connection_and_does_not_reconnect(port: int, watches: list[object]) -> None:
    with ThreadPoolExecutor(1) as pool:
        with Relay(port) as relay:
            client = connect(relay.port)
            watching = pool.submit(client.watch_once, "untouched", None)
            wait_until(lambda: watches)
        with client, pytest.raises(Unsure):
            watching.result()
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("etcd3_watch")]


def test_a_watch_that_etcd_cancels_is_followed_by_a_pause(port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[float] = []
    monkeypatch.setattr(etcd3_adapter, "time", SimpleNamespace(monotonic=time.monotonic, sleep=pauses.append))
    with connect(port) as client:
        expire_tokens(port)
        assert client.watch_once("untouched", None)
    assert pauses == [etcd3_adapter.CANCELED_WATCH_PAUSE_S]


def run_python(program: str, **settings: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if name != SETTING} | settings
    command = [sys.executable, "-c", program]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)


def test_a_process_that_already_uses_protobuf_is_told_the_remedy() -> None:
    program = """
import google.protobuf.timestamp_pb2
from faultlab.locks import LockError, locker
try:
    locker("etcd://127.0.0.1", 10).close()
except LockError as error:
    print(error)
"""
    assert f"{SETTING}=python" in run_python(program).stdout
    remedied = run_python(program, **{SETTING: "python"})
    assert (remedied.returncode, remedied.stdout) == (0, "")


def test_child_processes_do_not_inherit_the_protobuf_setting() -> None:
    program = f"import os, faultlab.locks.etcd3_adapter; print(os.environ.get({SETTING!r}))"
    assert run_python(program).stdout == "None\n"
