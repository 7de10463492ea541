"""A running cluster goes from the first release to this version, member by member, and nobody loses anything.

The members of the first release are that release: its code, out of the repository's history.
"""

import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support import ROOT
from tests.support.fork_server import ForkServer
from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.raft.cluster import NODE, PROGRAM, Cluster

pytestmark = pytest.mark.slow

RELEASE = "4c9ffff"
"""Where git finds a program that knows only log format 1; no tag names it."""


@pytest.fixture
def released(tmp_path: Path) -> Iterator[ForkServer]:
    """Starts members that run the released code."""
    if not hasattr(os, "RWF_DSYNC"):
        pytest.skip("the first release's members cannot write their log with this build of Python")
    archive = subprocess.run(
        ["git", "archive", RELEASE, "workloads"], cwd=ROOT, capture_output=True, check=False
    )
    if archive.returncode:
        pytest.skip(f"commit {RELEASE} is not in this checkout: {archive.stderr.decode().strip()[:200]}")
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    imports = "import aiohttp.web, faultlab.node, faultlab.raft.member"
    server = ForkServer(imports, PROGRAM, {"PYTHONPATH": str(tmp_path / "workloads")})
    yield server
    server.close()


def replace(cluster: Cluster, index: int, version: ForkServer) -> None:
    """Ends a member as a rollout does, and starts it with other code on the same data."""
    cluster.signal(index, signal.SIGTERM)
    assert cluster.processes.pop(index).wait(10) == 0
    cluster.versions[index] = version
    cluster.start(index)
    cluster.wait_for(f"member {index}", lambda: cluster.status(index)["ready"])


def test_a_rollout_from_the_first_release_under_load(
    make_cluster: Callable[..., Cluster], released: ForkServer
) -> None:
    # The steps name who leads, so a stall while another member starts must not depose it.
    cluster = make_cluster(0, snapshotLogBytes=150_000, electionTimeoutMs=2000)
    cluster.size = 3
    cluster.versions = dict.fromkeys(range(3), released)
    cluster.start()
    last = cluster.leader()
    assert "language" not in cluster.status(last), "this is not the released code"
    first, second = (index for index in range(3) if index != last)

    with cluster.writers(range(3), value="." * 300) as writers:
        writers.wait_for_more(200)
        replace(cluster, first, NODE)
        with cluster.client(first) as client:
            assert_mentions(client.error("APPEND", "k", "v"), f"BUSY demo-{last}", "older version")
            assert client.ask("INCR", "n") == 1
        replace(cluster, second, NODE)
        status, _ = cluster.post(last, "/transfer", {"to": f"demo-{second}"})
        assert status == 200
        for index in (first, second):
            with cluster.client(index) as client:
                refusal = cluster.wait_for(
                    "a word on who is old",
                    lambda ask=client.error: (
                        (e := ask("SET", "k", "v", "EX", "9")).startswith(f"BUSY demo-{last} runs") and e
                    ),
                )
                assert "nothing happened" in refusal
                assert client.ask("MULTI") == b"OK"
                assert client.ask("INCR", "n") == b"QUEUED"
                assert_mentions(client.error("EXEC"), f"BUSY demo-{last} runs", "older")
        replace(cluster, last, NODE)
        writers.wait_for_more(500)
        assert all(cluster.status(index)["snapshotIndex"] > 0 for index in range(3))

        # Nothing new is in the log yet, so there is a way back, snapshots and all.
        replace(cluster, first, released)
        writers.wait_for_more(200)
        replace(cluster, first, NODE)

        with cluster.client(first) as client:
            assert client.ask("GET", "n") == b"1"
            cluster.wait_for("new commands to be taken", lambda: client.ask("APPEND", "k", "v") == 1)
            assert client.ask("SET", "t", "v", "EX", "900") == b"OK"
            client.ask("MULTI")
            client.ask("INCR", "n")
            assert client.ask("EXEC") == [2]
        writers.wait_for_more(100)

    with cluster.client(second) as client:
        assert writers.lost(client) == []
        assert client.ask("TTL", "t") > 800
    cluster.wait_for(
        "all to need this version", lambda: {cluster.status(i)["languageNeeded"] for i in range(3)} == {2}
    )
    assert all(process.poll() is None for process in cluster.processes.values())
