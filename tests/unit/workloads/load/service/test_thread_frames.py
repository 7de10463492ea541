"""Sampling a thread's frame must not freeze the load."""

import subprocess
import sys

# Freeing a thread-local object needs the lock that the interpreter holds while it lists the frames.
PROGRAM = """
import _thread, gc
from faultlab.load.service.loop_watch import get_thread_frame
for threshold in list(range(1, 50)) * 20:
    gc.set_threshold(threshold)
    cycle = [_thread._local()]
    cycle.append(cycle)
    del cycle
    assert get_thread_frame(_thread.get_ident())
assert gc.isenabled()
"""


def test_a_garbage_collection_during_a_sample_causes_no_deadlock():
    assert subprocess.run([sys.executable, "-c", PROGRAM], timeout=100).returncode == 0
