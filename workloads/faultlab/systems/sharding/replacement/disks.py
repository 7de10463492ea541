"""Decides which data a node starts with, and which disks its peers accept.

A node's first data is in DATA_DIR/NAME, and that of its replacements in DATA_DIR/NAME#1, NAME#2 and so on.
Earlier directories are never deleted.
"""

from collections.abc import Mapping
from pathlib import Path

from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.configuration import make_node_id, name_of
from faultlab.systems.raft.storage.directories import list_if_exists, parse_join_index

_REPLACEMENT = "replacement-"


def find_current_directory(files: FileSystem, data_dir: Path, node: str) -> str:
    """Returns the name of the directory with the node's latest data; the node's own name if there is none."""
    own = [name for name in list_if_exists(files, data_dir) if name_of(name) == node]
    return max((node, *own), key=parse_join_index)


def begin_replacement(files: FileSystem, data_dir: Path, node: str) -> None:
    """Creates a new directory, so that the node next starts as an empty replacement. Raises OSError."""
    files.make_directories(
        data_dir / make_node_id(node, parse_join_index(find_current_directory(files, data_dir, node)) + 1)
    )
    files.sync_directory(data_dir)


def make_disk_uuid(directory: str, random_part: str) -> str:
    """Returns the uuid for a new log in `directory`. It shows peers whether the disk is a replacement."""
    return _REPLACEMENT + random_part if parse_join_index(directory) else random_part


def is_replacement(uuid: str) -> bool:
    """Returns whether the uuid is that of a replacement, whose node will not reuse an earlier disk's ids."""
    return uuid.startswith(_REPLACEMENT)


def check_disk(known: Mapping[str, str], node: str, uuid: str) -> str | None:
    """Returns why a peer with this disk is refused, or None if it is accepted."""
    if is_replacement(uuid) or known.get(node, uuid) == uuid:
        return None
    return f"{node} has lost its data: it is known with the disk {known[node]}, and now has {uuid}"
