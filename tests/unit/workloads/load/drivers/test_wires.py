"""Connections as the load has them in its own process, where gevent has patched the sockets."""

import json
import subprocess
import sys

import pytest

from tests.support.platforms import needs_linux
from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.fake_member import serving

pytestmark = pytest.mark.slow

SCRIPT = """
from gevent import monkey; monkey.patch_all()
import json, sys, time
import gevent
from faultlab.load.drivers.contract import Indefinite
from faultlab.load.drivers.resp import RespConnection

port = int(sys.argv[1])
found = {}
NEVER_S = 3600.0  # Waiting for this timeout fails the test.

def ask(name, *command, timeout_s=NEVER_S, again=None):
    connection = RespConnection("127.0.0.1", port, NEVER_S)
    began = time.monotonic()
    try:
        if again:
            connection.exchange(again, time.monotonic() + NEVER_S)
        answer = connection.exchange(command, time.monotonic() + timeout_s)
        found[name] = len(answer) if isinstance(answer, bytes) else str(answer)
    except Indefinite as error:
        found[name] = str(error)
    found[name + " took"] = time.monotonic() - began
    connection.close()
    connection.close()

gevent.joinall([
    gevent.spawn(ask, "large", "SET", "k", "x" * 8_000_000),
    gevent.spawn(ask, "silent", "SILENT", timeout_s=0.5),
    gevent.spawn(ask, "silent later", "SILENT", timeout_s=0.5, again=("SET", "k", "v")),
    gevent.spawn(ask, "gone", "GONE"),
], raise_error=True)
print(json.dumps(found))
"""


@needs_linux
@pytest.mark.timeout(60)
def test_a_connection_takes_what_is_large_and_gives_up_what_is_late() -> None:
    def answer(command: list[bytes]) -> bytes | None:
        if command[0] == b"GONE":
            return None
        return b"" if command[0] == b"SILENT" else b"$%d\r\n%b\r\n" % (len(command[2]), command[2])

    with serving(answer) as member:
        done = subprocess.run(
            [sys.executable, "-c", SCRIPT, str(member.port)], capture_output=True, timeout=50, check=False
        )
    assert done.returncode == 0, done.stderr.decode()
    found = json.loads(done.stdout)
    assert found["large"] == 8_000_000
    for name in ("silent", "silent later"):
        assert_mentions(found[name], "no answer", "timeout")
        assert found[f"{name} took"] >= 0.5
    assert_mentions(found["gone"], "closed the connection")


EARLY_BYTES = """
import time
import gevent, gevent.socket
from faultlab.load.drivers.wires import wrap_socket

ours, theirs = gevent.socket.socketpair()
wire = wrap_socket(ours)
deadline = time.monotonic() + 3600
theirs.send(b"asked for")
assert wire.receive(100, deadline) == b"asked for"
theirs.send(b"early")
loop = gevent.get_hub().loop
before = loop.iteration
gevent.sleep(0.1)
assert loop.iteration - before < 10, "the loop spins"
assert wire.receive(100, deadline) == b"early"
"""


@needs_linux
def test_bytes_that_nobody_waits_for_are_kept_without_keeping_the_loop_busy() -> None:
    done = subprocess.run([sys.executable, "-c", EARLY_BYTES], capture_output=True, timeout=50, check=False)
    assert done.returncode == 0, done.stderr.decode()
