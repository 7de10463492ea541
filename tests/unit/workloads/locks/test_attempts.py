"""`Locker.attempts` and its deprecated name `looks` are one counter, also in users' subclasses."""

from typing import Any, cast

import pytest

from faultlab.locks import Locker
from faultlab.locks.etcd import EtcdLock
from faultlab.locks.libraries import Etcd3Lock, RedisPyLock
from faultlab.locks.raft import RaftLock
from faultlab.locks.redlock import Redlock
from faultlab.locks.servers import Servers


class GrantingServer:
    """One server that grants every request."""

    def __len__(self) -> int:
        return 1

    def send(self, *_command: str | int, **_options: int) -> list[Any]:
        return [b"OK"]


SERVERS = cast("Servers", GrantingServer())


@pytest.mark.parametrize("backend", [Redlock, EtcdLock, RaftLock, RedisPyLock, Etcd3Lock])
def test_every_backend_has_both_names_for_one_counter(backend: type[Locker]) -> None:
    lock = object.__new__(backend)  # without a connection
    lock.attempts = 2
    assert lock.looks == 2
    lock.looks += 1
    assert lock.attempts == 3


def test_an_acquisition_counts_on_from_a_value_set_under_the_deprecated_name() -> None:
    lock = Redlock(SERVERS)
    lock.looks = 10
    lock.acquire("job", 60, 0)
    assert (lock.attempts, lock.looks) == (11, 11)


def test_a_subclass_that_overrides_looks_sees_every_attempt() -> None:
    counts: list[int] = []

    class Recording(Redlock):
        @property
        def looks(self) -> int:
            return counts[-1]

        @looks.setter
        def looks(self, count: int) -> None:
            counts.append(count)

    lock = Recording(SERVERS)
    lock.acquire("job", 60, 0)
    assert counts == [0, 1]
    assert lock.attempts == 1


def test_an_own_locker_that_defines_only_looks_has_attempts() -> None:
    class Own(Locker):
        looks = 7

    assert Own().attempts == 7
