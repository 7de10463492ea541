"""The end of a load: every key is read once more, and what could not be read is not passed over."""

from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from faultlab.contract.load import Keys, LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.history.reading import read_events
from faultlab.load.final_read import LIMIT_S, MAX_KEYS_FOR_ONE_READER, FinalRead
from faultlab.load.worker import StoreWorker, history_path
from faultlab.load.workloads.contract import READ, Invocation

from tests.unit.workloads.load.fake_member import meta, serving, store


class Lab:
    """A worker on a clock that only sleeping moves."""

    def __init__(self, directory: Path, port: int) -> None:
        self.directory = directory
        self.now_ns = 0
        member = PeerAddress("m-0", "127.0.0.1", client_port=port)
        config = LoadConfig("demo", (member,), keys=Keys(count=3), data_dir=str(directory))
        self.worker = StoreWorker(
            config, number=0, workers=1, start_ns=0, sleep=self._sleep, clock=lambda: self.now_ns
        )

    def _sleep(self, seconds: float) -> None:
        self.now_ns += int(seconds * 1e9)

    def finish(self) -> list[str | None]:
        """Ends the load; the keys that were read ok."""
        self.worker.drain()
        self.worker.finish()
        events = read_events(history_path(str(self.directory), 0))
        return [event.key for event in events if event.type == "ok"]


def test_every_key_is_read_once_more(tmp_path: Path) -> None:
    with serving(store()) as member:
        lab = Lab(tmp_path, member.port)
        assert lab.finish() == ["k0", "k1", "k2"]
    assert lab.worker.unread == 0


@pytest.mark.parametrize("heals", [True, False])
def test_keys_that_cannot_be_read_in_time_are_counted(tmp_path: Path, heals: bool) -> None:
    asked = 0

    def answer(_: list[bytes]) -> bytes:
        nonlocal asked
        asked += 1
        return meta(b"$-1\r\n" if heals and asked > 5 else b"-NOTLEADER no leader is known\r\n")

    with serving(answer) as member:
        lab = Lab(tmp_path, member.port)
        read = lab.finish()
    assert len(read) == (3 if heals else 0)
    assert lab.worker.unread == 3 - len(read)
    assert lab.now_ns <= (LIMIT_S + 1) * 1e9


@pytest.mark.parametrize("count", [MAX_KEYS_FOR_ONE_READER, 500, 2000])
def test_every_key_of_a_slow_store_is_read_in_time(count: int) -> None:
    now_ns = 0
    performed = []

    def perform(read, _intended):
        nonlocal now_ns
        now_ns += 150_000_000
        performed.append(read)
        return SimpleNamespace(type="ok")

    def run_side_by_side(readers):
        nonlocal now_ns
        for reader in readers:
            now_ns = 0
            reader()

    reads = [Invocation(READ, f"k{number}", None, "register") for number in range(count)]
    client = Mock(perform=perform)
    final_read = FinalRead(reads, lambda: [client], sleep=lambda _: None, clock=lambda: now_ns)
    final_read.run(run_side_by_side)
    assert (final_read.unread, performed) == (0, reads)
