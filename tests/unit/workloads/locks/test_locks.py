"""What every lock promises, asked of each backend on real servers, and what is special to each."""

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from faultlab import locks
from faultlab.locks import Busy, Hold, Locker, LockError, Lost, Unsure
from faultlab.locks.etcd3_adapter import Etcd3Client
from faultlab.locks.lease_renewal import LeaseRenewer
from faultlab.locks.servers import Servers

from tests.support.concurrently import concurrently
from tests.support.deadlines import assert_in_time, retry_if_late
from tests.support.platforms import needs_linux, require_namespaces
from tests.support.polling import wait_until
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.workloads.locks.servers import Relay, etcd, free_port, redis, store

LEASE_S = 60.0
"""The lease of tests in which none is to expire."""
TIMEOUT_S = 30.0
"""The timeout for responses that are certain to come.

A locker's own timeout is at most a second, which a stall exceeds.
"""
locker = partial(locks.locker, delay_restarts=False)
"""The tests' servers have just started, and nobody has held a lock on them."""


@pytest.fixture(scope="module")
def urls(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    folder = tmp_path_factory.mktemp("locks")
    with ExitStack() as stack:
        ports = [free_port() for _ in range(5)]
        for port in ports:
            stack.enter_context(redis(port, folder))
        hosts = [f"127.0.0.1:{port}" for port in ports]
        yield {
            "redis": f"redis://{hosts[0]}",
            "redis-py": f"redis://{hosts[0]}/1?client=redis-py",
            "redlock": f"redlock://{','.join(hosts)}",
            "etcd": f"etcd://127.0.0.1:{stack.enter_context(etcd(folder))}",
            "raft": f"raft://127.0.0.1:{stack.enter_context(store(folder))}",
        }


BACKENDS = ["redlock", "etcd", "raft", "redis-py"]  # One Redis is a Redlock of one server.


class Pair(NamedTuple):
    """Two clients of one backend."""

    one: Locker
    other: Locker


@pytest.fixture(params=BACKENDS)
def two(request: pytest.FixtureRequest, urls: dict[str, str]) -> Iterator[Pair]:
    url = urls[request.param]
    with locker(url, LEASE_S, TIMEOUT_S) as one, locker(url, LEASE_S, TIMEOUT_S) as other:
        yield Pair(one, other)


class Trio(NamedTuple):
    """Redis servers of one lock."""

    ports: list[int]
    servers: list[subprocess.Popen[bytes]]
    folder: Path

    def url(self, options: str = "") -> str:
        return f"redlock://{','.join(f'127.0.0.1:{port}' for port in self.ports)}{options}"

    def stop(self, number: int) -> None:
        self.servers[number].kill()
        self.servers[number].wait()


@pytest.mark.slow
def test_one_holds_it_at_a_time_and_the_next_gets_it_when_it_is_released(two: Pair) -> None:
    one, other = two
    first = one.acquire("shared", LEASE_S, None)
    with pytest.raises(Busy):
        other.acquire("shared", LEASE_S, 0.1)
    one.release(first)
    second = other.acquire("shared", LEASE_S, TIMEOUT_S)
    assert (first.token or 0) < (second.token or 1)
    with pytest.raises(Lost):
        one.release(first)
    other.release(second)


@pytest.mark.slow
def test_a_lock_outlives_its_lease_only_while_it_is_extended(urls: dict[str, str]) -> None:
    def check(backend: str) -> None:
        retry_if_late(partial(_outlives_its_lease_while_extended, urls, backend), Busy)

    concurrently(check, BACKENDS)


def _outlives_its_lease_while_extended(urls: dict[str, str], backend: str, scale: int) -> None:
    # etcd's leases are whole seconds.
    url, name, lease_s = urls[backend], f"leased-{scale}", (2.0 if backend == "etcd" else 1.6) * scale
    with locker(url, LEASE_S, TIMEOUT_S) as one, locker(url, LEASE_S, TIMEOUT_S) as other:
        tenure = one.acquire(name, lease_s, None)
        lost: list[str] = []
        taken = None
        with LeaseRenewer(one, tenure, lease_s, lost.append) as kept, suppress(Busy):
            taken = other.acquire(name, LEASE_S, lease_s * 1.2)
        assert_in_time(not lost and time.monotonic() < kept.hold.valid_until, f"every renewal: {lost}")
        assert taken is None, "two holders at once"
        assert kept.hold.valid_until > tenure.valid_until
        later = other.acquire(name, LEASE_S, lease_s * 3)
        assert time.monotonic() >= kept.hold.valid_until - 0.05
        with pytest.raises(Lost):
            one.extend(kept.hold, lease_s)
        other.release(later)


@pytest.fixture
def three(tmp_path: Path) -> Iterator[Trio]:
    with ExitStack() as stack:
        ports = [free_port() for _ in range(3)]
        yield Trio(ports, [stack.enter_context(redis(port, tmp_path)) for port in ports], tmp_path)


@pytest.mark.slow
def test_redlock_holds_with_a_majority_and_not_without(three: Trio) -> None:
    with locker(three.url(), LEASE_S, TIMEOUT_S) as lock:
        tenure = lock.acquire("x", LEASE_S, 1.0)
        three.servers[0].send_signal(signal.SIGSTOP)
        began = time.monotonic()
        for _ in range(20):
            tenure = lock.extend(tenure, LEASE_S)
        assert time.monotonic() - began < TIMEOUT_S, "a server that says nothing was waited for"
    three.stop(1)

    def ask_the_minority(scale: int) -> None:
        with locker(three.url(), LEASE_S, 0.5 * scale) as lock:
            with pytest.raises(Unsure):
                lock.extend(tenure, LEASE_S)
            with pytest.raises(Unsure) as unsure:
                lock.acquire("y", LEASE_S, 0.2)
        assert_in_time("2 of 3 servers did not answer" in str(unsure.value), f"one answer: {unsure.value}")

    retry_if_late(ask_the_minority)


def test_a_server_that_forgot_gives_the_lock_away_unless_it_stays_away_for_a_lease(three: Trio) -> None:
    """The first holder has two of three servers; one comes back empty and makes the other majority."""
    with locker(three.url(), LEASE_S, TIMEOUT_S) as one:
        three.stop(2)
        tenure = one.acquire("x", LEASE_S, 0.0)
        three.stop(1)
        with redis(three.ports[1], three.folder), redis(three.ports[2], three.folder):
            careful = locker(three.url("?restarts=delayed"), LEASE_S, TIMEOUT_S)
            with careful, pytest.raises(Unsure, match=r"started.*lease ago"):
                careful.acquire("x", LEASE_S, 0.0)
            with locker(three.url(), LEASE_S, TIMEOUT_S) as other:
                second = other.acquire("x", LEASE_S, 0.2)
            assert time.monotonic() < min(tenure.valid_until, second.valid_until), "two holders at once"


@pytest.mark.slow
def test_a_client_outwaits_a_server_that_has_just_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab.locks.redlock.TIMEOUT_S", 0.0)
    port = free_port()
    with (
        redis(port, tmp_path),
        locks.locker(f"redis://127.0.0.1:{port}", 1.0, TIMEOUT_S) as client,
    ):
        with pytest.raises((Busy, Unsure)):
            client.acquire("x", 60.0, 0.0)
        assert client.acquire("x", 1.0, None).name == "x"


@pytest.mark.slow
def test_etcd_is_reached_without_the_proxy(urls: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("grpc_proxy", f"http://127.0.0.1:{free_port()}")
    for name in ("no_grpc_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    with locker(urls["etcd"], LEASE_S, TIMEOUT_S) as client:
        client.release(client.acquire("proxied", LEASE_S, 0.0))


def test_counted_tokens_go_back_where_servers_have_counted_apart(three: Trio) -> None:
    """Why Redis has no fencing token, though it can count: nothing keeps its counters in step."""
    counted = "?tokens=counted"
    with locker(f"redis://127.0.0.1:{three.ports[0]}{counted}", LEASE_S, TIMEOUT_S) as alone:
        for _ in range(5):
            alone.release(alone.acquire("x", LEASE_S, 0.0))
    with locker(three.url(counted), LEASE_S, TIMEOUT_S) as lock:
        first = lock.acquire("x", LEASE_S, 0.0)
        lock.release(first)
        second = lock.acquire("x", LEASE_S, 0.0)
        lock.release(second)
        three.stop(0)
        third = lock.acquire("x", LEASE_S, 1.0)
    assert (first.token, second.token, third.token) == (6, 7, 3)


@pytest.mark.slow
def test_an_etcd_lock_is_lost_with_its_key_and_shares_nothing_with_a_longer_name(
    urls: dict[str, str],
) -> None:
    url = urls["etcd"]
    with locker(url, LEASE_S, TIMEOUT_S) as one, locker(url, LEASE_S, TIMEOUT_S) as other:
        tenure = one.acquire("jobs", LEASE_S, 0.0)
        other.release(other.acquire("jobs/nightly", LEASE_S, 0.0))
        again = other.acquire("jobs/nightly", LEASE_S, 0.0)
        one.release(one.extend(tenure, LEASE_S))
        with pytest.raises(Lost, match="its key is gone"):
            one.extend(tenure, LEASE_S)
        other.release(again)


def test_a_free_lock_of_etcd_is_had_at_once_though_the_last_holds_lease_is_over(urls: dict[str, str]) -> None:
    with locker(urls["etcd"], LEASE_S, TIMEOUT_S) as one:
        tenure = one.acquire("idle", LEASE_S, 0.0)
        one.release(tenure)
        with connect_to_etcd(urls["etcd"]) as client:
            client.revoke_lease(int(tenure.secret, 16))
        one.release(one.acquire("idle", LEASE_S, 0.0))


@pytest.mark.slow
def test_a_member_of_etcd_that_says_nothing_is_left_for_another(urls: dict[str, str]) -> None:
    """Whether or not the request took effect, no queue entry is duplicated, and none is left over."""

    def check(lost: str) -> None:
        # The locker keeps its own short timeouts, so in a stall both members look silent.
        retry_if_late(partial(_silent_member_is_left, urls, lost), Unsure)

    concurrently(check, ["requests", "answers"])


def _silent_member_is_left(urls: dict[str, str], lost: str, scale: int) -> None:
    port, name, lease_s = port_of(urls["etcd"]), f"silent-{lost}-{scale}", 8.0 * scale
    with Relay(port) as first, Relay(port) as second, locker(urls["etcd"], LEASE_S, TIMEOUT_S) as other:

        def only(silent: Relay) -> float:
            for relay in (first, second):
                relay.let_pass()
            silent.flows[lost].clear()
            return time.monotonic() + lease_s / 2

        with locker(f"etcd://127.0.0.1:{first.port},127.0.0.1:{second.port}", lease_s) as one:
            one.release(one.acquire(name, LEASE_S, TIMEOUT_S))
            due = only(first)
            tenure = one.acquire(name, LEASE_S, TIMEOUT_S)
            assert_in_time(time.monotonic() < due, "the acquisition")
            due = only(second)
            extended = one.extend(tenure, LEASE_S)
            assert_in_time(time.monotonic() < due, "the renewal")
            assert extended.valid_until > tenure.valid_until
            due = only(first)
            one.release(extended)
            assert_in_time(time.monotonic() < due, "the release")
            next_tenure = other.acquire(name, LEASE_S, 0.0)
            assert (next_tenure.token or 0) > (tenure.token or 0)

            with ThreadPoolExecutor(1) as pool:
                attempts = one.attempts
                waiting = pool.submit(one.acquire, name, lease_s, 2 * lease_s)
                wait_until(lambda: one.attempts != attempts)
                time.sleep(lease_s * 0.4)  # it waits, and has renewed its lease meanwhile
                only(second)
                other.release(next_tenure)
                released_at = time.monotonic()
                try:
                    one.release(waiting.result())
                finally:
                    assert_in_time(time.monotonic() - released_at < lease_s * 3 / 4, "the waiter's turn")
            other.release(other.acquire(name, LEASE_S, 0.0))


@pytest.mark.slow
def test_a_client_that_waits_for_etcds_lock_for_longer_than_the_lease_keeps_its_position(
    urls: dict[str, str],
) -> None:
    def attempt(scale: int) -> None:
        url, name, lease_s = urls["etcd"], f"long-{scale}", 1.0 * scale
        with ExitStack() as stack:
            first, second, third = (stack.enter_context(locker(url, 2.0, TIMEOUT_S)) for _ in range(3))
            tenure = first.acquire(name, LEASE_S, 0.0)
            pool = stack.enter_context(ThreadPoolExecutor(1))
            waiting = pool.submit(second.acquire, name, lease_s, LEASE_S)
            wait_until(lambda: second.attempts)
            time.sleep(2.5 * lease_s)  # Longer than the waiter's lease, even if etcd rounds it up to 2 s.
            first.release(tenure)
            second.release(waiting.result())
            assert_in_time(
                second.attempts == 2, f"one look to join the queue, one at its turn: {second.attempts}"
            )
            third.release(third.acquire(name, LEASE_S, 0.0))

    retry_if_late(attempt, Lost)


@pytest.mark.slow
def test_each_member_of_etcd_is_reached_by_its_own_name(urls: dict[str, str], tmp_path: Path) -> None:
    """Though all have another name in common, as the pods of a service have in the embedded world."""
    require_namespaces()
    url = urls["etcd"].replace("127.0.0.1", "member.all")
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.2 all\n127.0.0.1 all\n127.0.0.2 other.all\n127.0.0.1 member.all\n")
    script = f"mount --bind {hosts} /etc/hosts; exec {FAULTLAB} lock -b {url} x echo held"
    with socket.create_server(("127.0.0.2", int(url.rpartition(":")[2]))) as other:
        command = ["unshare", "-m" if os.geteuid() == 0 else "-Urm", "sh", "-c", script]
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()
    assert (done.stdout, done.stderr) == ("held\n", "")


@pytest.mark.slow
def test_a_holder_hears_in_time_that_its_lease_ends_though_it_still_waits_for_an_answer() -> None:
    answers = threading.Event()

    class Silent:
        def extend(self, _tenure: Hold, _lease_s: float) -> Hold:
            answers.wait(LEASE_S)
            raise Unsure("no answer")

    lost: list[tuple[str, float]] = []
    tenure = Hold("x", "secret", time.monotonic() + LEASE_S)
    notice_s = LEASE_S - 0.3  # due just after the first renewal began, and long before the end

    def on_lost(why: str) -> None:
        lost.append((why, time.monotonic()))
        answers.set()

    with LeaseRenewer(Silent(), tenure, 0.6, on_lost, notice_s=notice_s):  # type: ignore[arg-type]
        assert answers.wait(TIMEOUT_S)
    ((why, at),) = lost
    assert_mentions(why, "before", "lease", "0.6 s")
    assert tenure.valid_until - notice_s <= at < tenure.valid_until


def port_of(url: str) -> int:
    return int(url.rpartition(":")[2])


def connect_to_etcd(url: str) -> Etcd3Client:
    return Etcd3Client(("127.0.0.1", port_of(url)), TIMEOUT_S, None, None)


def test_a_url_may_name_a_database(urls: dict[str, str]) -> None:
    url = urls["redis"]
    connect = partial(locker, lease_s=LEASE_S, timeout_s=TIMEOUT_S)
    with connect(url) as plain, connect(f"{url}/0") as zero, connect(f"{url}/2") as other:
        plain.acquire("numbered", 60, None)
        with pytest.raises(Busy):
            zero.acquire("numbered", 60, 0.0)
        other.release(other.acquire("numbered", 60, 0.0))
    with connect(f"{url}/99") as missing, pytest.raises(Unsure, match="DB index is out of range"):
        missing.acquire("numbered", 60, 0.0)


@pytest.mark.parametrize("backend", ["redis", "raft"])
@pytest.mark.parametrize(("write", "read", "data"), [("SET", "GET", b"row"), ("SADD", "SMEMBERS", [b"row"])])
def test_a_lock_named_like_a_data_key_is_refused_and_the_data_kept(
    backend: str, write: str, read: str, data: object, urls: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab.locks.redlock.DIAGNOSE_EVERY_S", 0.0)
    with (
        Servers([("127.0.0.1", port_of(urls[backend]))], 30) as server,
        locker(urls[backend], 60, TIMEOUT_S) as lock,
    ):
        lock.release(lock.acquire("ready", 60, None))
        server.send(write, f"data-{write}", "row")
        for wait_s in (0.0, None):
            with pytest.raises(LockError, match="holds data, not a lock"):
                lock.acquire(f"data-{write}", 60, wait_s)
        assert server.send(read, f"data-{write}") == [data]


def test_redlock_names_the_servers_that_are_down_or_listed_twice(urls: dict[str, str]) -> None:
    port, down = port_of(urls["redis"]), [f"127.0.0.1:{free_port()}" for _ in range(2)]
    expected = f"^2 of 3 servers did not answer: {down[0]}: .*; {down[1]}: "
    with (
        locker(f"redlock://127.0.0.1:{port},{','.join(down)}", 60, TIMEOUT_S) as lock,
        pytest.raises(Unsure, match=expected),
    ):
        lock.acquire("minority", 60, 0.0)
    twice = locker(f"redlock://127.0.0.1:{port},localhost:{port},{down[0]}", 60, TIMEOUT_S)
    with twice, pytest.raises(LockError, match=rf"localhost:{port}.*same server"):
        twice.acquire("twice", 60, 0.0)


@pytest.mark.parametrize("backend", ["raft", "etcd"])
def test_no_wait_is_needed_while_the_first_member_is_down(backend: str, urls: dict[str, str]) -> None:
    url = urls[backend].replace("//", f"//127.0.0.1:{free_port()},")
    with locker(urls[backend], 60, 30) as direct, locker(url, 60, 30) as one, locker(url, 60, 30) as other:
        one.release(direct.acquire("first-down", 60, None))
        other.release(other.acquire("first-down", 60, 0.0))


def test_a_login_is_harmless_where_etcd_has_no_authentication(urls: dict[str, str]) -> None:
    with locker(urls["etcd"].replace("//", "//user:pw@"), 60, TIMEOUT_S) as lock:
        lock.release(lock.acquire("login", 60, None))


@pytest.mark.slow
def test_an_etcd_waiter_whose_lease_is_gone_joins_the_queue_again(urls: dict[str, str]) -> None:
    url = urls["etcd"]
    with (
        locker(url, LEASE_S, TIMEOUT_S) as one,
        locker(url, LEASE_S, TIMEOUT_S) as other,
        connect_to_etcd(url) as client,
        ThreadPoolExecutor(1) as pool,
    ):

        def list_waiters() -> list[int]:
            queue = client.get_prefix("/faultlab/locks/revoked/")
            return [key.lease_id for _, key in queue if key.create_revision != tenure.token]

        tenure = one.acquire("revoked", LEASE_S, 0.0)
        waiting = pool.submit(other.acquire, "revoked", 2.0, LEASE_S)
        (lease,) = wait_until(list_waiters)
        with suppress(Lost):  # in a stall, it has expired already
            client.revoke_lease(lease)
        wait_until(list_waiters)
        one.release(tenure)
        assert int(waiting.result().secret, 16) != lease


def test_a_password_is_shown_to_each_server_and_a_wrong_one_named(tmp_path: Path) -> None:
    port = free_port()
    with redis(port, tmp_path, "--requirepass", "s3:cret"):
        with locker(f"redis://:s3%3Acret@localhost:{port}", LEASE_S, TIMEOUT_S) as lock:
            lock.release(lock.acquire("x", LEASE_S, 0.0))
        wrong = locker(f"redis://:wrong@localhost:{port}", LEASE_S, TIMEOUT_S)
        with wrong, pytest.raises(Unsure, match="WRONGPASS"):
            wrong.acquire("x", LEASE_S, 0.0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("url", "lease_s", "expected"),
    [
        ("redlock://a,b", 1, "odd number"),
        ("redis://a,b", 1, "redlock://"),
        ("etcd://a", 1, r"lease.*at least 2 s"),
        ("zookeeper://a", 1, "names no backend"),
        ("redis://a:port", 1, "not an address"),
        ("redis://a?token=counted", 1, "tokens=counted and restarts=delayed"),
        ("raft://a?tokens=counted", 1, "no options"),
        ("redis://a/one", 1, "not a database number"),
        ("etcd://a/1", 2, "has no databases"),
        ("redis://me:secret@a:port", 1, r"'redis://\*\*\*@a:port'"),
        ("redis://:6379", 1, "not an address"),
    ],
)
def test_what_cannot_be_a_lock_is_refused_with_what_to_write(url: str, lease_s: float, expected: str) -> None:
    with pytest.raises(LockError, match=expected):
        locker(url, lease_s)


FAULTLAB = str(Path(sys.executable).with_name("faultlab"))


def lock(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [FAULTLAB, "lock", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.slow
@needs_linux
def test_a_command_runs_under_a_lock_and_ends_with_it(tmp_path: Path) -> None:
    port = free_port()
    url = f"redis://127.0.0.1:{port}?restarts=atOnce"
    with redis(port, tmp_path) as server:
        assert lock("-b", url, "job", "--", "sh", "-c", "echo done; exit 3").returncode == 3
        with locker(url, LEASE_S, TIMEOUT_S) as other:
            tenure = other.acquire("job", LEASE_S, None)
            taken = lock("-b", url, "-n", "-E", "9", "job", "--", "echo", "never")
            assert (taken.returncode, taken.stdout) == (9, "")
            assert "held by somebody else" in taken.stderr
            other.release(tenure)
        missing = lock("-b", url, "job", "--", "/nowhere/program")
        assert (missing.returncode, missing.stderr) == (
            69,
            Mentioning("faultlab: /nowhere/program:", "No such file", absent="Traceback"),
        )

        def outlast_a_pause(scale: int) -> None:
            pause = f"kill -STOP {server.pid}; sleep {0.75 * scale}; kill -CONT {server.pid}"
            command = ["sh", "-c", f"{pause}; sleep {2 * scale}; echo held"]
            done = lock("-b", url, "--lease", f"{2500 * scale}ms", f"paused-{scale}", "--", *command)
            server.send_signal(signal.SIGCONT)  # A command that lost its lock was ended halfway.
            assert_in_time(done.stdout == "held\n", f"a renewal after the pause: {done.stderr}")

        retry_if_late(outlast_a_pause)
        limited = lock("-b", url, "--at-most", "200ms", "job", "--", "sleep", "20")
        assert limited.returncode == 75
        assert_mentions(limited.stderr, "0.2 s", "limit")
        script = f"kill {server.pid}; sleep 20; echo never"
        ended = lock("-b", url, "--lease", "1500ms", "job", "--", "sh", "-c", script)
        assert (ended.returncode, ended.stdout) == (75, "")
    gone = lock("-b", url, "-w", "200ms", "job", "--", "true")
    assert gone.returncode == 69
    assert_mentions(gone.stderr, "1 of 1", "not answer")


@pytest.mark.slow
@needs_linux
@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_goes_to_the_command_and_the_lock_is_held_until_it_ends(
    signum: signal.Signals, urls: dict[str, str]
) -> None:
    """The command takes its time to clean up, and exits as it likes."""
    name = f"signal-{signum}"
    script = "trap 'echo cleaning; read line; exit 7' TERM INT; echo ready; while :; do sleep 0.05; done"
    command = [FAULTLAB, "lock", "-b", f"{urls['redis']}?restarts=atOnce", name, "--", "sh", "-c", script]
    with (
        subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True
        ) as process,
        locker(urls["redis"], LEASE_S, TIMEOUT_S) as other,
    ):
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        process.send_signal(signum)
        assert process.stdout.readline() == "cleaning\n"
        with pytest.raises(Busy):
            other.acquire(name, LEASE_S, 0.0)
        process.stdin.close()
        assert process.wait(TIMEOUT_S) == 7
        other.release(other.acquire(name, LEASE_S, 0.0))


@pytest.mark.slow
def test_the_lock_of_etcd3_waits_expires_and_reports_its_loss(urls: dict[str, str]) -> None:
    url = f"{urls['etcd']}?client=etcd3"
    with locker(url, LEASE_S, TIMEOUT_S) as one, locker(url, LEASE_S, TIMEOUT_S) as other:
        kept = one.extend(one.acquire("kept", LEASE_S, 0.0), LEASE_S)
        assert kept.token is None
        with pytest.raises(Busy):
            other.acquire("kept", LEASE_S, 0.0)
        one.release(kept)
        first = one.acquire("x", 2.0, 0.0)
        second = other.acquire("x", LEASE_S, TIMEOUT_S)
        assert first.valid_until <= time.monotonic() < second.valid_until
        with pytest.raises(Lost):
            one.extend(first, 2.0)
        with pytest.raises(Lost):
            one.release(first)
        other.release(second)
