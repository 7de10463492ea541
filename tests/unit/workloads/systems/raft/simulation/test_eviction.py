"""Disasters in which members keep next to none of their log in memory: the usual seeds write too little."""

import msgspec
import pytest

from faultlab.systems.raft.node import snapshotting
from faultlab.systems.raft.node.snapshotting import SnapshotManager
from faultlab.systems.raft.simulation.run import draw_options_and_plan, simulate

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("snapshot_log_bytes", [6 * 1024, 1 << 30])
def test_no_invariant_breaks_and_every_member_catches_up(monkeypatch, snapshot_log_bytes) -> None:
    monkeypatch.setattr(snapshotting, "_IN_MEMORY_BYTES", 300)
    on_demand, overtaken = [], []
    take, taken = SnapshotManager.take, SnapshotManager._finish_snapshot

    def counted(self) -> None:
        on_demand.append(self._core.needs_snapshot)
        take(self)

    def finish_late(self, taking) -> None:
        """Gives the eviction time to overtake the snapshot."""
        self._scheduler.call_later(0.3, finished, self, taking)

    def finished(self, taking) -> None:
        overtaken.append(self._core.first_index > taking.meta.index + 1)
        taken(self, taking)

    monkeypatch.setattr(SnapshotManager, "take", counted)
    monkeypatch.setattr(SnapshotManager, "_finish_snapshot", finish_late)
    for seed in range(12):
        options = msgspec.structs.replace(
            draw_options_and_plan(seed)[0], snapshot_log_bytes=snapshot_log_bytes
        )
        assert simulate(seed, options).violation is None, f"seed {seed}"
    assert any(on_demand)
    assert any(overtaken), "entries are evicted while a snapshot is being written, too"
