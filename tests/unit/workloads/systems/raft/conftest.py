from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from faultlab.runtime.files import RealFile, RealFiles

from tests.unit.workloads.systems.raft.cluster import Cluster
from tests.unit.workloads.systems.raft.node.raft_trio import Trio


@pytest.fixture
def make_cluster(tmp_path: Path) -> Iterator[Callable[..., Cluster]]:
    made: list[Cluster] = []

    def make(size: int = 3, started: Sequence[int] = (), steady: bool = False, **settings: Any) -> Cluster:
        directory = tmp_path / f"cluster-{len(made)}"
        directory.mkdir()
        cluster = Cluster(directory, size, **settings)
        made.append(cluster)
        if steady:
            cluster.start_steady()
        else:
            cluster.start(*started)
        return cluster

    yield make
    for cluster in made:
        cluster.stop()


@pytest.fixture
def make_trio(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., Trio]]:
    # A trio's files lose nothing that was written, so waiting for the disk would show nothing.
    monkeypatch.setattr(RealFile, "write_synced", RealFile.write_at)
    monkeypatch.setattr(RealFile, "sync", lambda _: None)
    monkeypatch.setattr(RealFiles, "sync_directory", lambda *_: None)
    made: list[Trio] = []

    def make(**settings: Any) -> Trio:
        made.append(Trio(tmp_path, **settings))
        return made[-1]

    yield make
    for trio in made:
        trio.close()


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three members whose leader stays, for tests that leave them running."""
    cluster = Cluster(tmp_path_factory.mktemp("shared"), 3)
    try:
        cluster.start_steady()
        yield cluster
        for index, process in cluster.processes.items():
            assert process.poll() is None, f"member {index} died: {cluster.log_text(index)[-2000:]}"
    finally:
        cluster.stop()
