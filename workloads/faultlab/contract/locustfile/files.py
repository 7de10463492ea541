"""The files of a load, as a manifest holds them.

There are only paths and contents: no links, owners or modes, so nothing can point out of the load's folder.

The files travel inside the Scenario, so its manifest reproduces the run, and nothing needs cleaning up. The
price is a limit on their size, since a ConfigMap holds at most 1 MiB.
"""

import base64
import gzip
import io
import zlib
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Final

import msgspec

MAX_FILES: Final = 1000
MAX_SENT_BYTES: Final = 768 * 1024
"""The limit on the files' size in the manifest.

The load's ConfigMap holds 1 MiB, and an object in etcd 1.5 MiB.
"""
MAX_UNPACKED_BYTES: Final = 32 * 1024**2
MAX_PATH_BYTES: Final = 255
LIMITS: Final = (
    f"{MAX_FILES:,} files, {MAX_SENT_BYTES // 1024} KiB packed and {MAX_UNPACKED_BYTES // 1024**2} MiB "
    "unpacked"
)


class BadFiles(ValueError):
    """The files cannot be unpacked. The message says which, and what to do."""


class Files(msgspec.Struct, frozen=True):
    """The contents of a load's files, by path."""

    text: dict[str, str] = {}
    packed: dict[str, str] = {}
    """The files that are compressed with `pack`."""

    def check(self) -> None:
        """Raises BadFiles if the files are too many or too large as sent, or a path is invalid or conflicts
        with another. Unpacks nothing.
        """
        entries = [*self.text.items(), *self.packed.items()]
        sizes = {path: count_sent_bytes(path, content) for path, content in entries}
        if len(sizes) > MAX_FILES or sum(sizes.values()) > MAX_SENT_BYTES:
            largest = ", ".join(sorted(sizes, key=sizes.__getitem__, reverse=True)[:3])
            raise BadFiles(f"a load may have {LIMITS}: leave some out; the largest are {largest}")
        for path in sizes:
            check_path(path)
            if path in self.text and path in self.packed:
                raise BadFiles(f"{path} is in both files and packedFiles: leave one out")
            for folder in PurePosixPath(path).parents:
                if str(folder) in sizes:
                    raise BadFiles(f"{folder} is a file, and also the folder of {path}: rename one")

    def iter_unpacked(self) -> Iterator[tuple[str, bytes]]:
        """Checks the files, and yields each path with its content, unpacked if needed.

        Raises BadFiles if they are invalid or too large when unpacked.
        """
        self.check()
        room = MAX_UNPACKED_BYTES
        for path, text in self.text.items():
            content = text.encode()
            room -= len(content)
            yield path, content
        for path, text in self.packed.items():
            content = unpack(path, text, room)
            room -= len(content)
            yield path, content


def check_path(path: str) -> None:
    """Raises BadFiles unless the path stays within the load's folder, is printable and has at most
    `MAX_PATH_BYTES`.
    """
    is_inside = all(name not in ("", ".", "..") for name in path.split("/"))
    if not is_inside or not path.isprintable() or len(path.encode()) > MAX_PATH_BYTES:
        raise BadFiles(
            f"{path[:MAX_PATH_BYTES]!r} is not a path within the load's folder: write one such as "
            f"data/users.csv, of up to {MAX_PATH_BYTES} bytes"
        )


def count_sent_bytes(path: str, content: str) -> int:
    """Returns how many bytes a file adds to a Kubernetes object, whose managedFields repeat its path."""
    return len(msgspec.json.encode([path, path, content]))


def pack(content: bytes) -> str:
    """Compresses content as `gzip | base64` does.

    The same content gives the same text, so that runs can be compared.
    """
    return base64.b64encode(gzip.compress(content, compresslevel=6, mtime=0)).decode()


def unpack(path: str, text: str, room: int) -> bytes:
    """Reverses `pack`: decodes base64 and decompresses gzip.

    Raises BadFiles, which names `path`, if the text is malformed or the content exceeds `room` bytes.
    """
    try:
        packed = base64.b64decode("".join(text.split()), validate=True)
        with gzip.GzipFile(fileobj=io.BytesIO(packed)) as stream:
            content = stream.read(room + 1)
    except (ValueError, OSError, EOFError, zlib.error) as error:
        raise BadFiles(f"{path} cannot be unpacked: write what `gzip < FILE | base64` prints") from error
    if len(content) > room:
        raise BadFiles(f"{path} is too large when unpacked: a load may have {LIMITS}")
    return content
