"""A load that speaks to a plain Redis, with replicas and without: the real one, and one that refuses."""

import time
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from faultlab.checker import check
from faultlab.contract.load import Mix
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import addresses
from faultlab.load.drivers.contract import NotSent
from faultlab.load.drivers.redis import POLL_EVERY_S, REPLICA_ERROR, RedisConnection, find_member
from faultlab.load.login import Login

from tests.support.polling import wait_until
from tests.support.sentences import Fact, assert_mentions
from tests.unit.workloads.load.fake_member import serving
from tests.unit.workloads.load.stores import Load, members, redis

EVERYTHING = Mix(read=40, write=20, cas=15, append=15, incr=10)
WRITES = Mix(read=0, write=1)
HELLO = b"*4\r\n$4\r\nmode\r\n$%d\r\n%b\r\n$4\r\nrole\r\n$6\r\nmaster\r\n"


def _ask(port: int, *command: str) -> object:
    connection = RedisConnection(members(port)[0], 2)
    try:
        return connection.request(command, 2).value
    finally:
        connection.close()


def test_all_operations_on_a_real_redis_have_an_order(tmp_path: Path) -> None:
    with redis(tmp_path) as port:
        load = Load(tmp_path, members(port), 4, speaks="redis", mix=EVERYTHING)
        load.each(150)
        events = load.finish()
    done = {event.f for event in events if event.type == "ok"}
    assert done == {"read", "write", "cas", "append", "incr"}
    assert not [event for event in events if event.type == "info"]
    assert check(events, "mixed").result == "valid"


@pytest.mark.slow
def test_clients_send_to_whom_their_home_takes_for_the_primary(tmp_path: Path) -> None:
    """This is also true with two primaries, as during a cut. The history names each request's receiver."""
    (tmp_path / "b").mkdir()
    with (
        redis(tmp_path, "--repl-diskless-sync-delay", "0") as first,
        redis(tmp_path / "b", "--replicaof", "127.0.0.1", str(first)) as second,
    ):
        wait_until(lambda: b"connected" in _ask(second, "ROLE"))  # type: ignore[operator]
        # ROLE names the address, the load knows the name.
        load = Load(tmp_path, members(first, second, host="localhost"), speaks="redis", mix=WRITES)

        def went_to() -> list[str | None]:
            time.sleep(POLL_EVERY_S)
            load.each(1)
            done = [event for event in load.events() if event.type != "invoke"][-2:]
            assert {event.type for event in done} == {"ok"}
            return sorted(str(event.member) for event in done)

        assert went_to() == ["m-0", "m-0"]
        _ask(second, "REPLICAOF", "NO", "ONE")
        assert went_to() == ["m-0", "m-1"]
        _ask(first, "REPLICAOF", "127.0.0.1", str(second))
        assert went_to() == ["m-1", "m-1"]


def _answered(load: Load) -> list[tuple[str, str | None]]:
    return [(event.type, event.member) for event in load.events() if event.type != "invoke"]


def test_a_replica_that_names_its_primary_by_a_service_leads_clients_to_that_primary(tmp_path: Path) -> None:
    """Another address of the primary stands in for the Service. A deposed primary keeps its own clients."""
    with (
        redis(tmp_path) as deposed,
        redis(tmp_path, "--repl-diskless-sync-delay", "0") as primary,
        redis(tmp_path, "--replicaof", "127.0.0.2", str(primary)) as replica,
    ):
        # The replica says that it is connected a moment before its primary lists it.
        wait_until(lambda: b"connected" in _ask(replica, "ROLE") and bool(_ask(primary, "ROLE")[2]))
        load = Load(tmp_path, members(deposed, primary, replica), speaks="redis")
        load.each(20)
        assert Counter(_answered(load)) == {("ok", "m-0"): 20, ("ok", "m-1"): 40}


def test_the_clients_of_a_replicas_replica_go_to_the_primary(tmp_path: Path) -> None:
    with (
        redis(tmp_path) as primary,
        redis(tmp_path, "--replicaof", "127.0.0.1", str(primary)) as near,
        redis(tmp_path, "--replicaof", "127.0.0.1", str(near)) as far,
    ):
        load = Load(tmp_path, members(far, near, primary), speaks="redis")
        load.each(5)
        assert set(_answered(load)) == {("ok", "m-2")}


def test_a_replica_without_a_primary_answers_no_operation_even_if_it_is_writable(tmp_path: Path) -> None:
    with (
        redis(tmp_path) as outsider,
        redis(tmp_path, "--replicaof", "127.0.0.1", str(outsider), "--replica-read-only", "no") as replica,
    ):
        load = Load(tmp_path, members(replica), speaks="redis", mix=EVERYTHING)
        load.each(60)
        assert {event.error for event in load.events() if event.type != "invoke"} == {REPLICA_ERROR}
        assert _ask(replica, "DBSIZE") == 0


def test_an_open_connection_notices_a_demotion_and_a_promotion(tmp_path: Path) -> None:
    with (
        redis(tmp_path) as port,
        redis(tmp_path) as other,
        closing(RedisConnection(members(port)[0], 2)) as connection,
    ):
        assert connection.request(("GET", "k"), 2).value is None
        _ask(port, "REPLICAOF", "127.0.0.1", str(other))
        assert str(connection.request(("GET", "k"), 2).value) == REPLICA_ERROR
        _ask(port, "REPLICAOF", "NO", "ONE")
        assert connection.request(("SET", "k", "v"), 2).value == b"OK"


def test_a_primary_is_one_of_the_loads_members_or_nobody() -> None:
    one, other = PeerAddress("m-0", "localhost", 6379), PeerAddress("m-1", "localhost", 6380)
    assert find_member("localhost", 6380, (one, other)) is other
    assert find_member("127.0.0.1", 6380, (one, other)) is other
    assert find_member("127.0.0.1", 6381, (one, other)) is None
    assert find_member("127.0.0.2", 6380, (one, other)) is None


def test_members_that_exchanged_their_addresses_are_known_by_the_new_ones() -> None:
    pods = tuple(PeerAddress(f"m-{i}", f"127.0.0.{i}", client_port=6379) for i in (1, 2, 3))
    addresses.update(pods, {"m-1": "127.0.0.2", "m-2": "127.0.0.1", "m-3": None})
    try:
        assert [find_member(pod.host, 6379, pods) for pod in pods] == [pods[1], pods[0], None]
    finally:
        addresses.update((), {})


def _as_redis(reply: bytes | None) -> Callable[[list[bytes]], bytes | None]:
    greeting = {b"HELLO": HELLO % (10, b"standalone"), b"ROLE": b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"}
    return lambda command: greeting.get(command[0], reply)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reply", "outcome"),
    [
        (b"-READONLY You can't write against a read only replica.\r\n", "fail"),
        (b"-MASTERDOWN Link with MASTER is down\r\n", "fail"),
        (b"-LOADING Redis is loading the dataset in memory\r\n", "fail"),
        (b"-NOREPLICAS Not enough good replicas to write.\r\n", "fail"),
        (b"-MISCONF Redis is configured to save RDB snapshots\r\n", "fail"),
        (b"-OOM command not allowed when used memory > 'maxmemory'.\r\n", "fail"),
        (b"", "info"),
        (None, "info"),
    ],
)
def test_a_refusal_is_definite_a_lost_answer_is_not_and_neither_is_sent_again(
    tmp_path: Path, reply: bytes | None, outcome: str
) -> None:
    # Only silence is waited out, and even then the greeting has to fit into the timeout.
    settings = {"operation_timeout_ms": 1200} if reply == b"" else {}
    with serving(_as_redis(reply)) as server:
        load = Load(tmp_path, members(server.port), speaks="redis", mix=WRITES, **settings)
        load.each(1)
        assert [command[0] for command in server.commands if command[0] == b"SET"] == [b"SET"]
    assert load.events()[-1].type == outcome


@pytest.mark.parametrize(
    ("greeting", "hint"),
    [
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", ["not Redis", "HTTP/1.1 400 Bad"]),
        (b"\x15\x03\x01\x00\x02\x02\x46", ["is not Redis"]),
        (b"-NOAUTH HELLO must be called with the client already authenticated\r\n", ["clientAuth"]),
        (b"-DENIED Redis is running in protected mode\r\n", ["protected-mode no"]),
        (b"-ERR unknown command `HELLO`\r\n", ["6.2 or later"]),
        (HELLO % (8, b"sentinel"), ["is a Sentinel"]),
        (HELLO % (7, b"cluster"), ["Redis Cluster"]),
    ],
)
def test_a_server_that_is_not_the_expected_redis_ends_the_load_at_once(
    tmp_path: Path, greeting: bytes, hint: list[Fact]
) -> None:
    with serving(lambda _: greeting) as server:
        load = Load(tmp_path, members(server.port), speaks="redis")
        load.each(2)
    assert load.worker.phase == "failed"
    assert f"m-0 (127.0.0.1:{server.port}) " in load.worker.problem
    assert_mentions(load.worker.problem, *hint)


def test_a_password_is_given_and_a_wrong_one_is_named(tmp_path: Path) -> None:
    with redis(tmp_path, "--requirepass", "secret") as port:
        (member,) = members(port)
        assert RedisConnection(member, 2, Login("", "secret")).request(("GET", "k"), 2).value is None
        with pytest.raises(NotSent, match="correct username and password"):
            RedisConnection(member, 2, Login("default", "guess"))
        with pytest.raises(NotSent, match="name a Secret"):
            RedisConnection(member, 2)
