"""`faultlab-node` as a command: what it refuses, how, and with which exit code."""

import contextlib
import json
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.runtime.files import RealFiles
from faultlab.systems.raft import replacement
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, HardState
from faultlab.systems.raft.storage.store import open_storage

from tests.support.platforms import needs_linux
from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.raft.cluster import NODE, PROGRAM


def run(*args: str, pod_name: str | None = None) -> subprocess.CompletedProcess[str]:
    environment = {"POD_NAME": pod_name} if pod_name is not None else {}
    return NODE.run(args, env=environment)


def write_config(directory: Path, **changes: Any) -> str:
    member = {"name": "demo-0", "host": "127.0.0.1", "clientPort": 1, "peerPort": 2, "adminPort": 3}
    config = {"cluster": "demo", "members": [member], "dataDir": str(directory / "data"), **changes}
    path = directory / "config.json"
    path.write_text(json.dumps({key: value for key, value in config.items() if value is not None}))
    return str(path)


@pytest.mark.slow
def test_help_says_how_to_start_a_member() -> None:
    assert "raft" in run("--help").stdout
    assert "--config FILE" in run("raft", "--help").stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "member", "message"),
    [
        ({}, None, "POD_NAME"),
        ({}, "demo-7", "not among the members"),
        ({"dataDir": ""}, "demo-0", "dataDir"),
        ({"cluster": None}, "demo-0", "cluster"),
        ({"electionTimeout": 5}, "demo-0", "electionTimeout"),
        ({"electionTimeoutMs": "fast"}, "demo-0", "electionTimeoutMs"),
        ({"electionTimeoutMs": 60, "heartbeatIntervalMs": 50}, "demo-0", "at least twice"),
        ({"heartbeatIntervalMs": 0}, "demo-0", "at least 1"),
        ({"reads": "wrong"}, "demo-0", "reads"),
        ({"reads": "lease", "checkQuorum": False}, "demo-0", "checkQuorum"),
        ({"maxClockDriftPercent": 100}, "demo-0", "0 to 99"),
        ({"snapshotLogBytes": 0}, "demo-0", "snapshotLogBytes is 0"),
        ({"breakRule": "everything"}, "demo-0", "breakRule"),
        ({"peerKeyFile": "/nowhere/key"}, "demo-0", "/nowhere/key"),
        ({"members": [{"name": "demo-0", "host": "a", "id": "demo-1#5"}]}, "demo-0", "not an id of demo-0"),
        ({"members": []}, "demo-0", "1 to 9"),
        ({"members": [{"name": "demo-0", "host": "a"}] * 2}, "demo-0", "twice"),
    ],
)
def test_a_wrong_configuration_is_refused_in_one_line_with_exit_2(
    tmp_path: Path, changes: dict[str, Any], member: str | None, message: str
) -> None:
    ended = run("raft", "--config", write_config(tmp_path, **changes), pod_name=member)
    assert ended.returncode == 2
    assert message in ended.stderr
    assert "Traceback" not in ended.stderr
    assert len(ended.stderr.strip().splitlines()) <= 2
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize("content", ["", "{", "[]", "null", "\x00"])
def test_a_file_that_is_no_configuration_is_refused(tmp_path: Path, content: str) -> None:
    (tmp_path / "config.json").write_text(content)
    ended = run("raft", "--config", str(tmp_path / "config.json"), "--member", "demo-0")
    assert ended.returncode == 2
    assert "config.json" in ended.stderr


def test_a_missing_file_is_named(tmp_path: Path) -> None:
    ended = run("raft", "--config", str(tmp_path / "nowhere.json"), "--member", "demo-0")
    assert ended.returncode == 2
    assert "nowhere.json" in ended.stderr


def test_a_damaged_log_is_refused_with_exit_65_and_one_line(tmp_path: Path) -> None:
    log = tmp_path / "data" / "demo-0" / "wal" / "0000000001.wal"
    log.parent.mkdir(parents=True)
    log.write_bytes(b"garbage")
    ended = run("raft", "--config", write_config(tmp_path), "--member", "demo-0")
    assert ended.returncode == 65
    assert_mentions(ended.stderr, log, "damaged", "byte 0")
    assert "Traceback" not in ended.stderr


@pytest.mark.slow
@needs_linux
def test_a_log_without_what_was_committed_is_refused_with_exit_65_and_one_line(tmp_path: Path) -> None:
    bootstrap = Configuration(("demo-0",), (), (), {"demo-0": ("127.0.0.1", 1, 2, 3)})
    storage, _ = open_storage(RealFiles(), tmp_path / "data", "demo", "demo-0", bootstrap)
    storage.add_entries([Entry(1, 5, b"")])
    storage.add_hard_state(HardState(5, None, 9))
    storage.close()
    ended = run("raft", "--config", write_config(tmp_path), "--member", "demo-0")
    assert ended.returncode == 65
    assert "log ends at 1" in ended.stderr
    assert "replace" in ended.stderr
    assert "Traceback" not in ended.stderr


@pytest.mark.parametrize(
    "changes", [{}, {"initialState": "existing"}, {"initialState": "new", "id": "demo-0"}]
)
def test_an_empty_directory_under_a_known_id_is_refused_with_exit_65_and_what_to_do(
    tmp_path: Path, changes: dict[str, Any]
) -> None:
    member = {"name": "demo-0", "host": "127.0.0.1", "clientPort": 1, "peerPort": 2, "adminPort": 3}
    member_id = {key: changes.pop(key) for key in list(changes) if key == "id"}
    ended = run(
        "raft",
        "--config",
        write_config(tmp_path, members=[{**member, **member_id}], **changes),
        pod_name="demo-0",
    )
    assert ended.returncode == 65
    assert_mentions(ended.stderr, "--replace", "--bootstrap")
    assert "Traceback" not in ended.stderr
    assert not (tmp_path / "data").exists()


def test_a_port_in_use_is_refused_with_exit_1(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        members = [{"name": "demo-0", "host": "127.0.0.1", "peerPort": port}]
        ended = run(
            "raft",
            "--config",
            write_config(tmp_path, members=members),
            "--member",
            "demo-0",
            "--bootstrap",
            "--listen",
            "127.0.0.1",
        )
    assert ended.returncode == 1
    assert f"127.0.0.1:{port}" in ended.stderr
    assert "Traceback" not in ended.stderr


@needs_linux
def test_the_program_imports_only_small_libraries() -> None:
    """A member's restart waits for its imports. `benchmarks/startup.py` measures the start."""
    program = (
        "import sys; before = set(sys.modules)\n"
        "import faultlab.systems.raft.member, faultlab.runtime.process\n"
        "print(*(sys.modules.keys() - before))"
    )
    modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    packages = {module.partition(".")[0] for module in modules if not module.startswith(("_", "cython"))}
    libraries = packages - sys.stdlib_module_names - {"faultlab", "typing_extensions"}
    assert libraries <= {"google_crc32c", "msgspec", "uvloop"}


@pytest.mark.slow
@needs_linux
def test_a_replacement_that_finds_no_leader_says_so_and_hears_ctrl_c(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as stranger:
        stranger.settimeout(60)
        members = [
            {"name": "demo-0", "host": "127.0.0.1"},
            {"name": "demo-1", "host": "127.0.0.1", "adminPort": stranger.getsockname()[1]},
        ]
        arguments = ["--config", write_config(tmp_path, members=members), "--member", "demo-0", "--replace"]
        with subprocess.Popen(
            [sys.executable, "-c", PROGRAM, "raft", *arguments], stderr=subprocess.PIPE, text=True
        ) as process:
            for _ in range(2):  # it asks again after an answer that is no HTTP
                connection, _ = stranger.accept()
                with connection:
                    connection.recv(1024)
                    connection.sendall(b"-ERR what?\r\n")
            process.send_signal(signal.SIGINT)
            _, output = process.communicate(timeout=60)

    assert process.returncode == 0
    assert_mentions(output, "leader of demo", "demo-1")
    assert "Traceback" not in output


@pytest.mark.slow
@pytest.mark.parametrize("answer", [b"-ERR what?\r\n", b"HTTP/1.0 200 OK\r\n\r\n<html>"])
def test_what_is_no_admin_port_is_named(answer: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replacement, "_DEADLINE_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as stranger:

        def serve() -> None:
            with contextlib.suppress(OSError):
                while True:
                    connection, _ = stranger.accept()
                    with connection:
                        connection.recv(1024)
                        connection.sendall(answer)

        threading.Thread(target=serve, daemon=True).start()
        port = stranger.getsockname()[1]
        members = (PeerAddress("demo-0", "127.0.0.1"), PeerAddress("demo-1", "127.0.0.1", admin_port=port))
        with pytest.raises(replacement.NotReplaced, match=rf"127.0.0.1:{port}.*adminPort"):
            replacement.replace(RaftConfig("demo", members), "demo-0")
        stranger.shutdown(socket.SHUT_RDWR)
