"""Reads the bind-mounted files of a project, without those that must stay on this machine."""

import hashlib
import io
import os
import re
import tarfile
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final

from faultlab.masking.credentials import contains_credential
from faultlab_cli.errors import CliError
from faultlab_cli.runs.load_files.withheld import find_reason_by_name
from faultlab_search.compose.names import rename_hosts

MAX_BYTES: Final = 32 * 2**20
MAX_FILES: Final = 20_000
CONTENT: Final = "content"
"""The name of the mounted file or folder, in an archive and on a claim."""
MANIFESTS_FILE: Final = "compose-manifests.yaml"
DATABASE_FILE: Final = re.compile(r".*\.(db|sqlite3?|rdb|aof)(-wal|-shm|-journal)?")
_ENV_FILE: Final = re.compile(r"env[-.](local|dev(elopment)?|staging|prod(uction)?|test|list)")
_DATA_FOLDER: Final = re.compile(r"(.*[-_]|pg|db)?data|uploads?|media|storage|logs?")
_CODE_SUFFIXES: Final = (".js", ".php", ".py", ".rb", ".sh", ".sql", ".ts")
_STORE_MARKS: Final = ("PG_VERSION", "ibdata1", "WiredTiger", "mnesia")
_CONFIGURATION: Final = re.compile(
    r"(?!package|composer|tsconfig|pyproject|openapi|swagger|(docker-)?compose|.*lock\b)"
    r"(.*\.(cfg|cnf|conf|config|ini|json|properties|template|toml|ya?ml)|.*(config|settings).*|Caddyfile)"
)


def _is_configuration(path: Path) -> bool:
    """Returns whether a file in a mounted folder has settings, in which hosts are renamed."""
    return bool(_CONFIGURATION.fullmatch(path.name)) or path.parent.name in ("config", "settings")


def is_data_folder(folder: Path) -> bool:
    """Returns whether a mounted folder is named like one for data, and has no code."""
    if not _DATA_FOLDER.fullmatch(folder.name):
        return False
    return not any(path.suffix in _CODE_SUFFIXES for path in folder.glob("*"))


class ProjectFiles:
    """Reads files below `root`, up to `MAX_BYTES` and `MAX_FILES` in all. Raises CliError and OSError."""

    def __init__(self, root: Path, hosts: Collection[str], excluded: Collection[Path]) -> None:
        self._root = root
        self._hosts = hosts
        self._excluded = excluded
        self._sizes: dict[Path, int] = {}
        self._total_bytes = 0
        self.withheld: set[str] = set()
        self.digests: dict[str, str] = {}
        """The SHA-256 of each file that was copied, by its path in the project."""
        self.configuration: dict[str, str] = {}
        """The text of each configuration file that was read, by its path in the project."""

    def read(self, path: Path, *, is_named: bool = False) -> bytes | None:
        """Returns a file's content, or None if it is withheld. `is_named` if it is mounted by itself."""
        name = os.path.relpath(path, self._root)
        if self.withhold(path):
            return None
        if path not in self._sizes:
            self._sizes[path] = path.stat().st_size
            self._total_bytes += self._sizes[path]
        if self._total_bytes > MAX_BYTES or len(self._sizes) > MAX_FILES:
            raise CliError(
                f"at {name}, the bind mounts exceed {MAX_BYTES >> 20} MiB or {MAX_FILES:,} files: "
                "mount less with --override FILE, or leave the service out with --without"
            )
        content = path.read_bytes()
        if contains_credential(path.name, content):
            self.withheld.add(name)
            return None
        self.digests[name] = hashlib.sha256(content).hexdigest()
        if (is_named or _is_configuration(path)) and b"\0" not in content:
            self.configuration[name] = content.decode("latin-1")
            if path.suffix != ".py":  # In code, `host=my_db` names a variable.
                return rename_hosts(self.configuration[name], self._hosts).encode("latin-1")
        return content

    def pack(self, source: Path) -> bytes:
        """Returns a compressed tar archive that has the file or folder under the name `CONTENT`."""
        buffer = io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w:gz", compresslevel=1) as archive:
            for path in self._walk(source):
                entry = tarfile.TarInfo((CONTENT / path.relative_to(source)).as_posix())
                # The container's user is unknown. MySQL ignores settings that anybody may change.
                entry.mode = path.stat().st_mode & 0o111 | (0o644 if path.suffix == ".cnf" else 0o666)
                entry.mtime = int(path.stat().st_mtime)
                if path.is_dir():
                    entry.type = tarfile.DIRTYPE
                    entry.mode = 0o777
                    if path.is_symlink():
                        entry.type = tarfile.SYMTYPE
                        entry.linkname = os.path.relpath(path.resolve(), path.parent)
                    archive.addfile(entry)
                elif (content := self.read(path)) is not None:
                    entry.size = len(content)
                    archive.addfile(entry, io.BytesIO(content))
        return buffer.getvalue()

    def _walk(self, source: Path) -> Iterator[Path]:
        """Yields the source and what may be copied below it, without entering links."""
        paths = [source]
        for path in paths:
            if not self.withhold(path):
                yield path
                if path != source and path.name == "uploads" and is_data_folder(path):
                    self.withheld.add(os.path.relpath(path / "*", self._root))
                elif path.is_dir() and not path.is_symlink():
                    paths += sorted(path.iterdir())

    def withhold(self, path: Path) -> bool:
        """Returns whether the path may not be copied, and if so adds it to `withheld`."""
        real = Path(os.path.realpath(path))
        is_withheld = path != self._root and bool(
            not real.is_relative_to(self._root)
            or real in self._excluded
            or not (os.path.isfile(real) or os.path.isdir(real))
            or find_reason_by_name(path, path.parent)
            or find_reason_by_name(real, path.parent)
            or _ENV_FILE.fullmatch(real.name)
            or (DATABASE_FILE.fullmatch(real.name) and real.is_file())
            or any(os.path.exists(path / mark) for mark in _STORE_MARKS)
            or os.path.exists(path / MANIFESTS_FILE)  # The results of an earlier search.
        )
        if is_withheld:
            self.withheld.add(os.path.relpath(path, self._root))
        return is_withheld
