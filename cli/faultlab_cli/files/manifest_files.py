"""Reads manifests from files, folders and standard input, and checks the fields that identify an object."""

import os
import re
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_kube import parsing
from faultlab_kube.errors import InputError, UnknownTag
from faultlab_kube.schema import check_types

Document = dict[str, Any]

IDENTITY_FIELDS: Final = {"apiVersion": str, "kind": str, "metadata": {"name": str, "namespace": str}}
MERGE_TAG: Final = "tag:yaml.org,2002:merge"
_COMPOSE_NAME: Final = re.compile(r"(docker-)?compose([.-].*)?\.ya?ml")
_ALTERNATIVE_FIELDS: Final = {
    "title": str,
    "set": [str],
    "scenario": str,
    "prevents": [str],
    "shows": [str],
    "waives": [str],
}
SCENARIO_FIELDS: Final = {
    **IDENTITY_FIELDS,
    "spec": {
        "systems": [{**IDENTITY_FIELDS, "spec": {}}],
        "load": {"system": {}},
        "alternatives": [_ALTERNATIVE_FIELDS],
    },
}
"""The fields that we read before a scenario is validated."""


@dataclass(frozen=True)
class Manifest:
    """A document, which need not be valid, and where it is written."""

    document: Any
    source: str
    node: yaml.Node | None = None
    """The document's syntax tree, if its lines are known."""


def read_manifests(path: str) -> Iterator[Document]:
    """Yields every manifest in a file, in a folder's *.yaml and *.yml files, or on standard input (`-`).

    Namespaces come first, since the other objects need them.
    """
    yield from sorted(_read_in_file_order(path), key=lambda document: document.get("kind") != "Namespace")


def _read_in_file_order(path: str) -> Iterator[Document]:
    """Yields the manifests at a path as they are written.

    Raises CliError for a document that is not a manifest.
    """
    for file in list_files(path):
        source = str(file or "standard input")
        for document in read_documents(file):
            if not isinstance(document, dict):
                raise CliError(f"{source}: expected a manifest, found {type(document).__name__}")
            check_fields(document, IDENTITY_FIELDS, source)
            yield document


def read_documents(file: Path | None) -> list[Any]:
    """Returns the YAML or JSON documents of a file, or of standard input for None. Raises CliError.

    A List is replaced with its items.
    """
    manifests = (Manifest(document, str(file or "standard input")) for document in _read(file)[1])
    return [manifest.document for manifest in _unpack_lists(manifests)]


def read_file(file: Path | None) -> list[Manifest]:
    """Reads the documents like `read_documents`, and adds the lines that they are on."""
    text, documents = _read(file)
    return list(_unpack_lists(attach_lines(documents, text, str(file or "standard input"))))


def _unpack_lists(manifests: Iterable[Manifest]) -> Iterator[Manifest]:
    """Yields the manifests, with the items of a List, or of a ScenarioList and the like, in its place.

    Raises CliError if `items` is not a list of mappings.
    """
    for manifest in manifests:
        document = manifest.document
        kind = str(document.get("kind")) if isinstance(document, dict) else ""
        if kind != "List" and not (kind.endswith("List") and "items" in document):
            yield manifest
            continue
        check_fields(document, {"items": [{}]}, manifest.source)
        list_entry = find_child_node(manifest.node, "items") if manifest.node else None
        for index, element in enumerate(document.get("items") or ()):
            if kind != "List":  # An API server may leave these fields out.
                element = {
                    "apiVersion": document.get("apiVersion"),
                    "kind": kind.removesuffix("List"),
                } | element
            entry = find_child_node(list_entry[1], index) if list_entry else None
            yield from _unpack_lists([Manifest(element, manifest.source, entry[1] if entry else None)])


def find_child_node(node: yaml.Node, step: str | int) -> tuple[yaml.Node, yaml.Node] | None:
    """Returns the node at which a field or item starts, and the node of its value; None if there is none.

    Fields that a YAML merge key brings in are found too.
    """
    if isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
        return node.value[step], node.value[step]
    if not isinstance(node, yaml.MappingNode):
        return None
    for key, value in reversed(node.value):  # Of duplicate keys, the last one counts.
        # In `{name:value}` the key includes the value.
        if key.value == step or str(key.value).startswith((f"{step}:", f"{step}=")):
            return key, value
    for key, value in node.value:
        if key.tag == MERGE_TAG:
            for merged in value.value if isinstance(value, yaml.SequenceNode) else [value]:
                if child := find_child_node(merged, step):
                    return child
    return None


def attach_lines(documents: list[Any], text: str, source: str) -> list[Manifest]:
    """Pairs the documents that were parsed from a text with their syntax trees, which have line numbers.

    If the counts of documents and trees differ, no document gets a tree.
    """
    nodes = parsing.compose(text)
    if len(nodes) != len(documents):
        return [Manifest(document, source) for document in documents]
    return [Manifest(document, source, node) for document, node in zip(documents, nodes, strict=True)]


def _read(file: Path | None) -> tuple[str, list[Any]]:
    """Returns the text of a file (None: standard input) and its documents.

    Raises CliError if the file cannot be read or parsed, or is a Compose file.
    """
    source = str(file or "standard input")
    try:
        text = parsing.read_text(file) if file else parsing.decode(sys.stdin.buffer, source)
        documents = parsing.parse(text, source)
    except InputError as error:
        if is_compose_tag(error) or (file and _COMPOSE_NAME.fullmatch(file.name) and file.is_file()):
            raise compose_error(source) from error
        raise CliError(escape_to_one_line(str(error))) from error
    if any(map(is_compose, documents)):
        raise compose_error(source)
    return text, documents


def refuse_compose(path: str) -> None:
    """Raises CliError if the path is a Compose file, or a file that cannot be parsed.

    This is for commands that would otherwise first complain that no cluster is running.
    """
    if os.path.isfile(path):  # A pipe can be read only once.
        read_documents(Path(path))


def is_compose(document: Any) -> bool:
    """Returns whether a document is a Compose file: it has no `kind`, and defines or includes services."""
    if not isinstance(document, dict) or "kind" in document or "apiVersion" in document:
        return False
    only_includes = isinstance(document.get("include"), list) and document.keys() <= {"include", "name"}
    return isinstance(document.get("services"), dict) or only_includes


def is_compose_tag(error: InputError) -> bool:
    """Returns whether an input could not be parsed because of one of Compose's own YAML tags."""
    return isinstance(error, UnknownTag) and error.tag in ("!reset", "!override")


def is_compose_file(path: Path) -> bool:
    """Returns whether the path is a Compose file: by its content, or by its name if that is unreadable."""
    if not os.path.lexists(path):
        return bool(_COMPOSE_NAME.fullmatch(path.name))
    try:
        # A pipe can be read only once.
        return os.path.isfile(path) and any(
            map(is_compose, parsing.parse(parsing.read_text(path), str(path)))
        )
    except InputError as error:
        return is_compose_tag(error) or bool(_COMPOSE_NAME.fullmatch(path.name))


def compose_error(source: str) -> CliError:
    """Returns the error for a Docker Compose file, which names the commands that read one."""
    return CliError(
        f"{source} is a Docker Compose file, and this command reads Kubernetes manifests. "
        "`faultlab find FILE` tests a copy of it, and `faultlab convert compose FILE` prints its manifests"
    )


def check_fields(document: Document, schema: Any, source: str) -> None:
    """Raises CliError for a field whose type is not the one in `schema`."""
    try:
        check_types(document, schema)
    except ValueError as error:
        raise CliError(f"{source}: {error}") from error


def list_files(path: str) -> list[Path] | list[None]:
    """Returns the file, or the YAML files of a folder.

    `-` gives `[None]`, which stands for standard input.
    """
    if path == "-":
        return [None]
    source = Path(path)
    if not source.is_dir():
        return [source]
    return sorted(file for file in source.iterdir() if file.suffix in (".yaml", ".yml"))
