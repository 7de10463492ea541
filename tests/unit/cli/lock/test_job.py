"""`faultlab lock` holds its lock until every process of the job has ended, and no process outlives it."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from multiprocessing import Pipe
from pathlib import Path

import psutil
import pytest

from faultlab.locks.servers import Servers
from faultlab_cli.errors import CliError
from faultlab_cli.lock.runner import run_locked
from faultlab_cli.lock.supervisor import Abort, JobResult, Renewed, Signalled, _Supervisor

from tests.support.concurrently import concurrently
from tests.support.platforms import needs_linux
from tests.support.polling import wait_until
from tests.support.sentences import Mentioning
from tests.unit.workloads.locks.servers import free_port, redis

pytestmark = needs_linux

FAULTLAB = str(Path(sys.executable).with_name("faultlab"))
STUBBORN = 'trap "" TERM; echo $$; exec sleep 100'


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    with redis(port := free_port(), tmp_path_factory.mktemp("job")):
        yield port


def ask(port: int, *command: str) -> object:
    with Servers([("127.0.0.1", port)], 30) as server:
        return server.send(*command)[0]


@contextmanager
def job(
    port: int, script: str, lease: str = "3s", name: str = "job"
) -> Iterator[tuple[psutil.Popen, psutil.Process]]:
    """`faultlab lock`, and the worker whose pid the script prints."""
    ask(port, "DEL", name)
    command = [
        FAULTLAB,
        "lock",
        "-b",
        f"redis://127.0.0.1:{port}?restarts=atOnce",
        "--lease",
        lease,
        name,
        "--",
    ]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with psutil.Popen([*command, "sh", "-c", script], bufsize=0, start_new_session=True, **pipes) as lock:
        worker = psutil.Process(int(lock.stdout.readline()))
        try:
            yield lock, worker
        finally:
            for process in (worker, lock):
                with suppress(psutil.NoSuchProcess):
                    process.kill()


def ended(process: psutil.Process) -> bool:
    try:
        return bool(process.status() == psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return True


@pytest.mark.slow
def test_sigterm_reaches_a_scripts_child_and_the_lock_is_held_while_it_cleans_up(port: int) -> None:
    worker = 'trap "echo cleaning; read line; exit" TERM; sleep 100 & echo $$; wait'
    with job(port, f"sh -c '{worker}'; echo never", "60s") as (lock, _):
        lock.terminate()
        assert lock.stdout.readline() == b"cleaning\n"
        assert ask(port, "EXISTS", "job") == 1
        lock.stdin.write(b"\n")
        assert lock.wait(30) == 128 + signal.SIGTERM
        assert ask(port, "EXISTS", "job") == 0


@pytest.mark.slow
def test_a_daemon_keeps_the_lock_and_the_exit_code_is_the_commands(port: int) -> None:
    with job(port, "(setsid sleep 100 & echo $!); exit 3", "60s") as (lock, daemon):
        wait_until(lambda: lock.children()[0].children() == [daemon])
        assert ask(port, "EXISTS", "job") == 1
        daemon.kill()
        assert lock.wait(30) == 3


@pytest.mark.slow
def test_a_detached_worker_that_ignores_sigterm_is_killed(port: int) -> None:
    mishaps = ["lock lost", "group killed", "paused", "supervisor killed"]
    concurrently(partial(_worker_is_killed_after, port), mishaps)


def _worker_is_killed_after(port: int, mishap: str) -> None:
    with job(port, f"setsid sh -c '{STUBBORN}'; echo never", name=mishap) as (lock, worker):
        (helper,) = lock.children()
        wait_until(lambda: os.getsid(helper.pid) == helper.pid)
        {
            "lock lost": lambda: ask(port, "DEL", mishap),
            "group killed": lambda: os.killpg(lock.pid, signal.SIGKILL),
            "paused": lock.suspend,
            "supervisor killed": helper.kill,
        }[mishap]()
        wait_until(lambda: ended(worker))
        lock.resume()
        assert lock.wait(30) == (-signal.SIGKILL if mishap == "group killed" else 75)
        assert lock.stdout.read() == b""


@pytest.mark.parametrize(
    ("message", "outcome"),
    [
        (Renewed(0.0), JobResult(abort_reason=Mentioning("lease", "not be renewed"))),
        (Abort("gone"), JobResult(abort_reason="gone")),
        (Signalled(signal.SIGINT, from_terminal=True), JobResult(130)),
    ],
)
def test_the_command_starts_only_under_a_valid_lease(message: object, outcome: JobResult) -> None:
    reader, writer = Pipe(duplex=False)
    with reader, writer:
        writer.send(message)
        assert _Supervisor(1.0, reader).run(["sh", "-c", "exit 3"]) == outcome


def test_a_system_on_which_a_job_could_outlive_its_lock_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(CliError, match="Linux"):
        run_locked("nothing://", "job", ["true"], lease="1s", wait=None, at_most=None, conflict_code=1)


def lock(url: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [FAULTLAB, "lock", "-b", url, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.slow
def test_a_server_that_has_just_started_gives_no_lock(tmp_path: Path) -> None:
    with redis(port := free_port(), tmp_path):
        refused = lock(f"redis://127.0.0.1:{port}", "--lease", "10m", "-n", "job", "--", "echo", "ran")
    assert (refused.returncode, refused.stdout) == (69, "")
    assert refused.stderr == Mentioning("started", "lease")


@pytest.mark.slow
@pytest.mark.parametrize("option", ["restarts=atOnce", "client=redis-py"])
def test_a_lock_that_cannot_be_renewed_starts_no_job(tmp_path: Path, option: str) -> None:
    with redis(port := free_port(), tmp_path):
        ask(port, "ACL", "SETUSER", "default", "-@scripting")
        refused = lock(f"redis://127.0.0.1:{port}?{option}", "job", "--", "echo", "ran")
    assert (refused.returncode, refused.stdout) == (69, "")
    assert "permission" in refused.stderr


@pytest.mark.slow
def test_the_servers_error_is_shown_for_a_later_renewal_and_for_the_release(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with redis(port := free_port(), tmp_path), job(port, "echo $$; exec sleep 100") as (locked, _):
        ask(port, "ACL", "SETUSER", "default", "-@scripting")
        assert locked.wait(30) == 75
    release, loss = capfd.readouterr().err.splitlines()
    assert release == Mentioning("release", "NOPERM")
    assert loss == Mentioning("lost", "NOPERM")


PARENT_DIES_DURING_THE_SEARCH = """
import os, sys, time
from multiprocessing import Pipe
import psutil
from faultlab_cli.lock.supervisor import Renewed, supervise

children, missed = psutil.Process.children, []

def racing(process, recursive=False):
    # The first search that finds anything sees the worker below its parent, which dies right afterwards.
    found = children(process, recursive)
    if not found or missed:
        return found
    missed.extend(each for each in found if each.name() == "sh")
    while missed[0].status() != psutil.STATUS_ZOMBIE:
        time.sleep(0.01)
    return missed

psutil.Process.children = racing
reader, writer = Pipe(duplex=False)
writer.send(Renewed(float("inf")))
worker = "sleep 100 >/dev/null 2>&1 & echo $!; until grep -q sleep /proc/$!/comm; do :; done"
supervise(["sh", "-c", worker + "; kill -9 $PPID; wait"], os.environ, 1.0, reader)
print(len(children(psutil.Process(), True)), len(missed))
"""


@pytest.mark.slow
def test_a_worker_whose_parent_dies_while_it_is_looked_for_is_killed() -> None:
    command = [sys.executable, "-c", PARENT_DIES_DURING_THE_SEARCH]
    worker, left, missed = map(int, subprocess.check_output(command, timeout=60).split())
    with suppress(psutil.NoSuchProcess):
        if left:
            psutil.Process(worker).kill()
    assert (left, missed) == (0, 1)
