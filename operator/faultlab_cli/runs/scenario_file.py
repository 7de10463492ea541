"""Reads the Scenarios of a manifest file, and checks the fields that the command itself uses."""

from pathlib import Path
from typing import Any

from faultlab_cli.cluster.kube import Document, check_name
from faultlab_cli.errors import CliError
from faultlab_cli.manifest_files import SCENARIO_FIELDS, check_fields, read_documents


def load_series(path: Path, only: str | None) -> list[Document]:
    """The file's Scenarios, or the one named `only`. Raises CliError."""
    documents = [document for document in read_documents(path) if document]
    if len(documents) > 1 and all(isinstance(d, dict) and d.get("kind") == "Scenario" for d in documents):
        scenarios = [_checked_scenario(document, path) for document in documents]
    else:
        scenarios = [load_scenario(path, documents)]
    names = [scenario["metadata"]["name"] for scenario in scenarios]
    if twice := [name for name in names if names.count(name) > 1]:
        raise CliError(f"{path} has two Scenarios named {twice[0]}: rename one")
    if only is not None and only not in names:
        raise CliError(f"--only {only}: {path} has no such Scenario; it has {', '.join(names)}")
    return [scenario for scenario in scenarios if only in (None, scenario["metadata"]["name"])]


def load_scenario(path: Path, read: list[Any] | None = None) -> Document:
    """The one Scenario of a manifest file; raises CliError that says what is wrong with it.

    `read` has the file's documents if they were read already: a pipe can be read only once.
    """
    documents = [document for document in (read_documents(path) if read is None else read) if document]
    scenarios = [d for d in documents if isinstance(d, dict) and d.get("kind") == "Scenario"]
    if len(scenarios) != 1 or len(documents) != 1:
        kinds = ", ".join(_kind(document) for document in documents)
        raise CliError(f"{path} must contain exactly one Scenario; it contains {kinds or 'nothing'}")
    return _checked_scenario(scenarios[0], path)


def _checked_scenario(scenario: Document, path: Path) -> Document:
    """Raises CliError for a field that the command reads and cannot use."""
    metadata = scenario.get("metadata")
    if not isinstance(metadata, dict) or not metadata.get("name"):
        raise CliError(f"{path}: metadata.name is missing")
    check_fields(scenario, SCENARIO_FIELDS, str(path))
    check_name(metadata["name"])
    return scenario


def _kind(document: Any) -> str:
    if not isinstance(document, dict):
        return "no object"
    return str(document.get("kind") or "an object without kind")
