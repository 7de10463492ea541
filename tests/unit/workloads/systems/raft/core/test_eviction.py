"""Old entries leave memory before a snapshot covers them, and nobody is left without them."""

from tests.unit.workloads.systems.raft.core.harness import Cluster


def written(cluster: Cluster, count: int) -> None:
    cluster.propose(cluster.leader(), *[b"x" * 840] * count)  # 1,000 bytes each in memory
    cluster.run(500)


def test_every_member_keeps_only_the_end_of_its_log() -> None:
    cluster = Cluster(3)
    cluster.elect()
    written(cluster, 20)
    for host in cluster.hosts.values():
        host.raft.evict(5000)
        assert host.raft.last_index - host.raft.first_index + 1 == 5
        assert not host.raft.needs_snapshot


def test_a_leader_keeps_what_a_follower_lacks() -> None:
    cluster = Cluster(3)
    leader = cluster.elect()
    written(cluster, 10)
    away = next(host for host in cluster.hosts.values() if host is not leader)
    away.crash()
    has = leader.raft.last_index
    written(cluster, 10)
    leader.raft.evict(0)
    assert leader.raft.first_index == has + 1
    away.start()
    cluster.run_until(lambda: away.raft.commit == leader.raft.commit)
    assert away.raft.snapshot.index == 0


def test_a_new_leader_asks_for_a_snapshot_of_what_it_evicted_as_a_follower() -> None:
    cluster = Cluster(3)
    first = cluster.elect()
    away, heir = (host for host in cluster.hosts.values() if host is not first)
    away.crash()
    written(cluster, 10)
    heir.raft.evict(0)
    first.crash()
    away.start()
    cluster.run_until(lambda: heir.raft.needs_snapshot)
    cluster.run(200)
    assert away.raft.commit < 10
    heir.take_snapshot()
    assert not heir.raft.needs_snapshot
    cluster.run_until(lambda: away.raft.commit == heir.raft.last_index)
    assert away.raft.snapshot.index == heir.raft.snapshot.index
