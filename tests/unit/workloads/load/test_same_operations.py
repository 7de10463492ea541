"""A seed offers the same operations in every version. A file records what is drawn, sent and logged.

`offered.txt` has a line for each operation: what went to the member, and how it appears in the history. A
saved run can be reproduced only as long as these lines stay the same. If a change is meant to draw something
else, run this file as a program: it rewrites the lines.
"""

from pathlib import Path
from typing import Any

import hiredis

from faultlab.contract.load import Keys, LoadConfig, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history.reading import read_events
from faultlab.load.drivers.contract import Reply
from faultlab.load.worker import StoreWorker, history_path

from tests.unit.workloads.load.fake_member import store

OFFERED = Path(__file__).with_name("offered.txt")
MEMBERS = tuple(PeerAddress(f"m-{index}", f"h{index}", 6379, 7000) for index in range(3))
LOADS = {
    "registers": (Mix(read=50, write=35, cas=15), Keys(count=7), 100),
    "everything": (Mix(read=40, write=15, cas=15, append=20, incr=10), Keys(4, "zipfian", 1.2), 250),
    "one list": (Mix(read=5, write=0, append=95), Keys(count=1), 80),
    "only reads": (Mix(read=1, write=0), Keys(count=3), 5),
}


class Members:
    """Fake members that all have the same data and reply at once."""

    def __init__(self) -> None:
        self._answer = store()
        self.sent: list[str] = []

    def connect(self, _member: PeerAddress, _timeout_s: float) -> Members:
        return self

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        assert timeout_s > 0
        if command[0] != "SESSION":
            self.sent.append(" ".join(command))
        reader = hiredis.Reader()
        reader.feed(self._answer([part.encode() for part in command]))
        value, (member, term) = reader.gets()
        return Reply(value, member.decode(), term)

    def close(self) -> None: ...


def offered(folder: Path) -> str:
    """Each load with its final read, by three users in turn."""
    lines = []
    for name, (mix, keys, operations) in LOADS.items():
        members, now = Members(), iter(range(10**9))
        config = LoadConfig(
            "demo", MEMBERS, mix=mix, keys=keys, seed=11, data_dir=str(folder), key_prefix="p-"
        )
        worker = StoreWorker(
            config,
            number=0,
            workers=1,
            start_ns=0,
            sleep=lambda _: None,
            clock=lambda now=now: next(now),
            connect=members.connect,
        )
        clients = [worker.create_next_client() for _ in range(3)]
        for number in range(operations):
            worker.run_one(clients[number % 3])
        worker.drain()
        worker.finish()
        events = [event for event in read_events(history_path(str(folder), 0)) if event.type != "invoke"]
        lines.append(f"# {name}")
        lines += [f"{sent} -> {_written(event)}" for sent, event in zip(members.sent, events, strict=True)]
    return "\n".join(lines) + "\n"


def _written(event: Any) -> str:
    return f"{event.process} {event.type} {event.f} {event.key} {event.value}"


def test_a_seed_offers_what_it_always_did(tmp_path: Path) -> None:
    assert offered(tmp_path).splitlines() == OFFERED.read_text().splitlines()


if __name__ == "__main__":
    from tempfile import TemporaryDirectory

    with TemporaryDirectory() as home:
        OFFERED.write_text(offered(Path(home)))
