"""Takes the commands out of a report, and pastes them into a shell in the report's folder."""

import html
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path


def list_commands(folder: Path) -> list[str]:
    """Returns the commands that the folder's report offers to copy, from top to bottom."""
    blocks = re.findall(r'<div class="copyable"><pre>(.*?)</pre>', (folder / "report.html").read_text(), re.S)
    return [html.unescape(block) for block in blocks if not block.startswith("apiVersion")]


def paste(command: str, folder: Path, environment: Mapping[str, str] = os.environ, *, exits: int = 0) -> Path:
    """Runs a `faultlab run` in the folder, which it must leave as it is, and returns the new run's folder."""
    before = {file: file.read_bytes() for file in folder.iterdir() if file.is_file()}
    path = f"{Path(sys.executable).parent}{os.pathsep}{environment['PATH']}"
    ended = subprocess.run(
        ["sh", "-c", f"{command}\ncode=$?; pwd; exit $code"],
        cwd=folder,
        env={**environment, "PATH": path},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    assert ended.returncode == exits, f"{command}\n{ended.stdout}{ended.stderr}"
    assert Path(ended.stdout.splitlines()[-1]).samefile(folder)
    assert all(file.read_bytes() == content for file, content in before.items())
    (results,) = re.findall(r"^  Report +(results/\S+)/report.html$", ended.stdout, re.M)
    moved = re.match(r"\(cd (.*?) && ", command)
    return (Path(shlex.split(moved[1])[0]) if moved else folder) / str(results)
