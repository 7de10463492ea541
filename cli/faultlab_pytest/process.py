"""A program that a test started, and that ends with pytest even if pytest is killed."""

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from faultlab_pytest import lifeline
from faultlab_pytest.errors import FaultlabError


class Process:
    """A program that a test started.

    Its output goes to the file `log`, and so does its standard error unless `errors` names another file.
    """

    def __init__(
        self,
        command: Sequence[str | os.PathLike[str]],
        log: Path,
        *,
        grace_s: float,
        env: Mapping[str, str] | None = None,
        errors: Path | None = None,
    ) -> None:
        words = [os.fspath(word) for word in command]
        environment = {**os.environ, **(env or {})}
        # Programs of pytest's own environment, such as kopf, are found even if it was not activated.
        path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path(environment)])
        program = shutil.which(words[0], path=path)
        if program is None:
            raise FaultlabError(f"cannot start {words[0]!r}: there is no such program")
        self.command = shlex.join(words)
        self.log = log
        self._ended_on_purpose = False
        with ExitStack() as files:
            self._lifeline = subprocess.Popen(
                [sys.executable, "-IS", lifeline.__file__, str(grace_s), program, *words[1:]],
                stdin=subprocess.PIPE,
                stdout=files.enter_context(log.open("wb")),
                stderr=files.enter_context(errors.open("wb")) if errors else subprocess.STDOUT,
                bufsize=0,
                env=environment,
                start_new_session=True,  # Ctrl-C is for pytest, which then ends things in their order.
            )

    @property
    def output(self) -> str:
        """Everything that the program has printed so far."""
        return self.log.read_text(encoding="utf-8", errors="replace")

    @property
    def exit_code(self) -> int | None:
        """The exit code, or None while the program runs.

        It is 128 plus the signal's number if a signal ended it.
        """
        return self._lifeline.poll()

    @property
    def crashed(self) -> bool:
        """Whether the program has exited with an error without being asked to stop."""
        return not self._ended_on_purpose and bool(self.exit_code)

    def wait(self, timeout_s: float | None = None) -> int | None:
        """Waits for the program's exit code, and returns None if it still runs after `timeout_s`."""
        try:
            return self._lifeline.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return None

    def stop(self) -> int:
        """Sends SIGTERM, and SIGKILL if the program does not end in time. Returns the exit code."""
        return self._end(lifeline.STOP)

    def kill(self) -> int:
        """Sends SIGKILL, to simulate a crash. Returns the exit code."""
        return self._end(lifeline.KILL)

    def _end(self, message: bytes) -> int:
        """Sends STOP or KILL to the lifeline, waits for the program to end, and returns its exit code."""
        self._ended_on_purpose = True
        pipe = self._lifeline.stdin
        if pipe is not None and not pipe.closed:
            with pipe, suppress(OSError):  # It may have exited already.
                pipe.write(message)
        return self._lifeline.wait()
