"""The disk in memory keeps what was synced, and of the rest what a power cut likes."""

import random
from pathlib import Path

import pytest

from faultlab.sim.hardware.files import SECTOR_BYTES, PowerCut, SimFiles
from faultlab.systems.raft.simulation.damage import damage

FOLDER = Path("/data")
FILE = FOLDER / "log"


def _disk(seed: int = 0) -> SimFiles:
    files = SimFiles(random.Random(seed))
    files.make_directories(FOLDER)
    return files


def _synced(files: SimFiles, content: bytes) -> None:
    file = files.open(FILE, create=True)
    file.write_at(0, content)
    file.sync()
    files.sync_directory(FOLDER)


@pytest.mark.parametrize("seed", range(40))
def test_what_was_synced_survives_every_power_cut(seed: int) -> None:
    files = _disk(seed)
    _synced(files, b"a" * 2000)
    files.open(FILE).write_at(2000, b"b" * 2000)

    files.lose_power()

    found = files.read(FILE)
    assert found[:2000] == b"a" * 2000
    assert len(found) <= 4000


def test_power_cuts_leave_nothing_the_beginning_single_sectors_or_all_of_what_was_not_synced() -> None:
    left = set()
    for seed in range(200):
        files = _disk(seed)
        _synced(files, b"")
        files.open(FILE).write_at(0, b"x" * 4 * SECTOR_BYTES)
        files.lose_power()
        found = files.read(FILE).ljust(4 * SECTOR_BYTES, b"\0")
        left.add(tuple(found[at] == ord("x") for at in range(0, len(found), SECTOR_BYTES)))

    assert {(False,) * 4, (True,) * 4, (True, False, False, False)} <= left
    assert any(not first and any(rest) for first, *rest in left)


def test_a_name_may_be_gone_until_its_directory_is_synced() -> None:
    there = set()
    for seed in range(50):
        files = _disk(seed)
        files.open(FILE, create=True).sync()
        files.lose_power()
        there.add(files.exists(FILE))

    assert there == {True, False}


def test_a_rename_is_whole_or_not_at_all() -> None:
    for seed in range(50):
        files = _disk(seed)
        _synced(files, b"old")
        new = files.open(FOLDER / "new", create=True)
        new.write_at(0, b"new")
        new.sync()
        files.rename(FOLDER / "new", FILE)
        files.lose_power()
        assert files.read(FILE) in (b"old", b"new")


def test_a_process_that_merely_dies_loses_nothing() -> None:
    files = _disk()
    files.open(FILE, create=True).write_at(0, b"in the page cache")
    files.release_locks()

    assert files.read(FILE) == b"in the page cache"


def test_a_failed_sync_leaves_nothing_for_the_next_one_to_save() -> None:
    lost = 0
    for seed in range(20):
        files = _disk(seed)
        _synced(files, b"")
        file = files.open(FILE)
        file.write_at(0, b"acknowledged?")
        files.sync_fails = 1
        with pytest.raises(OSError, match="Input/output error"):
            file.sync()
        file.sync()
        files.lose_power()
        lost += files.read(FILE) == b""

    assert lost > 0


def test_the_power_goes_at_the_first_sync_of_a_job_under_way() -> None:
    files = _disk()
    _synced(files, b"")
    files.is_losing_power = True

    with pytest.raises(PowerCut):
        files.open(FILE).sync()


def test_a_full_disk_says_so_and_works_again_when_there_is_room() -> None:
    files = _disk()
    file = files.open(FILE, create=True)
    files.full = True
    with pytest.raises(OSError, match="No space left"):
        file.write_at(0, b"x")
    files.full = False
    file.write_at(0, b"x")

    assert files.read(FILE) == b"x"


LAST_WRITE = (1400, b"c" * 700)
SYNCS = {
    "appends": [[(700, b"b" * 700)], [LAST_WRITE]],
    "the last one written again": [[(700, b"b" * 700)], [LAST_WRITE], [LAST_WRITE]],
    "zeros written ahead": [[(700, b"b" * 700 + bytes(700))], [LAST_WRITE]],
    "a torn tail zeroed": [[(700, b"b" * 700)], [LAST_WRITE], [(2100, bytes(700)), LAST_WRITE]],
}
"""The (offset, data) of the writes of each sync."""


@pytest.mark.parametrize("syncs", SYNCS.values(), ids=SYNCS)
@pytest.mark.parametrize("kind", ["flip", "lost", "misdirected"])
def test_damage_hits_what_was_synced_but_never_the_last_of_it_which_no_log_could_miss(
    kind: str, syncs: list[list[tuple[int, bytes]]]
) -> None:
    hit = 0
    for seed in range(100):
        files = _disk(seed)
        _synced(files, b"a" * 700)
        file = files.open(FILE)
        for writes in syncs:
            for offset, data in writes:
                file.write_at(offset, data)
            file.sync()
        before = files.read(FILE)
        assert damage(files, FOLDER, kind, 0.5, random.Random(seed))
        found = files.read(FILE)
        assert found[1400:] == before[1400:]
        assert len(found) == len(before)
        hit += found != before

    assert hit > 30


def test_a_log_with_a_single_synced_write_is_spared() -> None:
    files = _disk()
    _synced(files, b"a" * 700)

    assert not damage(files, FOLDER, "flip", 0.0, random.Random(1))
    assert files.read(FILE) == b"a" * 700
