"""Warns about a mix for a user's own client that will read more often than its author expects."""

from typing import Any, Final

from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_cli.files.manifest_files import Manifest
from faultlab_cli.validation.locations import find_line
from faultlab_cli.validation.mistakes import Diagnostic, format_path

_LOAD_PATHS: Final = {"Scenario": ("spec", "load"), "LoadTest": ("spec",)}
_DEFAULT_READ_WEIGHT: Final = 50
"""The API server fills this in for every workload, so the operator cannot tell that it was left out."""


def find_mix_warnings(manifest: Manifest, document: dict[str, Any]) -> list[Diagnostic]:
    """Returns a warning if the load's mix leaves out `read`, and so replaces the workload's weight for it.

    `document` is the manifest as it will be sent. It may be malformed.
    """
    path = _LOAD_PATHS.get(str(document.get("kind")))
    if path is None:
        return []
    load = document
    for name in path:
        load = _get_map(load, name)
    workload = CLIENT_WORKLOADS.get(str(load.get("workload")))
    mix = _get_map(load, "mix")
    if workload is None or mix.get("read") is not None or not any(map(mix.get, workload.weights)):
        return []
    usual = workload.weights.get("read", _DEFAULT_READ_WEIGHT)
    if usual == _DEFAULT_READ_WEIGHT:
        return []
    mix_path = (*path, "mix")
    message = (
        f"{format_path(mix_path)}: read is left out, so its weight is {_DEFAULT_READ_WEIGHT}; "
        f"write read: {usual} for the usual weight of the workload {load['workload']}"
    )
    return [Diagnostic(manifest.source, find_line(manifest, mix_path), message, is_warning=True)]


def _get_map(parent: dict[str, Any], name: str) -> dict[str, Any]:
    """Returns the field if it is a map, and otherwise an empty one."""
    value = parent.get(name)
    return value if isinstance(value, dict) else {}
