"""Reads the Scenarios of a manifest file, and checks the fields that the command itself uses."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from faultlab_cli.cluster.kube import Document, check_name
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import SCENARIO_FIELDS, Manifest, check_fields, read_file

_SERVER_FIELDS: Final = frozenset({
    "creationTimestamp", "deletionGracePeriodSeconds", "deletionTimestamp", "generation", "managedFields",
    "resourceVersion", "selfLink", "uid",
})  # fmt: skip
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"


def load_series(path: Path, only: str | None) -> list[Document]:
    """Returns the file's Scenarios, or only the one named `only`. Raises CliError."""
    return [manifest.document for manifest in select_scenarios(read_file(path), path, only)]


def select_scenarios(manifests: Sequence[Manifest], path: Path, only: str | None) -> list[Manifest]:
    """Returns the file's Scenarios, or only the Scenario named `only`.

    Works like `load_series`, from a file already read: a pipe can be read only once. Raises CliError for
    other kinds, for duplicate names, or if `only` is not there.
    """
    manifests = [manifest for manifest in manifests if manifest.document]
    kinds = [_describe_kind(manifest.document) for manifest in manifests]
    if set(kinds) != {"Scenario"}:
        raise _make_scenario_count_error(path, kinds)
    names = [_check_scenario(manifest.document, path)["metadata"]["name"] for manifest in manifests]
    if duplicates := [name for name in names if names.count(name) > 1]:
        raise CliError(f"{path} has two Scenarios named {duplicates[0]}: rename one")
    if only is not None and only not in names:
        raise CliError(f"--only {only}: {path} has no such Scenario; it has {', '.join(names)}")
    selected = (manifest for manifest, name in zip(manifests, names, strict=True) if only in (None, name))
    return [replace(manifest, document=_drop_server_fields(manifest.document)) for manifest in selected]


def _drop_server_fields(scenario: Document) -> Document:
    """Returns the scenario without the fields that an API server set, so that it can be created anew."""
    metadata = {field: value for field, value in scenario["metadata"].items() if field not in _SERVER_FIELDS}
    if "uid" in scenario["metadata"]:
        # If the earlier object's owner is gone, the garbage collector would delete the new one.
        metadata.pop("ownerReferences", None)
    if isinstance(annotations := metadata.get("annotations"), dict):
        metadata["annotations"] = {name: text for name, text in annotations.items() if name != _LAST_APPLIED}
    return {field: value for field, value in scenario.items() if field != "status"} | {"metadata": metadata}


def load_scenario(path: Path) -> Document:
    """Returns the only Scenario of a manifest file. Raises CliError if it is invalid or not the only one."""
    scenarios = load_series(path, None)
    if len(scenarios) > 1:
        raise _make_scenario_count_error(path, ["Scenario"] * len(scenarios))
    return scenarios[0]


def _make_scenario_count_error(path: Path, kinds: Sequence[str]) -> CliError:
    """Returns the error for a file without exactly one Scenario, listing the kinds that it contains."""
    return CliError(f"{path} must contain exactly one Scenario; it contains {', '.join(kinds) or 'nothing'}")


def _check_scenario(scenario: Document, path: Path) -> Document:
    """Returns the scenario. Raises CliError for a field that the command reads and cannot use."""
    metadata = scenario.get("metadata")
    if not isinstance(metadata, dict) or not metadata.get("name"):
        raise CliError(f"{path}: metadata.name is missing")
    check_fields(scenario, SCENARIO_FIELDS, str(path))
    check_name(metadata["name"])
    return scenario


def _describe_kind(document: Any) -> str:
    """Returns a document's kind for a message, or a phrase for a document that has no kind."""
    if not isinstance(document, dict):
        return "no object"
    return str(document.get("kind") or "an object without kind")
