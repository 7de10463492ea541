"""A hosted member's data directory: what survives a restart, a torn write and damage."""

from contextlib import closing

import pytest

from faultlab.runtime.files import RealFiles
from faultlab.runtime.hosted.storage import DamagedDataError, Storage
from faultlab.systems.paxos.system import SYSTEM as PAXOS

from tests.example_system.member.protocol import DurableState
from tests.example_system.member.system import SYSTEM
from tests.support.platforms import needs_linux


def opened(directory, system=SYSTEM):
    return closing(Storage(RealFiles(), directory, system, "new"))


def two_writes(directory):
    """Returns the log, and the offset of its last record."""
    with opened(directory) as storage:
        storage.save(DurableState(1), {b"a": (1, b"x")})
        last = (directory / "table.log").stat().st_size
        storage.save(DurableState(2), {b"a": None, b"\xff": (2, b"y")})
    return (directory / "table.log").read_bytes(), last


@needs_linux
def test_a_torn_write_loses_both_its_rows_and_its_state_and_the_log_goes_on(tmp_path):
    log, last = two_writes(tmp_path)
    with opened(tmp_path) as storage:
        assert (storage.state, storage.rows) == (DurableState(2), {b"\xff": (2, b"y")})
    for length in range(last, len(log), 5):
        (tmp_path / "table.log").write_bytes(log[:length])
        with opened(tmp_path) as storage:
            storage.save(None, {b"b": (3, b"z")})
        with opened(tmp_path) as storage:
            assert (storage.state, storage.rows) == (DurableState(1), {b"a": (1, b"x"), b"b": (3, b"z")})


@needs_linux
def test_a_flipped_bit_before_the_last_record_is_refused(tmp_path):
    log, last = two_writes(tmp_path)
    for at in range(last):
        (tmp_path / "table.log").write_bytes(log[:at] + bytes([log[at] ^ 1]) + log[at + 1 :])
        with pytest.raises(DamagedDataError, match="bad record"):
            opened(tmp_path)


@needs_linux
def test_a_write_to_a_large_table_only_appends_and_overwrites_do_not_fill_the_disk(tmp_path):
    log = tmp_path / "table.log"
    with opened(tmp_path) as storage:
        storage.save(None, {b"%d" % key: (1, b"x") for key in range(50_000)})
        before = log.read_bytes()
        storage.save(None, {b"0": (2, b"y")})
        assert len(log.read_bytes().removeprefix(before)) < 40
        for number in range(40):
            storage.save(None, {b"0": (number, bytes(100_000))})
        assert log.stat().st_size < 3 * len(before)
    with opened(tmp_path) as again:
        assert again.rows == storage.rows


def test_the_state_file_of_a_released_paxos_member_opens(tmp_path):
    (tmp_path / "state.json").write_text('["old",{"ballot":[3,"p"],"accepted":[2,"q"],"value":"dGVh"}]')
    with opened(tmp_path, PAXOS) as storage:
        assert (storage.uuid, storage.state.ballot, storage.state.value) == ("old", (3, "p"), b"tea")


@needs_linux
def test_a_directory_that_lost_its_table_gets_a_new_identity(tmp_path):
    two_writes(tmp_path)
    (tmp_path / "table.log").unlink()
    Storage(RealFiles(), tmp_path, SYSTEM, "another").close()
    with opened(tmp_path) as storage:
        assert (storage.uuid, storage.rows) == ("another", {})
