"""Builds programs from their official Go modules."""

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from faultlab_embedded.images.errors import ImageError

_TIMEOUT_S = 1800


def build(go: str, modules: Mapping[str, str], version: str, prefix: Path) -> None:
    """Builds each of `modules` (executable name -> package) at `version` in `prefix`/bin. Raises ImageError.

    `go install` refuses modules with replace directives, as etcd's have, so each becomes the dependency of an
    empty module next to `prefix`.
    """
    for name, package in modules.items():
        module = prefix.with_name(f"module-{name}")
        module.mkdir()
        output = str(prefix / "bin" / name)
        for arguments in (
            ["mod", "init", "build"],
            ["get", f"{package}@{version}"],
            ["build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", output, package],
        ):
            if problem := _run([go, *arguments], module):
                raise ImageError(f"cannot build {package}@{version}: {problem}")


def _run(command: list[str], directory: Path) -> str:
    """Runs a Go command. Returns why it failed, or "" if it succeeded."""
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off"}
    try:
        subprocess.run(command, cwd=directory, env=env, capture_output=True, timeout=_TIMEOUT_S, check=True)
    except subprocess.CalledProcessError as error:
        last_lines = error.stderr.decode(errors="replace").splitlines()[-2:]
        return " ".join(map(str.strip, last_lines)) or str(error)
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    return ""
