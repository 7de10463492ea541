"""Reads YAML with libyaml, which is ten times as fast as `yaml.safe_load`."""

from pathlib import Path
from typing import Any

import yaml

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


def read_yaml(file: Path) -> Any:
    """Returns the file's only document."""
    return yaml.load(file.read_bytes(), _LOADER)


def read_all_yaml(file: Path) -> list[Any]:
    """Returns the file's documents."""
    return list(yaml.load_all(file.read_bytes(), _LOADER))
