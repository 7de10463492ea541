"""What people type, given to kubectl against both API servers: exit code, output and errors are compared."""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.parity.compare import text

ENDS_WITHIN_S = 60.0
_LINES = re.compile(r"^(diff|---|\+\+\+) .*\n", re.MULTILINE)
"""Matches the header lines of `kubectl diff`, which have file names and times."""
_VERSION = re.compile(r'(resourceVersion: |Resource Version: +)"?\d+"?')
_AGES = re.compile(r"\b(\d+[smh]){1,2}\b(?= ago|\s*$|\s{2})", re.MULTILINE)
_HASHED = re.compile(r"(?<=-)[bcdfghjklmnpqrstvwxz2-9]{8,10}\b")
"""The part of a ReplicaSet's name that comes from its template, by an algorithm of each controller's own."""
_FILE = re.compile(r"/\S*kubectl-edit-\S+")

_OWNER = re.compile(r'(?<=with )"(before-first-apply|kubectl-client-side-apply)"')
"""Matches a field's owner before the first apply: the declared difference `before-first-apply`."""


@dataclass(frozen=True)
class Typed:
    """One command line after `kubectl`, with `$ns` for the session's namespace.

    `stdin`: objects, given as one YAML stream. `editor`: the sed script by which `kubectl edit` changes what
    it shows; what is refused afterwards is edited again, without end.
    """

    line: str
    stdin: tuple[Any, ...] = ()
    editor: str = ""

    def __str__(self) -> str:
        return f"kubectl {self.line}"


def typed(line: str, *stdin: Any, editor: str = "") -> Typed:
    return Typed(line, stdin, editor)


@dataclass(frozen=True)
class Output:
    """How a command ended."""

    code: int
    output: str
    errors: str

    def lines(self) -> list[str]:
        """Returns the exit code and the output as lines."""
        return [f"exit code {self.code}", *self.output.splitlines(), "errors:", *self.errors.splitlines()]


def program() -> str | None:
    """Returns the path of this machine's kubectl, or None."""
    return shutil.which("kubectl")


def run(options: tuple[str, ...], folder: Path, command: Typed, namespace: str) -> Output:
    """Types a command; `options` say to which server, `folder` is where its discovery is cached."""
    arguments = shlex.split(command.line.replace("$ns", namespace))
    ended = subprocess.run(
        [str(program()), *options, "--namespace", namespace, "--cache-dir", str(folder), *arguments],
        input="\n---\n".join(json.dumps(obj) for obj in command.stdin),
        env={**os.environ, "KUBE_EDITOR": f"sed -i -e '{command.editor}'", "HOME": str(folder)},
        capture_output=True,
        text=True,
        timeout=ENDS_WITHIN_S,
        check=False,
    )
    return Output(ended.returncode, ended.stdout, ended.stderr)


def plain(output: Output, names: Mapping[str, str]) -> Output:
    """Returns the output without what may differ: times, versions, hashes, and the column widths that they
    cause.
    """
    return Output(output.code, _plain(output.output, names), _plain(output.errors, names))


def _plain(written: str, names: Mapping[str, str]) -> str:
    written = _OWNER.sub("<owner>", _FILE.sub("<file>", _LINES.sub("", written)))
    written = _VERSION.sub(r"\1<version>", _HASHED.sub("<hash>", written))
    written = text(_AGES.sub("<age>", written), names)
    return "\n".join(re.sub(r"(?<=\S) {2,}", "  ", line).rstrip() for line in written.splitlines())
