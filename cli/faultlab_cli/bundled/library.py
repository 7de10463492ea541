"""Finds the bundled manifests of chaos/scenarios and chaos/faults by name.

A wheel carries them in this package's folder `manifests`; in a checkout they are read from `chaos`.
"""

import difflib
import os
from dataclasses import dataclass
from pathlib import Path

from faultlab_cli.errors import CliError

PACKAGE_FOLDER = Path(__file__).parents[1]
SUFFIXES = (".yaml", ".yml")


@dataclass(frozen=True)
class ManifestLibrary:
    """The bundled manifests of one sort. `plural` names their folder, and the command that lists them."""

    singular: str
    plural: str

    @property
    def folder(self) -> Path:
        """The manifests' folder in the installed package, or else under `chaos/` in a source checkout."""
        installed = PACKAGE_FOLDER / "manifests" / self.plural
        return installed if installed.is_dir() else PACKAGE_FOLDER.parents[1] / "chaos" / self.plural

    def list_names(self) -> list[str]:
        """Returns the sorted file names of the manifests, without `.yaml`."""
        return sorted(file.stem for file in self.folder.glob("*.yaml"))

    def read_text(self, name: str) -> str:
        """Returns the text of the manifest with this name.

        Raises CliError, with suggestions, if there is none.
        """
        file = self.folder / f"{name}.yaml"
        if file.stem != name or not os.path.isfile(file):
            raise CliError(
                f"there is no {self.singular} {name!r} in the library; {self._suggest_names(name)}"
            )
        return file.read_text(encoding="utf-8")

    def read_summary(self, name: str) -> str:
        """Returns a manifest's summary: the first sentence of the comment that it opens with."""
        words = []
        for line in self.read_text(name).splitlines():
            if not line.startswith("#"):
                break
            words += line.lstrip("#").split()
            if words and words[-1].endswith((".", ":", "?")):
                break
        sentence, dot, _ = " ".join(words).partition(". ")
        return sentence + dot.strip()

    def resolve_file(self, name_or_path: Path) -> Path:
        """Resolves a name to a file: as a path, in the current folder, or in the library.

        A path that does not exist is returned unchanged, so that opening it reports the error.
        """
        if name_or_path.exists() and not name_or_path.is_dir():
            return name_or_path
        if name_or_path.name != str(name_or_path) or name_or_path.suffix in SUFFIXES:
            return name_or_path
        for suffix in SUFFIXES:
            if (local_file := name_or_path.with_name(name_or_path.name + suffix)).is_file():
                return local_file
        if name_or_path.name in self.list_names():
            return self.folder / f"{name_or_path.name}.yaml"
        raise CliError(
            f"there is no file {name_or_path} here, and no {self.singular} of that name in the library; "
            + self._suggest_names(name_or_path.name)
        )

    def _suggest_names(self, name: str) -> str:
        """Returns advice for an unknown name: up to two similar names, and the command that lists all."""
        similar = difflib.get_close_matches(name, self.list_names(), n=2)
        suggestion = f"did you mean {' or '.join(similar)}? " if similar else ""
        return f"{suggestion}`faultlab {self.plural}` lists them"


SCENARIOS = ManifestLibrary("scenario", "scenarios")
FAULTS = ManifestLibrary("fault", "faults")
