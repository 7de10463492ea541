"""The source uses nothing that conda-forge's builds of Python lack, whichever Python runs this test."""

import os
import re
import select
import subprocess
import sys

import pytest

from faultlab import linux_calls

from tests.support import ROOT
from tests.support.platforms import needs_linux

MISSING = re.compile(
    r"\bos\.(memfd_create|pidfd_open|copy_file_range|P_PIDFD|RWF_\w+|MFD_\w+)|\bsignal\.pidfd_send_signal"
    r"|\bfcntl\.F_\w*SEAL|\bsocket\.TCP_NOTSENT_LOWAT|\bmmap\.MADV_FREE|\bsetsid=True"
)


@pytest.mark.slow
def test_only_the_wrappers_name_what_portable_builds_lack():
    found = []
    for folder in ("operator", "workloads", "chaos", "embedded", "cli", "course", "search"):
        for file in (ROOT / folder).rglob("*.py"):
            if file.name != "linux_calls.py":
                found += [f"{file.relative_to(ROOT)}: {use[0]}" for use in MISSING.finditer(file.read_text())]
    assert found == []


@needs_linux
def test_a_file_in_memory_is_made_without_pythons_function(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with open(linux_calls.memfd_create("trial"), "rb") as file:
        assert os.readlink(f"/proc/self/fd/{file.fileno()}").startswith("/memfd:trial")
        assert not os.get_inheritable(file.fileno())


@needs_linux
def test_a_process_is_awaited_without_pythons_function(monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    with subprocess.Popen([sys.executable, "-ISc", "input()"], stdin=subprocess.PIPE) as process:
        pidfd = linux_calls.pidfd_open(process.pid)
        assert not select.select([pidfd], [], [], 0)[0]
        process.communicate(b"\n")
    assert select.select([pidfd], [], [], 0)[0]
    os.close(pidfd)
    with pytest.raises(ProcessLookupError):
        linux_calls.pidfd_open(process.pid)
