"""Somebody who types the manual's commands into a shell."""

import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import yaml

from tests.e2e.lab import ABOUT_A_CLUSTER, ROOT, Lab
from tests.support.manual_pages import DOCS


class Reader:
    """Works in `folder`, which has the checkout's examples, manifests and charts.

    `instead` maps a command's placeholders, such as NAMESPACE, to what the reader has.
    """

    def __init__(self, lab: Lab, folder: Path) -> None:
        self.lab, self.folder = lab, folder
        path = f"{Path(sys.executable).parent}{os.pathsep}{lab.environment['PATH']}"
        self.environment = lab.environment | {"PATH": path, "XDG_CONFIG_HOME": str(folder / "config")}
        self._lasting: list[str] = []
        for name in ("examples", "chaos", "charts"):
            (folder / name).symlink_to(ROOT / name)

    def enter(self, folder: Path) -> None:
        """Makes `folder` the working directory of later commands."""
        self._lasting.append(f"cd {shlex.quote(str(folder))}")

    def save(self, name: str, *documents: dict[str, Any]) -> None:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(yaml.safe_dump_all(documents))

    def type(
        self, command: str, *, exits: int = 0, instead: Mapping[str, str] = {}, lasts: bool = False
    ) -> str:
        """Returns what the command prints. One that `lasts` changes the shell for those after it."""
        line = self._line(command, instead)
        printed = self.shell(line, exits=exits)
        if lasts:
            self._lasting.append(line)
        return printed

    @contextmanager
    def leave_running(self, command: str, *, instead: Mapping[str, str] = {}) -> Iterator[Path]:
        """Starts a command that does not return, and yields the file that receives its output."""
        output = self.folder / "running.log"
        with output.open("w") as file:
            process = self._start(self._line(command, instead), file)
        try:
            yield output
        finally:
            _end(process)

    def shell(self, line: str, *, exits: int = 0) -> str:
        """Runs a line that the manual leaves to the reader, checks its exit code, and returns its output."""
        process = self._start(line, subprocess.PIPE)
        try:
            output, _ = process.communicate()
        except BaseException:
            _end(process)
            raise
        assert process.returncode == exits, f"{line}\n{output}"
        return output

    def _line(self, command: str, instead: Mapping[str, str]) -> str:
        assert any(command in page.read_text() for page in DOCS.rglob("*.md")), (
            f"not in the manual: {command}"
        )
        for placeholder, value in instead.items():
            assert placeholder in command
            command = command.replace(placeholder, value)
        program, _, arguments = command.partition(" ")
        if program == "faultlab" and arguments.split()[0] in ABOUT_A_CLUSTER:
            command = " ".join([command, *self.lab.cluster_options()])
        return command

    def _start(self, line: str, output: Any) -> subprocess.Popen[str]:
        return subprocess.Popen(
            ["bash", "-ec", "\n".join([*self._lasting, line])],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )


def _end(process: subprocess.Popen[str]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
