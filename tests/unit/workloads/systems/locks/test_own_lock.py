"""A user's class as a locker: what the lab believes of it, and what it calls a mistake."""

import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from redis import Redis

from faultlab.locks import Busy, Lost, Unsure
from faultlab.systems.locks.clients import acquire_failpoint, own_lock_setup
from faultlab.systems.locks.clients.own_lock import Mistake, OwnLock
from faultlab.systems.locks.clients.own_lock_setup import try_lock, try_renewal
from faultlab_cli.own_client.new import render_starter_files

from tests.support import ROOT
from tests.support.platforms import needs_linux
from tests.support.polling import MAX_WAIT_S
from tests.support.sentences import assert_mentions
from tests.unit.workloads.locks.servers import free_port, redis

EXAMPLES = ROOT / "examples/own-locks"
IN_MEMORY = """\
import json, threading
HELD = set()
class Lock:
    def __init__(self, addresses): self.local = threading.local()
    def acquire(self, name, lease_s): return name not in HELD and not HELD.add(name)
    def release(self, name): HELD.discard(name)
"""
"""A method that a test adds begins on line 7."""
type Load = Callable[[str], OwnLock]


@pytest.fixture(autouse=True)
def _isolate_imports_and_timers(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.syspath_prepend(EXAMPLES)
    monkeypatch.setattr(own_lock_setup, "TRIAL_CALL_TIMEOUT_S", MAX_WAIT_S)
    monkeypatch.setattr(own_lock_setup, "TRIAL_LEASE_S", 1000)
    yield
    for name in ("mine", *(file.stem for file in EXAMPLES.glob("*.py"))):
        sys.modules.pop(name, None)


@pytest.fixture
def load(tmp_path: Path) -> Load:
    def load(methods: str) -> OwnLock:
        (tmp_path / "mine.py").write_text(IN_MEMORY + textwrap.indent(methods, "    "))
        return OwnLock(tmp_path / "mine.py", tmp_path, ["server:1"])

    return load


@pytest.mark.parametrize(
    ("methods", "words"),
    [
        ("import absent_driver", ("ModuleNotFoundError", "lockClass.requirements")),
        ("def acquire(self, name): ...", ("acquire(self, name, lease_s)",)),
        ("def __init__(self): ...", ("__init__(self, addresses)",)),
        ("def acquire(self, name, lease_s): ...", ("True or False", "None")),
        ("def renew(self, name, lease_s): return 1", ("renew", "True or False")),
        ("def token(self, name): return b'7'", ("token", "int", "bytes")),
        ("def token(self, name): return True", ("token", "bool")),
        ("def token(self, name): return -1", ("token", "-1")),
        ("def release(self, name): absent", ("NameError", "release")),
        ("def release(self, name): len(5)", ("TypeError", "release")),
        ("def release(self, name): self.absent", ("AttributeError", "release")),
        ("def release(self, name): raise SystemExit", ("SystemExit",)),
    ],
)
def test_a_mistake_names_its_file_and_line(load: Load, methods: str, words: tuple[str, ...]) -> None:
    with pytest.raises(Mistake) as raised:
        try_lock(load(methods), MAX_WAIT_S)
    assert_mentions(str(raised.value), *words)
    assert "mine.py, line 7" in str(raised.value)
    assert "before any fault" not in str(raised.value)


@pytest.mark.slow
def test_a_call_that_hangs_is_a_mistake_and_is_reported_once(load: Load) -> None:
    lock = load("def __init__(self, addresses): threading.Event().wait(60)")
    reported: list[str] = []
    lock.on_mistake = reported.append
    with lock.create_locker(timeout_s=0.1) as locker:
        for _ in range(2):
            with pytest.raises(Mistake):
                locker.acquire("job", 2, 0)
    (mistake,) = reported
    assert_mentions(mistake, "did not return", "mine.py, line 7")


@pytest.mark.parametrize("body", ["raise ConnectionError('reset')", "json.loads(None)"])
def test_a_librarys_error_is_unknown_under_a_fault_and_a_mistake_without_one(load: Load, body: str) -> None:
    lock = load(f"def acquire(self, name, lease_s): {body}")
    lock.on_mistake = pytest.fail
    with lock.create_locker() as locker, pytest.raises(Unsure, match="line 7"):
        locker.acquire("job", 2, 0)
    with pytest.raises(Mistake, match=r"before any fault.*line 7"):
        try_lock(lock, 0)


def test_a_lease_counts_from_the_start_of_the_attempt_that_succeeded(load: Load) -> None:
    lock = load(
        "import time\n"
        "starts = []\n"
        "def acquire(self, name, lease_s):\n"
        "    self.starts.append(self.time.monotonic())\n"
        "    return len(self.starts) == 2\n"
        "async def token(self, name): return len(name)"
    )
    with lock.create_locker() as locker:
        hold = locker.acquire("job", 1000, None)
    first, second = sys.modules["mine"].Lock.starts
    assert first + 1000 < hold.valid_until <= second + 1000
    assert (hold.name, hold.token, locker.attempts) == ("job", 3, 2)


def test_only_a_renewal_that_claims_success_moves_the_leases_end(load: Load) -> None:
    with load("").create_locker() as locker:
        hold = locker.acquire("job", 2, 0)
        assert locker.extend(hold, 2) == hold
        with pytest.raises(Busy):
            locker.acquire("job", 2, 0)
    with load("def renew(self, name, lease_s): return name == 'job'").create_locker() as locker:
        hold = locker.acquire("job", 2, 0)
        assert locker.extend(hold, 1000).valid_until > time.monotonic() + 2
        with pytest.raises(Lost):
            locker.extend(locker.acquire("other", 2, 0), 2)


def test_the_trial_tells_a_lock_that_excludes_from_one_that_does_not(
    load: Load, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert try_lock(load(""), MAX_WAIT_S)
    lock = load("def acquire(self, name, lease_s): return True")
    assert not try_lock(lock, MAX_WAIT_S)
    monkeypatch.setattr(own_lock_setup, "TRIAL_LEASE_S", 0)  # The second holder comes after the lease.
    with pytest.raises(Mistake, match="acquire waited"):
        try_lock(lock, 0)


def test_a_renewal_that_does_not_keep_a_rival_out_is_a_mistake(
    load: Load, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        own_lock_setup, "time", SimpleNamespace(sleep=lambda _: None, monotonic=time.monotonic)
    )
    with pytest.raises(Mistake, match=r"renew returned True.*line 7"):
        try_renewal(load("def renew(self, name, lease_s): return not HELD.clear()"))
    monkeypatch.setattr(own_lock_setup, "TRIAL_LEASE_S", 0.01)
    try_renewal(load("def renew(self, name, lease_s): return True"))


def test_a_fault_inside_acquire_lands_between_the_classs_requests(
    load: Load, monkeypatch: pytest.MonkeyPatch
) -> None:
    lock = load(
        "import socket\n"
        "sent = []\n"
        "def acquire(self, name, lease_s):\n"
        "    near, far = self.socket.socketpair()\n"
        "    with near, far:\n"
        "        for request in (b'SETNX', b'EXPIRE'): self.sent.append(near.send(request))\n"
        "    return True"
    )
    sent_before: list[int] = []
    monkeypatch.setattr(acquire_failpoint, "is_awaited", lambda _: True)
    monkeypatch.setattr(
        acquire_failpoint, "moment", lambda _: sent_before.append(len(sys.modules["mine"].Lock.sent))
    )
    failpoint = acquire_failpoint.AcquireFailpoint()
    with lock.create_locker() as locker:
        for _ in range(2):  # The first attempt shows how many requests there are.
            failpoint.acquire(locker, "job", 2, 0)
    assert sent_before == [3]


@needs_linux
@pytest.mark.slow
def test_the_starter_and_the_examples_work_and_differ_where_they_say(tmp_path: Path) -> None:
    port = free_port()
    starter = tmp_path / "mine.py"
    starter.write_text(render_starter_files("lock")["my_lock.py"])
    files = [starter, *(file for file in EXAMPLES.glob("*.py") if "pottery" not in file.name)]
    frees_next_holder = set()
    renews_lost_lock = set()
    with redis(port, tmp_path), Redis("127.0.0.1", port) as server:
        for file in files:
            lock = OwnLock(file, file.parent, [f"127.0.0.1:{port}"])
            assert try_lock(lock, MAX_WAIT_S)
            with lock.create_locker() as locker:
                hold = locker.acquire(file.stem, 1000, MAX_WAIT_S)
                server.set(file.stem, "the next holder")
                with suppress(Lost):
                    locker.extend(hold, 1000)
                    renews_lost_lock.add(file.stem)
                with suppress(Lost):
                    locker.release(hold)
                    frees_next_holder.add(file.stem)
    assert (frees_next_holder, renews_lost_lock) == ({"no_owner_check"}, {"blind_renewal"})
