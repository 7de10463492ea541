"""Gives Locust the user's settings, without those that the lab controls."""

import json
import os
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from typing import Final

from faultlab.contract.load import Locustfile
from faultlab.contract.locustfile.settings import (
    CONFIG_FILES,
    HOST_VARIABLE,
    LAB_SETTINGS,
    LAB_VARIABLES,
    BadSettings,
    read_settings,
)
from faultlab.contract.locustfile.variables import MEMBERS_VARIABLE
from faultlab.load.service.errors import LocustfileError

_ignored_names: Final[list[str]] = []
"""The names of the ignored settings.

Like Locust's settings they are global to the process, and workers inherit them.
"""


def get_ignored_names() -> tuple[str, ...]:
    """Returns the names of the user's settings and variables that have no effect."""
    return tuple(dict.fromkeys(_ignored_names))


def write_config(locustfile: Locustfile, folders: list[Path], target: Path) -> None:
    """Merges the configuration files in these folders and the locustfile's settings into `target`, a TOML
    file, and deletes the files that had settings. Leaves out the settings that the lab controls. Raises
    `LocustfileError` for a malformed file.
    """
    settings: dict[str, str] = {}
    for folder, file_name in product(folders, CONFIG_FILES):
        file = folder / file_name
        try:
            found = read_settings(file.name, file.read_bytes()) if file.is_file() else {}
        except BadSettings as error:
            raise LocustfileError(str(error)) from error
        if found:
            settings |= found
            file.unlink()  # Locust would read it too, and no argument can undo its `master = true`.
    settings |= {name.removeprefix("--"): value for name, value in locustfile.settings.items()}
    lines = ["[tool.locust]"]
    for name, value in settings.items():
        if name in LAB_SETTINGS:
            _ignored_names.append(name)
        else:
            lines.append(f"{_to_toml(name)} = {_to_toml(_parse_list_or_text(value))}")
    target.write_text("\n".join(lines), encoding="utf-8")


def set_variables(locustfile: Locustfile, host: str, members: Sequence[str]) -> None:
    """Sets the file's environment variables.

    Call it before the import, which may read them and build URLs from the host.
    """
    os.environ.update(locustfile.env)
    if members:
        os.environ[MEMBERS_VARIABLE] = ",".join(members)
    if os.environ.get(HOST_VARIABLE, host) != host:
        _ignored_names.append(HOST_VARIABLE)
    os.environ[HOST_VARIABLE] = host


def remove_lab_variables(host: str) -> None:
    """Removes the variables that the lab controls.

    Call it after the import, which may have set more, as `load_dotenv` does.
    """
    for name in LAB_VARIABLES:
        value = os.environ.pop(name, None)
        if value is not None and (name, value) != (HOST_VARIABLE, host):
            _ignored_names.append(name)
    os.environ[HOST_VARIABLE] = host


def _parse_list_or_text(value: str) -> str | list[str]:
    """Parses `[a, b]` and `["a", "b"]` into a list of strings, as Locust does; returns any other value
    unchanged.
    """
    if not (value.startswith("[") and value.endswith("]")):
        return value
    try:
        items = json.loads(value)
    except ValueError, RecursionError:
        return [element.strip() for element in value[1:-1].split(",")]
    return [element if isinstance(element, str) else json.dumps(element) for element in items]


def _to_toml(value: str | list[str]) -> str:
    """Returns a string or a list of strings as a TOML value."""
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
