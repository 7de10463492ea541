"""An installed build of a program, and the callback that reports progress while one is fetched."""

from collections.abc import Callable
from pathlib import Path
from typing import Literal, NamedTuple

from faultlab_embedded.images.versions import Version

Source = Literal["PATH", "conda-forge", "go", "maven"]

Progress = Callable[[str, int, int], None]
"""Receives the current step, the bytes done and their total (0 if unknown). Called from any thread."""


def no_progress(_step: str, _done: int, _total: int) -> None:
    """Ignores progress."""


class Build(NamedTuple):
    """One version of a program that is on this machine."""

    program: str
    version: Version
    """Empty if the program was not asked for it."""
    source: Source
    directory: Path
    """The installation prefix if it is cached, else the directory of its executables."""

    @property
    def cached(self) -> bool:
        """Whether the build was fetched or compiled into the image cache, and not installed by the user."""
        return self.source != "PATH"
