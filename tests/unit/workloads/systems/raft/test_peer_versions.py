"""A member that is absent holds back new commands only if it may run an older version."""

import random
from pathlib import Path

import msgspec
import pytest

from faultlab.runtime.files import RealFiles
from faultlab.runtime.peers.handshake import Challenge
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.peer_versions import FILE, PeerVersions

from tests.unit.workloads.systems.raft.node.raft_trio import Disk, Loop


def start(folder: Path, *met: str, member: str = "a") -> PeerVersions:
    return PeerVersions(member, RealFiles(), folder, Disk(Loop()), lambda: met)


def test_the_last_announced_version_survives_a_restart(tmp_path):
    start(tmp_path).record("b", LOG_VERSION)
    assert start(tmp_path, "b").expected("b") == LOG_VERSION
    start(tmp_path, "b").record("b", 0)
    assert start(tmp_path, "b").expected("b") == 0, "it was rolled back"


def test_a_peer_last_seen_before_an_upgrade_or_in_a_damaged_file_is_unknown(tmp_path):
    assert start(tmp_path, "b").expected("b") == 0
    (tmp_path / FILE).write_bytes(random.Random(1).randbytes(20))
    assert start(tmp_path, "b").expected("b") == 0


def test_only_an_initial_member_that_never_started_is_taken_to_run_what_the_others_run(tmp_path):
    versions = start(tmp_path, "b")
    versions.record("b", LOG_VERSION)
    assert versions.expected("c") == LOG_VERSION
    assert versions.expected("d#7") == 0
    assert start(tmp_path, "b", member="a#9").expected("c") == 0
    versions.record("b", 0)
    assert versions.expected("c") == 0


def test_the_handshake_of_released_versions_announces_nothing():
    assert msgspec.msgpack.decode(msgspec.msgpack.encode([b"n", "u", b"p"]), type=Challenge).language == 0


@pytest.mark.slow
def test_two_of_three_serve_new_commands_when_the_third_never_started(make_cluster):
    cluster = make_cluster(3, started=(0, 1))
    with cluster.client(cluster.leader()) as client:
        assert client.ask("LPUSH", "jobs", "a") == 1


@pytest.mark.slow
def test_the_first_new_command_is_served_after_the_leader_died(make_cluster):
    cluster = make_cluster(3)
    files = [cluster.data_dir(index) / FILE for index in range(3)]
    cluster.wait_for(
        "all handshakes", lambda: all(file.exists() and file.read_text().count("demo") == 2 for file in files)
    )
    cluster.kill(cluster.leader())
    with cluster.client(cluster.leader()) as client:
        assert client.ask("LPUSH", "jobs", "a") == 1
