"""Collects the settings that `locust` would obey if it were run here."""

import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from faultlab.contract.locustfile.settings import (
    CONFIG_FILES,
    LAB_SETTINGS,
    LAB_VARIABLES,
    MAX_CONFIG_BYTES,
    BadSettings,
    read_settings,
)
from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.errors import CliError

TASK_SELECTION_VARIABLES: Final = ("LOCUST_TAGS", "LOCUST_EXCLUDE_TAGS", "LOCUST_USER_CLASSES")
"""The only variables that are taken from the shell. Without them, tasks would run that the user excluded."""
_MACHINE_VARIABLES: Final = frozenset({"HOME", "HOSTNAME", "LANG", "PATH", "PWD", "PYTHONPATH", "TMPDIR"})


@dataclass
class LocustSettings:
    """The Locust settings found on this machine.

    Only their values are sent, and not their files, because a pyproject.toml contains much else.
    """

    values: dict[str, str] = field(default_factory=dict)
    env: dict[str, str] = field(default_factory=dict)
    sources: list[Path] = field(default_factory=list)
    set_aside: list[str] = field(default_factory=list)
    """The names of the settings that are ignored, because the lab sets them itself."""
    other_variables: list[str] = field(default_factory=list)
    """The shell's variables that are not sent, although Locust or the code would read them."""

    def merge_with(self, manifest_settings: dict[str, Any]) -> dict[str, Any]:
        """Returns these settings merged with those of a manifest, which win unless they were masked."""
        unmasked = {name: value for name, value in manifest_settings.items() if PLACEHOLDER not in str(value)}
        return manifest_settings | self.values | unmasked

    def note_variables(self, read_by_code: set[str]) -> None:
        """Records which of the variables that the code reads are set in the shell but not sent."""
        set_in_shell = (read_by_code & set(os.environ)) - _MACHINE_VARIABLES
        self.other_variables += sorted(name for name in set_in_shell if not name.startswith("LOCUST_"))


def collect_settings(file: Path, cwd: Path, is_excluded: Callable[[Path], bool]) -> LocustSettings:
    """Reads Locust's configuration files and variables. Raises CliError.

    The files are read in Locust's order, those beside the Locust file before those in `cwd`.
    """
    settings = LocustSettings()
    sources: list[Path] = []
    for folder in dict.fromkeys([file.parent, cwd]):
        sources += [folder / file_name for file_name in CONFIG_FILES]
    for source in (Path(os.path.expanduser("~/.locust.conf")), *sources):
        if os.path.isfile(source) and not is_excluded(source) and (values := _read(source)):
            settings.sources.append(source)
            settings.values |= values
    settings.set_aside = [name for name in settings.values if name in LAB_SETTINGS]
    settings.values = {name: value for name, value in settings.values.items() if name not in LAB_SETTINGS}
    for name in sorted(name for name in os.environ if name.startswith("LOCUST_")):
        if name in TASK_SELECTION_VARIABLES:
            settings.env[name] = os.environ[name]
        elif name in LAB_VARIABLES:
            settings.set_aside.append(name)
        else:
            settings.other_variables.append(name)
    return settings


def _read(source: Path) -> dict[str, str]:
    """Returns the settings in a Locust configuration file. Raises CliError if unreadable or invalid."""
    try:
        with source.open("rb") as stream:
            return read_settings(str(source), stream.read(MAX_CONFIG_BYTES + 1))
    except OSError as error:
        raise CliError(f"{source}: {error.strerror}") from error
    except BadSettings as error:
        raise CliError(str(error)) from error
