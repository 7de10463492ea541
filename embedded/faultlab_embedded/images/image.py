"""A resolved image: local programs, and the defaults that the real image's Dockerfile sets."""

import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

STANDARD_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True, slots=True)
class Image:
    """Local programs that replace images matching `pattern` (shell wildcards, tag included)."""

    pattern: str
    path: tuple[str, ...]
    """Directories before the standard PATH."""
    keep_visible: tuple[str, ...] = ()
    """Host directories that a container must see whatever it mounts: interpreter, libraries, project."""
    command: tuple[str, ...] = ()
    """The default command."""
    env: Mapping[str, str] = field(default_factory=dict)
    entrypoint: tuple[str, ...] = ()
    """Precedes the command line of a container that has no `command`."""
    working_dir: str = "/"
    user: str = ""
    """The name of `uid`."""
    uid: int = 0
    """The user and group of a container without `runAsUser`."""
    stop_signal: str = "SIGTERM"
    volumes: tuple[str, ...] = ()
    """Directories that are writable even if the pod mounts nothing there."""
    files: Mapping[str, str] = field(default_factory=dict)
    """The initial contents of `volumes`, by absolute path."""
    description: str = "local programs"
    """Program, version and source."""
    substitution: str = ""
    """Explains why the version differs from the tag's; empty if it does not."""
    cache_entry: str = ""
    """The program's directory in the image cache, if that is its source."""
    more_cache_entries: tuple[str, ...] = ()
    contents: str = ""
    """The directory with the files of an image built from a folder, laid out as in the container."""
    mounts: Mapping[str, str] = field(default_factory=dict)
    """Host directories that containers see read-only, by their paths in the container."""
    installer: tuple[str, ...] = ()
    """A command that takes a folder and Python packages, and installs them there: see `requirements`."""
    probed_eagerly: bool = False
    """Whether the image's containers become Ready without waiting for their probe's next period."""

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> Image:
        """Restores an image from `dataclasses.asdict` and JSON."""
        restored: dict[str, Any] = {
            name: tuple(value) if isinstance(value, list) else value for name, value in fields.items()
        }
        return cls(**restored)

    def argv(self, command: Sequence[str], args: Sequence[str]) -> list[str]:
        """Returns a container's command line: its `command` and `args`, completed by the image's entrypoint
        and default command. The program is replaced by its local equivalent. Raises ValueError if nothing
        names a program.
        """
        if command:
            argv = [*command, *args]
        elif self.contents and (self.entrypoint or args):
            argv = [*self.entrypoint, *(args or self.command)]
        elif args and not args[0].startswith("-") and not args[0].endswith(".conf"):
            argv = [*self.entrypoint, *args]
        elif self.command:
            argv = [*self.entrypoint, *self.command, *args]
        else:
            raise ValueError(f"image {self.pattern!r} has no default command; set `command` in the container")
        return [self.local_program(argv[0]), *argv[1:]]

    def local_program(self, program: str) -> str:
        """Maps a path in the real image (`/usr/local/bin/etcd`) to this image's program of that name.

        This holds even if the machine has another version at that path.
        """
        if self.contents and os.path.exists(f"{self.contents}/{program}"):
            return program
        if program.startswith("/usr/local/bin/") or (program.startswith("/") and not os.path.exists(program)):
            return shutil.which(os.path.basename(program), path=":".join(self.path)) or program
        return program

    def search_path(self) -> str:
        """Returns the PATH of the image's containers: the image's directories, then the standard ones."""
        return ":".join((*self.path, STANDARD_PATH))
