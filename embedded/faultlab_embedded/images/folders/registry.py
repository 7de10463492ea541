"""Maps image names to folders, in a JSON file that every world reads at each pull."""

import fcntl
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import fnmatchcase
from pathlib import Path

import msgspec

from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.versions import normalize

_NAME = re.compile(r"([\w.-]+(:\d+)?/)?[a-z0-9][a-z0-9._/-]{0,254}:[\w*][\w.*-]{0,127}", re.ASCII)


class Folder(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """What `docker build` would be given. Paths are absolute."""

    path: str
    dockerfile: str = ""
    """The Dockerfile's path; empty for the folder's own Dockerfile, which is optional."""
    target: str = ""
    build_args: dict[str, str] = {}
    index_url: str = ""
    """Replaces the Dockerfile's main index."""
    extra_index_urls: tuple[str, ...] = ()
    pip_variables: dict[str, str] = {}
    """The index variables from the user's shell, "" if unset. A world may have been started without them."""


def validate_name(name: str) -> str:
    """Validates an image name and returns it as the registry stores it. Raises ImageError."""
    full = normalize(name)
    if not _NAME.fullmatch(full):
        raise ImageError(f"{name!r} is not an image's name: write it as in your manifest, such as myshop:1.0")
    return full


class FolderRegistry:
    """The file that maps image names to folders.

    Methods raise ImageError. The file is replaced by a rename, so readers need no lock.
    """

    def __init__(self, file: str) -> None:
        self._file = Path(file)

    def read(self) -> dict[str, Folder]:
        """Returns the folders by image name, or {} without a file. Raises ImageError if it is unreadable."""
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=dict[str, Folder])
        except FileNotFoundError, NotADirectoryError:
            return {}
        except (OSError, ValueError, msgspec.DecodeError) as error:
            raise ImageError(f"cannot read {self._file}: {error}; repair or delete it") from error

    def find(self, name: str) -> Folder | None:
        """Returns the folder for an image name, or None. An exact name wins over one with `*` in its tag."""
        folders = self.read()
        full = normalize(name)
        matching = (folder for pattern, folder in folders.items() if fnmatchcase(full, pattern))
        return folders.get(full) or next(matching, None)

    def add(self, name: str, folder: Folder) -> None:
        """Validates the image name and saves the folder under that name, replacing any earlier folder."""
        with self._edit() as folders:
            folders[validate_name(name)] = folder

    def remove(self, name: str) -> Folder:
        """Removes the image name from the file and returns its folder. Raises ImageError if unknown."""
        with self._edit() as folders:
            if normalize(name) not in folders:
                raise ImageError(
                    f"{name} stands for no folder; those that do: {', '.join(folders) or 'none'}"
                )
            return folders.pop(normalize(name))

    @contextmanager
    def _edit(self) -> Iterator[dict[str, Folder]]:
        """Locks the file and yields its folders, then writes them back atomically.

        Raises ImageError if the file cannot be written.
        """
        try:
            self._file.parent.mkdir(parents=True, exist_ok=True)
            with self._file.with_suffix(".lock").open("w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                folders = self.read()
                yield folders
                temporary = self._file.with_suffix(".new")
                temporary.touch(mode=0o600)  # A build argument may be a token.
                temporary.write_bytes(msgspec.json.format(msgspec.json.encode(folders)) + b"\n")
                os.replace(temporary, self._file)
        except (OSError, UnicodeError) as error:
            raise ImageError(f"cannot write {self._file}: {error}") from error
