"""One log for all groups of a node: what was synced is there again, for each of them."""

import random
from collections import deque

import pytest

from faultlab.runtime.files import RealFiles
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, HardState, SnapshotMeta
from faultlab.systems.sharding.groups.ledger import Founding
from faultlab.systems.sharding.groups.shared_log import SharedLogSettings, open_shared_log

MEMBERS = Configuration(("demo-0", "demo-1", "demo-2"))


class Turns:
    """A scheduler, and a disk that runs its jobs at the end of each iteration."""

    def __init__(self):
        self.soon, self.jobs, self.batches = deque(), deque(), 0

    def time(self):
        return 0.0

    def call_soon(self, callback, *args):
        self.soon.append((callback, args))

    def run(self, job, done):
        self.jobs.append((job, done))

    def go(self):
        while self.soon or self.jobs:
            while self.soon:
                callback, args = self.soon.popleft()
                callback(*args)
            if self.jobs:
                job, done = self.jobs.popleft()
                job()
                done()


@pytest.fixture
def turns():
    return Turns()


def opened(tmp_path, turns, **settings):
    settings = SharedLogSettings(**{"segment_bytes": 1 << 16, **settings})
    return open_shared_log(RealFiles(), tmp_path, "demo", "demo-0", turns, turns, settings)


def entries(first, count, term=1, data=b"x"):
    return [Entry(index, term, data) for index in range(first, first + count)]


def nothing():
    pass


def test_what_groups_ask_for_in_one_turn_is_one_sync(tmp_path, turns):
    log = opened(tmp_path, turns)
    synced = []
    for group in (1, 2, 3):
        log.create_group(group, Founding(1, MEMBERS))
        storage, recovered = log.open(group)
        assert recovered.snapshot.configuration == MEMBERS
        storage.add_entries(entries(1, 2, data=b"%d" % group))
        storage.add_hard_state(HardState(1, "demo-0", 1))
        storage.start_sync(turns, lambda group=group: synced.append(group))
    turns.go()
    assert synced == [1, 2, 3]
    assert log.syncs == 1
    log.close()
    log = opened(tmp_path, turns)
    assert sorted(log.groups) == [1, 2, 3]
    _, recovered = log.open(2)
    assert recovered.entries == entries(1, 2, data=b"2")
    assert recovered.hard_state == HardState(1, "demo-0", 1)
    log.close()


def test_a_group_that_ended_is_gone_and_the_others_stay(tmp_path, turns):
    log = opened(tmp_path, turns)
    for group in (1, 2):
        log.create_group(group, Founding(1, MEMBERS))
        storage, _ = log.open(group)
        storage.start_sync(turns, nothing)
    log.end(1, version=7)
    turns.go()
    assert not (tmp_path / "demo-0" / "groups" / "1").exists()
    log.close()
    log = opened(tmp_path, turns)
    assert list(log.groups) == [2]
    log.close()


def test_which_map_ended_a_group_last_outlives_restarts_and_the_nodes_own_snapshots(tmp_path, turns):
    """An older map may name the group: joined again, it would not know its votes."""
    log = opened(tmp_path, turns, snapshot_bytes=2000)
    assert log.min_map_version == 0
    for group in (1, 2, 3):
        log.create_group(group, Founding(1, MEMBERS))
    log.end(1, version=7)
    log.end(2, version=6)
    storage, _ = log.open(3)
    for first in range(1, 100, 10):
        storage.add_entries(entries(first, 10, data=bytes(100)))
        storage.start_sync(turns, nothing)
        turns.go()
    assert any((tmp_path / "demo-0" / "snapshots").iterdir())
    log.close()
    log = opened(tmp_path, turns)
    assert log.min_map_version == 7
    assert list(log.groups) == [3]
    log.close()


@pytest.mark.slow
@pytest.mark.seeds
@pytest.mark.parametrize("seed", range(12))
def test_after_any_stop_each_group_has_what_was_synced(tmp_path, turns, seed):
    """Entries that replace others, snapshots of groups and of the node, dropped segments, restarts."""
    rng = random.Random(seed)
    log = opened(tmp_path, turns, snapshot_bytes=rng.choice((20_000, 200_000)))
    logs = {group: [] for group in range(1, 5)}
    bases, states, storages = dict.fromkeys(logs, 0), {}, {}

    def start():
        for group in logs:
            if group not in log.groups:
                log.create_group(group, Founding(1, MEMBERS))
            storages[group], recovered = log.open(group)
            assert [*recovered.entries] == [e for e in logs[group] if e.index > recovered.snapshot.index]
            assert recovered.snapshot.index == bases[group]
            if group in states:
                assert recovered.hard_state.term == states[group].term
                assert recovered.hard_state.vote == states[group].vote

    start()
    term = 1
    for _ in range(120):
        for group in rng.sample(list(logs), rng.randrange(1, 5)):
            known, storage = logs[group], storages[group]
            last = known[-1].index if known else bases[group]
            term += rng.random() < 0.1
            first = max(bases[group] + 1, last + 1 - (rng.randrange(4) if rng.random() < 0.2 else 0))
            new = entries(first, rng.randrange(1, 30), term, rng.randbytes(rng.choice((5, 300))))
            logs[group] = [e for e in known if e.index < first] + new
            storage.add_entries(new)
            states[group] = HardState(term, rng.choice(MEMBERS.voters), bases[group])
            storage.add_hard_state(states[group])
            storage.start_sync(turns, nothing)
        if rng.random() < 0.2:
            group = rng.choice(list(logs))
            at = rng.choice(logs[group]) if logs[group] else None
            if at is not None:
                writer = storages[group].open_snapshot_writer()
                writer.write(b"state")
                meta = writer.finish(SnapshotMeta(at.index, at.term, MEMBERS))
                storages[group].compact(meta, at.index, turns, nothing)
                bases[group] = at.index
                logs[group] = [e for e in logs[group] if e.index > at.index]
        turns.go()
        if rng.random() < 0.1:
            log.close()
            log = opened(tmp_path, turns, snapshot_bytes=20_000)
            start()
    assert log.log_bytes < 600_000, "segments are dropped"
    log.close()
    log = opened(tmp_path, turns)
    start()
    log.close()


def test_a_start_does_not_keep_the_entries_that_a_groups_snapshot_covers(tmp_path, turns):
    log = opened(tmp_path, turns)
    log.create_group(1, Founding(1, MEMBERS))
    storage, _ = log.open(1)
    storage.add_entries(entries(1, 1000))
    storage.start_sync(turns, nothing)
    storage.open_snapshot_writer().finish(SnapshotMeta(990, 1, MEMBERS))
    turns.go()
    written_bytes = storage.log_bytes
    log.close()
    log = opened(tmp_path, turns)
    storage, recovered = log.open(1)
    assert recovered.entries == entries(991, 10)
    assert storage.log_bytes < written_bytes / 50
    log.close()
