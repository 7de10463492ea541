"""`--client FILE` with a class `Lock`: adds the user's own lock to a scenario's LockComparison.

The file is only parsed, because its packages are installed where it runs.
"""

import ast
import copy
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from faultlab.contract.own_client import LOCK_CLASS, LOCK_FIELD
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.runs.locustfile import pack_class, read_source, with_client
from faultlab_operator.overrides import get_list_entries
from faultlab_operator.resources.base import SYSTEM_NAME
from faultlab_operator.systems.locks.resource import (
    DEFAULT_SERVER_COUNTS,
    MAX_BACKENDS,
    MAX_NAME_LENGTH,
    TAKEN_NAMES,
    LockComparisonSpec,
)


def with_clients(
    scenario: Document,
    files: Sequence[Path],
    *,
    include: Sequence[str],
    exclude: Sequence[str],
    notify: Callable[[str], object],
) -> Document:
    """Returns the scenario with the files of `--client`: further locks, or else its load's client.

    A lock replaces the files of a backend that has its name. Raises CliError.
    """
    scenario = copy.deepcopy(scenario)
    comparison = find_comparison(scenario)
    if comparison is None:
        if len(files) > 1 or has_lock_class(files[0]):
            raise CliError(
                "a load has one --client, and locks need a scenario that creates a LockComparison, such as "
                "lock-showdown"
            )
        return with_client(scenario, files[0], include=include, exclude=exclude, notify=notify)
    spec = comparison["spec"] = comparison.get("spec") or {}
    if not isinstance(spec, dict) or not isinstance(spec.get("backends") or [], list):
        raise CliError("the LockComparison's spec must be a mapping, and its backends a list")
    if spec.get("backends") is None:
        spec["backends"] = [{"type": backend.type} for backend in LockComparisonSpec().backends]
    files_by_name: dict[str, Path] = {}
    for file in files:
        text = read_source(file, "--client", f"`class {LOCK_CLASS}` with acquire and release")
        name, servers, requirements = _read_declarations(file, text)
        if name in files_by_name:
            raise CliError(f"{files_by_name[name]} and {file} are both named {name}: set name in one class")
        files_by_name[name] = file
        index = _find_or_add_backend(spec["backends"], name, servers)
        backend = spec["backends"][index]
        section = (
            {"requirements": requirements, **backend[LOCK_FIELD]} if requirements else backend[LOCK_FIELD]
        )
        field = f"backends.{index}.{LOCK_FIELD}"
        backend[LOCK_FIELD] = pack_class(file, text, section, field, include, exclude, notify)
    if len(spec["backends"]) > MAX_BACKENDS:
        raise CliError(
            f"a comparison has at most {MAX_BACKENDS} locks: leave a --client out, or keep fewer of the "
            "scenario's own, as with --set 'backends=[{type: etcd}]'"
        )
    return scenario


def find_comparison(scenario: Document) -> Document | None:
    """Returns the first LockComparison that the scenario creates, unless its load takes a client."""
    spec = scenario.get("spec") or {}
    if isinstance(spec.get("load"), dict) and spec["load"].get("workload"):
        return None
    systems = get_list_entries(spec, "systems")
    return next((system for system in systems if system.get("kind") == "LockComparison"), None)


def has_lock_class(file: Path) -> bool:
    """Returns whether a regular file defines a lock, and no client. Raises CliError if it is not Python."""
    if not file.is_file():
        return False  # A pipe can be read only once.
    classes = _list_classes(read_source(file, "--client", f"`class Client` or `class {LOCK_CLASS}`"))
    return LOCK_CLASS in classes and "Client" not in classes


def _list_classes(text: str) -> dict[str, ast.ClassDef]:
    return {node.name: node for node in ast.parse(text).body if isinstance(node, ast.ClassDef)}


def _find_or_add_backend(backends: list[Any], name: str, servers: str) -> int:
    """Returns the index of the backend whose class has this name, which is added if there is none."""
    for index, backend in enumerate(backends):
        match backend:
            case {"lockClass": {"name": str(other_name)}} if other_name == name:
                return index
    backends.append({"type": servers, LOCK_FIELD: {"name": name}})
    return len(backends) - 1


def _read_declarations(file: Path, text: str) -> tuple[str, str, list[str]]:
    """Returns the class's attributes `name`, `servers` and `requirements`. Raises CliError."""
    definition = _list_classes(text).get(LOCK_CLASS)
    if definition is None:
        raise CliError(f"{file} has no class {LOCK_CLASS}: `faultlab client new lock` writes an example")
    stem = re.sub(r"[^a-z0-9]+", "-", file.stem.lower())
    values: dict[str, Any] = {"name": stem[:MAX_NAME_LENGTH].strip("-"), "servers": None, "requirements": []}
    lines = dict.fromkeys(values, definition.lineno)
    for statement in definition.body:
        match statement:
            case (
                ast.Assign(targets=[ast.Name(id=attribute)], value=value)
                | ast.AnnAssign(target=ast.Name(id=attribute), value=ast.expr() as value)
            ) if attribute in values:
                lines[attribute] = statement.lineno
                try:
                    values[attribute] = ast.literal_eval(value)
                except ValueError, TypeError:
                    values[attribute] = None

    def refuse(attribute: str, advice: str) -> CliError:
        return CliError(f"{file}, line {lines[attribute]}: in the class, write {attribute} = {advice}")

    name, servers, requirements = values.values()
    if not isinstance(servers, str) or servers not in DEFAULT_SERVER_COUNTS:
        raise refuse("servers", '"redis" for one Redis, "redlock" for five, "etcd" or "raft"')
    if not isinstance(requirements, list | tuple) or not all(isinstance(text, str) for text in requirements):
        raise refuse("requirements", '["NAME", ...] with the packages that it imports')
    is_valid = isinstance(name, str) and re.fullmatch(SYSTEM_NAME, name) and len(name) <= MAX_NAME_LENGTH
    if not is_valid or name in TAKEN_NAMES:
        raise refuse(
            "name",
            f'"my-lock": up to {MAX_NAME_LENGTH} lowercase letters, digits and -, and none of '
            f"{', '.join(TAKEN_NAMES)}",
        )
    return name, servers, list(requirements)
