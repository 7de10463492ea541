"""Runs work in a child process, so that it does not block the operator's event loop."""

import asyncio
import sys
from typing import Final

TIMEOUT_S: Final = 60.0


class ChildFailed(Exception):
    """The child process failed. The message is the last line of its stderr."""


async def run_module(module: str, *arguments: str) -> bytes:
    """Runs `python -m MODULE` and returns its stdout. Raises ChildFailed, or TimeoutError after TIMEOUT_S."""
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        module,
        *arguments,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        async with asyncio.timeout(TIMEOUT_S):
            stdout, stderr = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode != 0:
        last = stderr.decode(errors="replace").strip().splitlines()[-1:]
        raise ChildFailed(" ".join(last)[:500])
    return stdout
