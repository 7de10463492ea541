"""Runs a program for as long as this process's standard input stays open: `lifeline.py SECONDS PROGRAM...`.

pytest has the other end of that pipe, which the kernel closes however pytest ends. The program's process
group then gets SIGTERM, so that it can clean up, and SIGKILL after SECONDS. STOP on the pipe does the same,
and KILL sends SIGKILL at once. Exits with the program's code, or 128 plus its signal. Needs no other package.
"""

import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress

STOP = b"s"
KILL = b"k"


def _signal_group(program: subprocess.Popen[bytes], *, kill: bool) -> None:
    """Sends SIGKILL or SIGTERM to the program's process group. On Windows, always kills the program."""
    if sys.platform == "win32":
        program.kill()
        return
    with suppress(ProcessLookupError, PermissionError):  # macOS says EPERM of a group of zombies.
        os.killpg(program.pid, signal.SIGKILL if kill else signal.SIGTERM)


def _watch_stdin(program: subprocess.Popen[bytes], grace_s: float) -> None:
    """Waits for a byte or the end of stdin, then ends the program's group: at once for `KILL`, and otherwise
    with SIGTERM and a grace period first.
    """
    if os.read(0, 1) != KILL:
        _signal_group(program, kill=False)
        time.sleep(grace_s)
    _signal_group(program, kill=True)


def main() -> None:
    """Runs the program in its own session, kills the children it leaves, and exits with its code."""
    grace_s, *command = sys.argv[1:]
    try:
        program = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    except OSError as error:
        print(f"{command[0]}: {error.strerror}", file=sys.stderr)
        sys.exit(126)
    threading.Thread(target=_watch_stdin, args=(program, float(grace_s)), daemon=True).start()
    code = program.wait()
    _signal_group(program, kill=True)  # Children that it left behind.
    sys.exit(code if code >= 0 else 128 - code)


if __name__ == "__main__":
    main()
