"""`faultlab wal inspect|verify`: says what a start would do, before it does it, and touches nothing."""

import json
import random
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from typer.testing import CliRunner, Result

from faultlab.contract.member import EXIT_DATA
from faultlab.runtime.files import RealFiles
from faultlab.systems.raft.core.configuration import Address, Configuration, encode_configuration
from faultlab.systems.raft.core.messages import Entry, EntryKind, HardState, SnapshotMeta
from faultlab.systems.raft.storage import inspection
from faultlab.systems.raft.storage.inspection import inspect_directory
from faultlab.systems.raft.storage.store import Storage, StorageSettings, open_storage
from faultlab_cli.commands.wal import EXIT_NO_LOG, app
from faultlab_cli.errors import CliError

from tests.unit.workloads.systems.raft.storage.damage import KINDS, LOCATIONS, MEMBER_DIR, Now, make_case

pytestmark = pytest.mark.slow

BOOTSTRAP = Configuration(voters=("demo-0", "demo-1", "demo-2"))
SMALL = StorageSettings(8192, 2048)
SEGMENT = Path("demo-0") / "wal" / "0000000001.wal"


def call(*arguments: object) -> Result:
    return CliRunner().invoke(app, [str(argument) for argument in arguments], env={"COLUMNS": "200"})


def write(data_dir: Path, count: int = 40) -> Storage:
    """A log over some segments, with a snapshot."""
    storage, _ = open_storage(RealFiles(), data_dir, "demo", "demo-0", BOOTSTRAP, settings=SMALL)
    storage.add_peer("demo-1", "one")
    for index in range(1, count + 1):
        storage.add_entries([Entry(index, 1 + index // 20, b"x" * 300)])
        storage.add_hard_state(HardState(1 + index // 20, "demo-2", index - 1))
        storage.start_sync(Now(), lambda: None)
    writer = storage.open_snapshot_writer()
    writer.write(b"state")
    meta = writer.finish(SnapshotMeta(10, 1, BOOTSTRAP))
    storage.compact(meta, 10, Now(), lambda: None)
    return storage


@pytest.mark.parametrize("where", LOCATIONS)
@pytest.mark.parametrize("kind", KINDS)
def test_the_verdict_is_what_the_next_start_does(
    kind: str, where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(inspection, "PAUSE_S", 0)  # nobody writes here
    for seed in range(4):
        case = make_case(kind, where, seed)
        before = case.image()
        report = inspect_directory(case.files, MEMBER_DIR)
        assert case.image() == before, "looking changes nothing"
        if case.refused:
            assert report.state == "damaged"
            assert report.file == str(case.damaged)
        else:
            storage, recovered = case.open()
            storage.close()
            assert report.state == ("torn" if recovered.truncated_bytes else "ok")
            found = (report.entries.first, report.entries.last) if report.entries else None
            kept = recovered.entries
            assert found == ((kept[0].index, kept[-1].index) if kept else None)
            assert report.hard_state == recovered.hard_state


def test_inspect_shows_what_there_is(tmp_path: Path) -> None:
    storage = write(tmp_path)
    added = Configuration(voters=("demo-0", "demo-1", "demo-2"), learners=("demo-3#41",))
    storage.add_entries([Entry(41, 3, encode_configuration(added), EntryKind.CONFIGURATION)])
    storage.close()
    output = call("inspect", tmp_path)
    assert output.exit_code == 0
    for expected in (
        "ok",
        "demo-0 of cluster demo",
        "term 3, vote demo-2, commit 39",
        "up to entry 10",
        "11-41 after it",
        "voters demo-0,demo-1,demo-2 learners demo-3#41",
        "demo-1 one",
        "000000000010-000001.snap",
        "0000000002.wal",
    ):
        assert expected in output.output
    assert len(json.loads(call("inspect", "--json", "-g", 3, tmp_path).output)[0]["lastGroups"]) == 3


def test_a_narrow_terminal_leaves_every_cell_whole(tmp_path: Path) -> None:
    write(tmp_path).close()
    wide, narrow = (
        CliRunner().invoke(app, ["inspect", str(tmp_path)], env={"COLUMNS": columns}).output
        for columns in ("200", "50")
    )
    assert "000000000010-000001.snap" in narrow
    assert narrow == wide


def test_json_names_every_value(tmp_path: Path) -> None:
    storage = write(tmp_path)
    placed = Configuration(voters=BOOTSTRAP.voters, addresses={"demo-0": Address("here", 1, 2, 3)})
    storage.add_entries([Entry(41, 3, encode_configuration(placed), EntryKind.CONFIGURATION)])
    storage.close()
    report = json.loads(call("inspect", "--json", tmp_path).output)[0]
    assert report["hardState"] == {"term": 3, "vote": "demo-2", "commit": 39, "promiseNs": 0}
    assert report["configuration"]["voters"] == list(BOOTSTRAP.voters)
    address = {"host": "here", "clientPort": 1, "peerPort": 2, "adminPort": 3}
    assert report["configuration"]["addresses"] == {"demo-0": address}
    assert report["lastGroups"][-2]["hardState"]["commit"] == 39
    assert report["segments"][0]["bytesUsed"] > 0


def test_verify_distinguishes_ok_torn_and_damaged_by_its_exit_code(tmp_path: Path) -> None:
    write(tmp_path, 10).close()
    segment = tmp_path / SEGMENT
    whole = segment.read_bytes()
    assert (call("verify", tmp_path).exit_code, segment.read_bytes()) == (0, whole)

    segment.write_bytes(whole[: 10 * 512 + 100])
    torn = call("verify", tmp_path)
    assert torn.exit_code == 1
    assert f"torn tail at {segment}:{10 * 512}" in torn.output

    segment.write_bytes(whole[:1500] + b"?" + whole[1501:])
    damaged = call("verify", tmp_path)
    assert damaged.exit_code == EXIT_DATA, "as the member itself ends"
    assert f"damaged at {segment}:1024" in damaged.output
    assert "replace the member" in damaged.output
    report = json.loads(call("verify", "--json", tmp_path).output)[0]
    assert (report["state"], report["file"], report["offset"]) == ("damaged", str(segment), 1024)


def test_the_worst_of_several_ids_decides(tmp_path: Path) -> None:
    write(tmp_path, 10).close()
    other, _ = open_storage(RealFiles(), tmp_path, "demo", "demo-0#77", settings=SMALL)
    other.close()
    segment = tmp_path / SEGMENT
    whole = segment.read_bytes()
    segment.write_bytes(whole[:1500] + b"?" + whole[1501:])
    both = call("verify", tmp_path)
    assert both.exit_code == EXIT_DATA
    assert "demo-0#77: ok" in both.output
    assert call("verify", tmp_path / "demo-0#77").exit_code == 0


@pytest.mark.parametrize("given", ["nothing", "empty", "a file", "foreign files", "old format"])
def test_what_is_no_log_is_reported_in_a_sentence(tmp_path: Path, given: str) -> None:
    directory = tmp_path / "data"
    if given != "nothing":
        directory.mkdir()
    if given == "a file":
        directory = directory / "file"
        directory.write_text("x")
    elif given == "foreign files":
        (directory / "photo.jpg").write_bytes(b"x")
        (directory / "wal").mkdir()
        (directory / "wal" / "notes.wal").write_bytes(b"x")
    elif given == "old format":
        (directory / "wal").mkdir()
        (directory / "wal" / "00000001.log").write_bytes(b"FLR1")
    for command in ("inspect", "verify"):
        result = call(command, directory)
        assert isinstance(result.exception, CliError)
        assert result.exception.code == EXIT_NO_LOG
        assert str(directory) in str(result.exception)


@pytest.mark.parametrize("content", [b"", b"junk", random.Random(1).randbytes(70000), bytes(70000)])
def test_nonsense_under_a_segments_name_is_damage(tmp_path: Path, content: bytes) -> None:
    write(tmp_path, 3).close()
    (tmp_path / SEGMENT).write_bytes(content)
    assert call("verify", tmp_path).exit_code == EXIT_DATA
    assert call("inspect", tmp_path).exit_code == 0


def test_a_member_that_writes_at_the_moment_is_never_called_broken(tmp_path: Path) -> None:
    storage = write(tmp_path, 3)
    stop = threading.Event()

    def work() -> None:
        index = 3
        while not stop.is_set():
            index += 1
            storage.add_entries([Entry(index, 1, b"x" * 900)])
            storage.start_sync(Now(), lambda: None)
            if index % 40 == 0:
                writer = storage.open_snapshot_writer()
                writer.write(b"state")
                meta = writer.finish(SnapshotMeta(index, 1, BOOTSTRAP))
                storage.compact(meta, index, Now(), lambda: None)

    writing = threading.Thread(target=work)
    writing.start()
    try:
        states = [inspect_directory(RealFiles(), tmp_path / "demo-0").state for _ in range(60)]
    finally:
        stop.set()
        writing.join()
        storage.close()
    assert "damaged" not in states
    assert states.count("ok") >= 55


class CompactingWhileRead(RealFiles):
    """Lets the member take a snapshot and drop segments each time the log is listed, so many times."""

    def __init__(self, data_dir: Path, times: int) -> None:
        self.storage, self.times, self.index = write(data_dir), times, 40

    def listdir(self, path: Path) -> list[str]:
        names = super().listdir(path)
        if path.name == "wal" and self.times > 0:
            self.times -= 1
            for _ in range(10):
                self.index += 1
                self.storage.add_entries([Entry(self.index, 3, b"x" * 900)])
                self.storage.start_sync(Now(), lambda: None)
            writer = self.storage.open_snapshot_writer()
            writer.write(b"state")
            meta = writer.finish(SnapshotMeta(self.index, 3, BOOTSTRAP))
            self.storage.compact(meta, self.index, Now(), lambda: None)
        return names


def test_a_log_is_read_again_while_its_member_drops_segments(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(inspection, "PAUSE_S", 0)
    files = CompactingWhileRead(tmp_path, times=10)
    report = inspect_directory(files, tmp_path / "demo-0")
    files.storage.close()
    assert (report.state, report.snapshot_index) == ("ok", 140)


def test_a_log_that_changes_during_every_read_gets_no_verdict(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(inspection, "PAUSE_S", 0)
    files = CompactingWhileRead(tmp_path, times=1000)
    monkeypatch.setattr("faultlab.runtime.files.RealFiles", lambda: files)
    error = call("verify", tmp_path).exception
    files.storage.close()
    assert isinstance(error, CliError)
    assert error.code == 75
    assert "stop the member" in str(error)


def test_the_program_itself_takes_the_command(tmp_path: Path) -> None:
    write(tmp_path, 3).close()
    program = [sys.executable, "-c", "from faultlab_cli.main import main; main()"]
    ended = subprocess.run(
        [*program, "wal", "verify", str(tmp_path)], capture_output=True, text=True, timeout=60
    )
    assert (ended.returncode, ended.stderr) == (0, "")
    nothing = subprocess.run(
        [*program, "wal", "verify", str(tmp_path / "no")], capture_output=True, text=True, timeout=60
    )
    assert nothing.returncode == EXIT_NO_LOG
    assert "there is no directory" in nothing.stderr


def test_the_members_image_can_say_the_same(tmp_path: Path) -> None:
    write(tmp_path, 10).close()
    segment = tmp_path / SEGMENT
    whole = segment.read_bytes()
    segment.write_bytes(whole[:1500] + b"?" + whole[1501:])
    program = [sys.executable, "-m", "faultlab.systems.raft.storage", str(tmp_path)]
    ended = subprocess.run(program, capture_output=True, text=True, timeout=60, check=True)
    assert f"damaged at {segment}:1024" in ended.stdout
    assert ended.stdout == call("verify", tmp_path).output
