"""The files of ConfigMap, Secret, downward API and projected volumes, and how they are put on disk.

Written as kubelet does: files live in a directory of their own, `..data` points to it, and each visible
name is a link through `..data`, so that a change of many files is seen at once and an open file stays
whole.
"""

import os
import shutil
from collections.abc import Callable, Iterable
from pathlib import Path

from faultlab_embedded.node.environment import (
    ConfigError,
    Lookup,
    decode_object_data,
    resolve_field_ref,
    resolve_resource_ref,
)
from faultlab_kube.objects import Object

Payload = dict[str, tuple[bytes, int]]
"""The (content, mode) of each file, by its path inside the volume."""

DEFAULT_MODE = 0o644


def build_config_payload(resource: str, source: Object, name: str, mode: int, lookup: Lookup) -> Payload:
    """Returns the files of a `configMap` or `secret` volume or projection.

    Raises ConfigError if the object or one of the listed keys is missing and not optional.
    """
    found = lookup(resource, name)
    if found is None:
        if source.get("optional"):
            return {}
        raise ConfigError(f'{resource[:-1]} "{name}" not found')
    data = decode_object_data(resource, found)
    mode = source.get("defaultMode") or mode
    items = source.get("items")
    if not items:
        return {key: (value, mode) for key, value in data.items()}
    files: Payload = {}
    for key_to_path in items:
        if key_to_path["key"] in data:
            files[_validate_item_path(key_to_path["path"])] = (
                data[key_to_path["key"]],
                key_to_path.get("mode") or mode,
            )
        elif not source.get("optional"):
            raise ConfigError(f"{resource[:-1]} {name!r} has no key {key_to_path['key']!r}")
    return files


def build_downward_payload(pod: Object, items: Iterable[Object], mode: int) -> Payload:
    """Returns the files of a `downwardAPI` volume or projection."""
    files: Payload = {}
    for file in items:
        if reference := file.get("fieldRef"):
            text = resolve_field_ref(pod, reference["fieldPath"])
        else:
            text = resolve_resource_ref(pod, {}, file["resourceFieldRef"])
        files[_validate_item_path(file["path"])] = (text.encode(), file.get("mode") or mode)
    return files


def build_projected_payload(pod: Object, source: Object, lookup: Lookup, token: Callable[[], str]) -> Payload:
    """Returns the files of a `projected` volume, merging its sources in order."""
    mode = source.get("defaultMode") or DEFAULT_MODE
    files: Payload = {}
    for projection in source.get("sources") or ():
        if "serviceAccountToken" in projection:
            path = projection["serviceAccountToken"].get("path", "token")
            files[_validate_item_path(path)] = (token().encode(), mode)
        elif "configMap" in projection:
            files |= build_config_payload(
                "configmaps", projection["configMap"], projection["configMap"]["name"], mode, lookup
            )
        elif "secret" in projection:
            files |= build_config_payload(
                "secrets", projection["secret"], projection["secret"]["name"], mode, lookup
            )
        elif "downwardAPI" in projection:
            files |= build_downward_payload(pod, projection["downwardAPI"].get("items") or (), mode)
        else:
            raise ConfigError(f"projected source {', '.join(projection)} is not one the embedded world knows")
    return files


def _validate_item_path(path: str) -> str:
    """Returns a volume item's normalized path. Raises ConfigError if empty, absolute or using ".."."""
    parts = Path(path).parts
    if not parts or path.startswith("/") or ".." in parts or parts[0].startswith(".."):
        raise ConfigError(f"path {path!r} of a volume item must be relative and must not contain '..'")
    return "/".join(parts)


def write_payload(directory: Path, files: Payload) -> bool:
    """Updates the directory atomically to contain exactly `files`. Returns whether anything changed."""
    if _read_payload(directory) == files:
        return False
    directory.mkdir(parents=True, exist_ok=True)
    number = 1 + max((int(old_version.name[2:]) for old_version in directory.glob("..[0-9]*")), default=0)
    version = directory / f"..{number}"
    version.mkdir()
    for path, (content, mode) in files.items():
        file = version / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        file.chmod(mode)
    _replace_symlink(directory / "..data", version.name)
    top_names = {path.split("/")[0] for path in files}
    for top in top_names:
        if not (directory / top).is_symlink():
            (directory / top).symlink_to(f"..data/{top}")
    for entry in directory.iterdir():
        if entry.name.startswith(".."):
            if entry.name not in ("..data", version.name):
                shutil.rmtree(entry)
        elif entry.name not in top_names:
            entry.unlink()
    return True


def _replace_symlink(link: Path, target: str) -> None:
    """Points the symbolic link at the target atomically, by renaming a temporary link over it."""
    temporary = link.with_name("..data_tmp")
    temporary.unlink(missing_ok=True)
    temporary.symlink_to(target)
    os.replace(temporary, link)


def _read_payload(directory: Path) -> Payload | None:
    """Returns the contents and mode of each file in a written volume, or None if it is not written."""
    root = directory / "..data"
    if not root.is_dir():
        return None
    return {
        str(file.relative_to(root)): (file.read_bytes(), file.stat().st_mode & 0o7777)
        for file in root.rglob("*")
        if file.is_file()
    }
