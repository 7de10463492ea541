"""Which code a run of the soak was made on, according to git."""

import subprocess
from functools import cache

from tests.support import ROOT


def current_commit() -> str:
    return _git("describe", "--always", "--dirty", "--abbrev=8", "--exclude=*") or "unknown"


@cache
def is_older(commit: str, than: str) -> bool:
    """Whether `commit` is an ancestor of the other. False if this clone does not have both."""
    newer = than.removesuffix("-dirty")
    return commit != newer and _git("merge-base", "--is-ancestor", "--", commit, newer) is not None


def _git(*arguments: str) -> str | None:
    """The output, or None if the command fails."""
    command = ["git", *arguments]
    try:
        return subprocess.check_output(command, cwd=ROOT, text=True, stderr=subprocess.DEVNULL).strip()
    except OSError, subprocess.CalledProcessError:
        return None
