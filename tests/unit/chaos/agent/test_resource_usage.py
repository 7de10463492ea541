"""The agent's reading of a container's resource usage, from real processes."""

import json
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from faultlab_chaos.agent import resource_usage
from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.resource_usage import ReadUsage

from tests.support.platforms import needs_linux

pytestmark = needs_linux

LEAKING_WORKER = """
import os, threading
if os.fork():
    os.write(1, b"forked\\n")
    os.wait()
    os._exit(0)
input("ready\\n")
kept = [os.dup(0) for _ in range(50)], b"x" * 2**25
for _ in range(7):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
input("leaked\\n")
"""


@pytest.mark.parametrize("old_kernel", [False, True])
def test_a_container_includes_its_child_processes(tmp_path: Path, monkeypatch, old_kernel: bool) -> None:
    if old_kernel:
        without_sizes = SimpleNamespace(stat=lambda _: SimpleNamespace(st_size=0), listdir=os.listdir)
        monkeypatch.setattr(resource_usage, "os", without_sizes)
    finder, request = ContainerFinder([tmp_path]), ReadUsage(("containerd://web",))
    readings = []
    command = [sys.executable, "-ISc", LEAKING_WORKER]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as server:
        (tmp_path / "web").mkdir()
        (tmp_path / "web/state.json").write_text(json.dumps({"init_process_pid": server.pid}))
        server.stdout.readline()  # Until fork has returned, the parent may have a file of /proc open.
        for _ in range(2):
            server.stdout.readline()
            readings.append(resource_usage.read_usage(finder, request).containers["containerd://web"])
            server.stdin.write(b"\n")
    before, after = readings
    assert (before.threads, after.threads) == (2, 9)
    assert after.file_descriptors - before.file_descriptors == 50
    assert 2**24 < after.memory_bytes - before.memory_bytes < 2**27
    assert resource_usage.read_usage(finder, request).containers == {}
