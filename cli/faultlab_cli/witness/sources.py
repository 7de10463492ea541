"""Finds manifests in files and folders that were written for other tools, and reports all that it skips.

Such folders also contain charts, scripts and settings, so this is more lenient than `manifest_files`.
"""

import io
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import (
    IDENTITY_FIELDS,
    Document,
    check_fields,
    compose_error,
    is_compose,
    is_compose_tag,
)
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_kube import parsing
from faultlab_kube.errors import InputError

SUFFIXES: Final = (".yaml", ".yml", ".json")
MAX_FILES: Final = 10_000
RENDER_ADVICE: Final = "render it first, with helm template or envsubst for example"
_GROUP: Final = "chaos-mesh.org/"


class FoundManifest(NamedTuple):
    """A manifest, and the name of the file that it came from."""

    source: str
    document: Document


class SkippedFile(NamedTuple):
    """A file or folder that was not read, with the reason."""

    source: str
    reason: str
    has_experiments: bool = False
    """Whether the file mentions Chaos Mesh, so that the result is incomplete without it."""

    def __str__(self) -> str:
        return f"{self.source}: skipped: {self.reason}"


def read_sources(path: str) -> Iterator[FoundManifest | SkippedFile]:
    """Yields the manifests of a file, a folder with its subfolders, or standard input (`-`).

    Also yields each file that is skipped. Raises CliError if the input cannot be read or is invalid.
    """
    if path == "-":
        yield from _parse_manifests(sys.stdin.buffer.read(parsing.MAX_BYTES + 1), "standard input")
    elif os.path.isdir(path):
        for entry in _walk(Path(path)):
            if isinstance(entry, SkippedFile):
                yield entry
            else:
                yield from _read_unnamed_file(entry)
    else:
        yield from _parse_manifests(_read_content(Path(path)), path)


def _walk(top: Path) -> Iterator[Path | SkippedFile]:
    """Yields the manifest files below a folder, breadth first, and a SkippedFile for each other file.

    Hidden and linked folders are skipped too. Raises CliError for an unreadable folder, or more than
    MAX_FILES entries.
    """
    folders = [top]
    entry_count = 0
    while folders:
        folder = folders.pop(0)
        try:
            entries = sorted(folder.iterdir())
        except OSError as error:
            raise CliError(f"{folder}: {error.strerror}") from error
        if (entry_count := entry_count + len(entries)) > MAX_FILES:
            raise CliError(f"{top} has more than {MAX_FILES:,} files: name the folders with the experiments")
        for entry in entries:
            if not os.path.isdir(entry):
                is_manifest_file = entry.suffix.lower() in SUFFIXES and os.path.isfile(entry)
                yield (
                    entry if is_manifest_file else SkippedFile(str(entry), "not a .yaml, .yml or .json file")
                )
            elif entry.name.startswith(".") or entry.is_symlink():
                yield SkippedFile(str(entry), "a hidden or linked folder is read only if you name it")
            else:
                folders.append(entry)


def _read_content(file: Path) -> bytes:
    """Reads a file up to one byte beyond the parser's limit. Raises CliError if the read fails."""
    try:
        with file.open("rb") as stream:
            return stream.read(parsing.MAX_BYTES + 1)
    except OSError as error:
        raise CliError(f"{file}: {error.strerror}") from error


def _read_unnamed_file(file: Path) -> Iterator[FoundManifest | SkippedFile]:
    """Yields the manifests of a file that was found in a folder, or a SkippedFile if it has none.

    An invalid file raises CliError only if it is for Chaos Mesh and is not a template.
    """
    content = _read_content(file)
    source = str(file)
    has_experiments = _GROUP in content.decode(json.detect_encoding(content), errors="replace")
    try:
        manifests = list(_parse_manifests(content, source))
    except CliError:
        if b"{{" in content:
            yield SkippedFile(source, f"it is a template: {RENDER_ADVICE}", has_experiments)
        elif has_experiments:
            raise
        else:
            yield SkippedFile(source, "it is not a valid manifest")
        return
    if manifests and (has_experiments or any("kind" in manifest.document for manifest in manifests)):
        yield from manifests
    else:
        yield SkippedFile(source, "it has no manifest")


def _parse_manifests(content: bytes, source: str) -> Iterator[FoundManifest]:
    """Yields the manifests in a file's content, with lists unpacked.

    Raises CliError for invalid YAML, a Compose file, or a document that is not a manifest.
    """
    try:
        documents = parsing.read_stream(io.BytesIO(content), source)
    except InputError as error:
        if is_compose_tag(error):
            raise compose_error(source) from error
        advice = f". If it is a template, {RENDER_ADVICE}" if b"{{" in content else ""
        raise CliError(escape_to_one_line(f"{error}{advice}")) from error
    for document in documents:
        if is_compose(document):
            raise compose_error(source)
        for manifest in _unpack_items(document, source):
            if not isinstance(manifest, dict):
                raise CliError(f"{source}: expected a manifest, found {type(manifest).__name__}")
            check_fields(manifest, IDENTITY_FIELDS, source)
            yield FoundManifest(source, manifest)


def _unpack_items(document: Any, source: str) -> list[Any]:
    """Returns the items of an array, a List, or a list of one kind such as PodChaosList.

    Any other document is returned as the only item.
    """
    if isinstance(document, list):
        return document
    if isinstance(document, dict) and str(document.get("kind")).endswith("List") and "items" in document:
        check_fields(document, {"items": [IDENTITY_FIELDS]}, source)
        return document["items"] or []
    return [document]
