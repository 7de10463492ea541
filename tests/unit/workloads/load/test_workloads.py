"""What every workload of the table holds, whatever its operations are."""

from pathlib import Path

import msgspec
import pytest

from faultlab.checker import check
from faultlab.contract.load import Keys, LoadConfig, Mix
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab.load.drivers.contract import Reply
from faultlab.load.mixture import WorkloadMix
from faultlab.load.worker import StoreWorker, history_path
from faultlab.load.workloads import WORKLOADS
from faultlab.load.workloads.contract import READ, Keyspace

from tests.unit.workloads.load.fake_member import store
from tests.unit.workloads.load.test_same_operations import MEMBERS, Members

EACH = pytest.mark.parametrize("name", WORKLOADS)


def _only(name: str) -> Mix:
    return Mix(**{READ: 1, "write": 0} | dict.fromkeys(WORKLOADS[name].changes, 1))


def _history(folder: Path, mix: Mix, members: Members) -> list[Event]:
    """Returns the history of two hundred operations and the final read."""
    config = LoadConfig("demo", MEMBERS, mix=mix, keys=Keys(count=5), data_dir=str(folder))
    times = iter(range(10**9))
    worker = StoreWorker(
        config,
        number=0,
        workers=1,
        start_ns=0,
        sleep=lambda _: None,
        clock=lambda: next(times),
        connect=members.connect,
    )
    client = worker.create_next_client()
    for _ in range(200):
        worker.run_one(client)
    worker.drain()
    worker.finish()
    return list(read_events(history_path(str(folder), 0)))


class Forgetting(Members):
    """A store that loses all its data after a given number of changes."""

    def __init__(self, changes: int) -> None:
        super().__init__()
        self._left = changes

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        reply = super().request(command, timeout_s)
        self._left -= command[0] == "REQ"
        if self._left == 0:
            self._answer = store()
        return reply


def test_a_mix_has_a_weight_for_every_operation_of_the_table_and_no_others() -> None:
    offered = [f for workload in WORKLOADS.values() for f in workload.changes]
    assert sorted([READ, *offered]) == sorted(msgspec.structs.asdict(Mix()))


@EACH
def test_what_is_drawn_is_asked_for_or_a_change_in_its_place(name: str) -> None:
    workload = WORKLOADS[name](Keyspace(3, worker=0, prefix="p-"))
    for f in (READ, *workload.changes):
        operation = workload.draw(f, 2)
        assert operation.type == name
        assert operation.key.startswith("p-")
        assert operation.reads_only == (f == READ)
        assert operation.f in (READ, *workload.changes)


@EACH
def test_the_final_read_has_every_key_that_was_drawn(name: str) -> None:
    mixture = WorkloadMix(_only(name), Keys(count=4), seed=1, worker=0)
    drawn = {mixture.draw().key for _ in range(1000)}
    last = mixture.list_final_reads()
    assert all(read.reads_only for read in last)
    assert drawn <= {read.key for read in last}


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, workload in WORKLOADS.items() if workload.model])
@pytest.mark.parametrize("lab", [False, True])
def test_its_model_and_the_labs_accept_what_members_did_and_find_what_they_lost(
    tmp_path: Path, name: str, lab: bool
) -> None:
    model = "mixed" if lab else WORKLOADS[name].model
    members = Members()
    events = _history(tmp_path, _only(name), members)
    assert {event.f for event in events} == {READ, *WORKLOADS[name].changes}
    assert check(events, model).result == "valid"
    changes = sum(sent.startswith("REQ") for sent in members.sent)
    lost = _history(tmp_path, _only(name), Forgetting(changes))
    assert check(lost, model).result == "invalid"


@EACH
def test_a_reply_that_its_command_cannot_have_proves_nothing(name: str) -> None:
    class Odd:
        def request(self, _command: tuple[str, ...], _timeout_s: float) -> dict[str, int]:
            return {"odd": 1}

    workload = WORKLOADS[name](Keyspace(1, worker=0))
    for f in (READ, *workload.changes):
        operation = workload.draw(f, 0)
        answer = workload.perform(Odd(), operation, 1.0)
        assert (answer.type, answer.error) == ("info", f"unexpected reply to {operation.f}: {{'odd': 1}}")
