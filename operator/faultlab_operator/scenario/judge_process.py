"""Runs the judge as a child process, so that the operator's event loop, which renews leases, never waits."""

import asyncio
import logging
import signal
import sys
from collections.abc import Callable
from pathlib import Path

log = logging.getLogger(__name__)

COMMAND = (sys.executable, "-m", "faultlab_operator.judge_run", "--progress")
GRACE_S = 15.0
"""How long the judge may overrun its own deadline before it is killed."""


class JudgeProcess:
    """Runs the judge on one run's directory. The process ends by itself; `close` kills it."""

    def __init__(self, directory: Path, deadline_s: float, on_progress: Callable[[str], None]) -> None:
        self.error = ""
        """Why the judge gave no verdict, and how to get one. Empty while it runs and after it succeeded."""
        self._directory = directory
        self._timeout_s = deadline_s + GRACE_S
        self._on_progress = on_progress
        self._task = asyncio.create_task(self._run(), name=f"judge {directory.name}")

    async def close(self) -> None:
        """Kills the judge if it is still running, and waits for its task to end."""
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)

    async def _run(self) -> None:
        """Runs the judge. If it fails, sets `error` to the reason and how to judge the run elsewhere."""
        if problem := await self._judge():
            namespace, name, uid = self._directory.parts[-3:]
            self.error = (
                f"{problem}. The history is kept; to judge it elsewhere, run `faultlab report {name} "
                f"-n {namespace} --run {uid} --out {name}`, then `faultlab judge {name}`"
            )

    async def _judge(self) -> str:
        """Runs the judge and forwards its output, and returns why it failed or an empty string.

        Kills the process on a timeout or cancellation.
        """
        try:
            process = await asyncio.create_subprocess_exec(
                *COMMAND,
                str(self._directory),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
            )
        except OSError as error:
            return f"the judge could not be started: {error}"
        assert process.stdout is not None
        assert process.stderr is not None
        try:
            async with asyncio.timeout(self._timeout_s):
                _, errors, code = await asyncio.gather(
                    self._forward(process.stdout), process.stderr.read(), process.wait()
                )
        except TimeoutError:
            return f"the judge took longer than {self._timeout_s:.0f} s (checkTimeout allows more)"
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        if code == 0:
            return ""
        text = errors.decode(errors="replace").strip()
        log.warning("the judge ended with code %d\n%s", code, text)
        if code == -signal.SIGKILL:
            return "the judge was killed, probably for lack of memory"
        return f"the judge ended with code {code}: {' '.join(text.splitlines()[-1:])[:500]}"

    async def _forward(self, output: asyncio.StreamReader) -> None:
        """Passes the judge's lines that begin with "judging: " to the progress callback."""
        async for line in output:
            if line.startswith(b"judging: "):
                self._on_progress(line.decode(errors="replace").strip())
