"""Runs `faultlab sandbox` or `faultlab learn --web` as a user does."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from tests.support.free_ports import free_port

FAULTLAB = (sys.executable, "-c", "from faultlab_cli.main import main; main()")


@contextmanager
def running_player(
    *arguments: str, environment: Mapping[str, str] = os.environ, home: Path | None = None
) -> Iterator[tuple[str, subprocess.Popen[str]]]:
    """Yields the link that the command prints, and its process. Its home is a new one, or else `home`."""
    command = [*FAULTLAB, *arguments, "--no-open", "--port", str(free_port())]
    with (
        tempfile.TemporaryDirectory() as new_home,
        subprocess.Popen(
            command,
            stdout=subprocess.PIPE,
            text=True,
            env={**environment, "FAULTLAB_HOME": str(home or new_home)},
        ) as process,
    ):
        try:
            assert process.stdout is not None
            yield process.stdout.readline().strip(), process
        finally:
            process.terminate()
