"""Finds the bundled manifests of chaos/scenarios and chaos/faults by name.

A wheel carries them in this package's folder `manifests`; in a checkout they are read from `chaos`.
"""

import difflib
import os
from dataclasses import dataclass
from pathlib import Path

from faultlab_cli.errors import CliError

HERE = Path(__file__).parent
SUFFIXES = (".yaml", ".yml")


@dataclass(frozen=True)
class Shelf:
    """The bundled manifests of one sort. `plural` names their folder, and the command that lists them."""

    singular: str
    plural: str

    @property
    def folder(self) -> Path:
        installed = HERE / "manifests" / self.plural
        return installed if installed.is_dir() else HERE.parents[1] / "chaos" / self.plural

    def names(self) -> list[str]:
        return sorted(file.stem for file in self.folder.glob("*.yaml"))

    def text(self, name: str) -> str:
        """Returns the text of the manifest with this name.

        Raises CliError, with suggestions, if there is none.
        """
        file = self.folder / f"{name}.yaml"
        if file.stem != name or not os.path.isfile(file):
            raise CliError(f"there is no {self.singular} {name!r} in the library; {self._instead(name)}")
        return file.read_text(encoding="utf-8")

    def line(self, name: str) -> str:
        """Returns a manifest's summary: the first sentence of the comment that it opens with."""
        words = []
        for line in self.text(name).splitlines():
            if not line.startswith("#"):
                break
            words += line.lstrip("#").split()
            if words and words[-1].endswith((".", ":", "?")):
                break
        sentence, dot, _ = " ".join(words).partition(". ")
        return sentence + dot.strip()

    def file(self, given: Path) -> Path:
        """Resolves a name to a file: as a path, in the current folder, or in the library.

        A path that does not exist is returned unchanged, so that opening it reports the error.
        """
        if given.exists() and not given.is_dir():
            return given
        if given.name != str(given) or given.suffix in SUFFIXES:
            return given
        for suffix in SUFFIXES:
            if (local_file := given.with_name(given.name + suffix)).is_file():
                return local_file
        if given.name in self.names():
            return self.folder / f"{given.name}.yaml"
        raise CliError(
            f"there is no file {given} here, and no {self.singular} of that name in the library; "
            + self._instead(given.name)
        )

    def _instead(self, name: str) -> str:
        similar = difflib.get_close_matches(name, self.names(), n=2)
        suggestion = f"did you mean {' or '.join(similar)}? " if similar else ""
        return f"{suggestion}`faultlab {self.plural}` lists them"


SCENARIOS = Shelf("scenario", "scenarios")
FAULTS = Shelf("fault", "faults")
