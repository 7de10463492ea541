"""A program in a pod on a terminal of this machine, as a command line of our own puts it there."""

import asyncio
import fcntl
import os
import struct
import sys
import termios
from typing import Any

import pytest

pytestmark = pytest.mark.slow

DEADLINE_S = 20.0
SCRIPT = """
import asyncio, ssl, sys
from faultlab_kube.remote.client import ApiServer, PodName
from faultlab_kube.remote.console import interact

url, token, ca = sys.argv[1:]
server = ApiServer(url, lambda: {"Authorization": token}, ssl.create_default_context(cafile=ca))
sys.exit(asyncio.run(interact(server, PodName("default", "p"), ["shout"])))
"""


@pytest.fixture
def words(api: Any) -> list[str]:
    """The command line of a process that runs `shout` in a pod."""
    api.registry.create(
        "pods", {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    )
    return [sys.executable, "-c", SCRIPT, api.url, api.http.headers["Authorization"], str(api.ca)]


async def test_every_key_goes_to_the_program_and_the_terminal_is_given_back(
    api: Any, words: list[str]
) -> None:
    controller, terminal = os.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 33, 77, 0, 0))
    before = termios.tcgetattr(terminal)
    process = await asyncio.create_subprocess_exec(*words, stdin=terminal, stdout=terminal, stderr=terminal)
    try:
        await asyncio.wait_for(api.node.program.sized.wait(), DEADLINE_S)
        assert (api.node.program.size, api.node.program.started) == ((77, 33), [(["shout"], True, True)])
        assert termios.tcgetattr(terminal) != before
        os.write(controller, b"\x03one")  # Ctrl-C, too
        output = b""
        while b"ONE" not in output:
            output += await asyncio.wait_for(asyncio.to_thread(os.read, controller, 100), DEADLINE_S)
        assert output == b"\x03ONE"  # and nothing is echoed
        os.write(controller, b"exit 5")
        assert await asyncio.wait_for(process.wait(), DEADLINE_S) == 5
        assert termios.tcgetattr(terminal) == before
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
        os.close(controller)
        os.close(terminal)


async def test_pipes_stay_pipes(api: Any, words: list[str]) -> None:
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), asyncio.subprocess.PIPE)
    process = await asyncio.create_subprocess_exec(*words, **pipes)
    output, errors = await asyncio.wait_for(process.communicate(b"one"), DEADLINE_S)
    assert (process.returncode, output, errors) == (0, b"ONEbye", b"!")
    assert api.node.program.started == [(["shout"], True, False)]
