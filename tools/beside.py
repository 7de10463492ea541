"""Runs a computation on the CPU time that another command leaves idle: `beside.py COMPUTATION COMMAND`.

Both are command lines for the shell. COMMAND has the terminal, and what COMPUTATION printed follows at the
end. The exit code is that of the first to have failed, in this order. If COMMAND fails or is interrupted,
COMPUTATION is ended.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

NICEST = 19
INTERRUPTED = 128 + signal.SIGINT


def lower_own_priority() -> None:
    os.nice(NICEST)
    if sys.platform == "linux":
        with suppress(OSError):  # Some sandboxes forbid it.
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


def renice_session(leader: int, niceness: int) -> None:
    """Sets a session's niceness.

    With autogroups (sched(7)), a process's own counts only within its session.
    """
    for _ in range(100):
        try:
            Path(f"/proc/{leader}/autogroup").write_text(str(niceness))
        except BlockingIOError:  # Without root, one change in 100 ms is allowed on the whole machine.
            time.sleep(0.05)
            continue
        except OSError:
            pass  # It has ended, or the kernel has no autogroups.
        return


def run_in_front(command: str) -> int:
    """Returns the command's exit code. It gets Ctrl-C from the terminal, and time to clean up."""
    with subprocess.Popen(command, shell=True, close_fds=False) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:
            process.wait()
            raise
        except SystemExit:
            process.terminate()
            raise


def main(computation: str, command: str) -> int:
    with tempfile.TemporaryFile() as output:
        behind = subprocess.Popen(
            computation,
            shell=True,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            close_fds=False,  # `make -j` hands down a pipe.
            start_new_session=True,
            preexec_fn=lower_own_priority,
        )
        try:
            renice_session(behind.pid, NICEST)
            if failure := run_in_front(command):
                return failure
            if behind.poll() is None:
                print(f"Waiting for {computation}", flush=True)
                renice_session(behind.pid, 0)
                behind.wait()
        finally:
            if behind.poll() is None:
                os.killpg(behind.pid, signal.SIGKILL)
                behind.wait()
        output.seek(0)
        shutil.copyfileobj(output, sys.stdout.buffer)
        return behind.returncode


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: beside.py COMPUTATION COMMAND")
    for ending in (signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
