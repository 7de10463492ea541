"""What a process has started ends with it, whoever started it in turn and however it ends."""

import contextlib
import os
import subprocess
import sys

import pytest

from tests.support.polling import wait_until

STARTER = """
import os, subprocess, sys, threading, time
from faultlab.runtime.child_cleanup import end_descendants_with_me

end_descendants_with_me()
end_descendants_with_me()
sleep = ["sleep", "600"]
started = []
thread = threading.Thread(target=lambda: started.append(subprocess.Popen(sleep)))
thread.start()
thread.join()
started.append(subprocess.Popen(sleep, start_new_session=True))
shell = subprocess.Popen(["sh", "-c", "sleep 600 & echo $!; wait"], stdout=subprocess.PIPE)
print(*[process.pid for process in started], shell.pid, int(shell.stdout.readline()), flush=True)
if sys.argv[1] == "stay":
    time.sleep(600)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="nothing happens elsewhere")
@pytest.mark.parametrize("end", ["stay", "go"])
def test_nothing_outlives_its_starter(end: str) -> None:
    with subprocess.Popen([sys.executable, "-c", STARTER, end], stdout=subprocess.PIPE, text=True) as starter:
        assert starter.stdout is not None
        processes = [int(word) for word in starter.stdout.readline().split()]
        assert len(processes) == 4
        if end == "stay":
            assert all(map(runs, processes))
            starter.kill()
        starter.wait(10)
        wait_until(lambda: list(filter(runs, processes)), holds=lambda running: not running)


def runs(process: int) -> bool:
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(process, 0)
        with open(f"/proc/{process}/stat") as state:
            return state.read().rpartition(")")[2].split()[0] != "Z"
    return False
