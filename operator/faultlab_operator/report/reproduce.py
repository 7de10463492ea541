"""Produces the manifest and the command that reproduce a run.

A report omits containers' commands and the values of their variables, because masking can miss a secret in
them. The whole manifest is in `verdict.json`.
"""

import re
from typing import Any, Final

import yaml

from faultlab.contract.run import SIMULATION, VerdictDocument
from faultlab.masking.manifests import describe_placeholder_problem
from faultlab.masking.masker import PLACEHOLDER
from faultlab_operator.resources.base import API_VERSION

MAX_MANIFEST_LENGTH: Final = 200_000
"""The length limit of the manifest; a server's own configuration within it may be long."""

WORLD_OPTIONS: Final = {"embedded": "", SIMULATION: " --world simulation"}
"""The options of `faultlab run`, by the run's world; others are clusters."""

_CONTAINER_OVERRIDE: Final = re.compile(r"(?:env\.|[^=]*\.(?:containers|initContainers)\b)[^=]*=")
"""The start of a `--set` argument that changes a container."""


def build_extract_command(verdict: VerdictDocument) -> str | None:
    """Returns the command that extracts the manifest from `verdict.json`; None if nothing is omitted."""
    if not _has_container_values(verdict):
        return None
    header = f'apiVersion: "{API_VERSION}", kind: "Scenario", metadata: {{name: .scenario}}'
    return f"jq '{{{header}, spec: (.settings + {{seed}})}}' verdict.json > {_get_file_name(verdict)}"


def build_run_command(verdict: VerdictDocument) -> str:
    """Returns the command that runs the manifest, saved under the scenario's name."""
    world_option = WORLD_OPTIONS.get(verdict.world, " --world kubernetes")
    return f"faultlab run {_get_file_name(verdict)} -n {verdict.namespace}{world_option}"


def build_kubectl_command(verdict: VerdictDocument) -> str | None:
    """Returns the kubectl command that repeats the run, or None unless the run was on a cluster."""
    if verdict.world in WORLD_OPTIONS:
        return None
    # A Scenario runs once, so applying it over the finished one would start nothing.
    return f"kubectl replace --force -n {verdict.namespace} -f {_get_file_name(verdict)}"


def build_manifest(verdict: VerdictDocument) -> dict[str, Any]:
    """Returns the run's Scenario with all defaults, and with the seed that the run used."""
    spec = {**(verdict.settings or {}), "seed": verdict.seed}
    return {
        "apiVersion": API_VERSION,
        "kind": "Scenario",
        "metadata": {"name": verdict.scenario},
        "spec": spec,
    }


def describe_missing_secrets(verdict: VerdictDocument) -> str:
    """Says which values the manifest lacks, and how to supply them; empty if it lacks none."""
    problem = describe_placeholder_problem(verdict.settings or {}, from_secrets=())
    return problem and f"{problem[0].upper()}{problem[1:]}."


def render_manifest(verdict: VerdictDocument) -> str:
    """Renders the manifest as YAML without its containers' values, truncating a very long one."""
    text: str = yaml.safe_dump(
        _omit_container_values(build_manifest(verdict)), sort_keys=False, allow_unicode=True, width=100
    )
    if len(text) <= MAX_MANIFEST_LENGTH:
        return text
    return (
        f"{text[:MAX_MANIFEST_LENGTH]}\n# ... too long for this page: "
        f"`settings` of verdict.json has all of it\n"
    )


def _get_file_name(verdict: VerdictDocument) -> str:
    """Returns the manifest's file name, with the suffix `-again` if container values are left out."""
    # The extracted manifest must not overwrite the user's original.
    return f"{verdict.scenario}-again.yaml" if _has_container_values(verdict) else f"{verdict.scenario}.yaml"


def _has_container_values(verdict: VerdictDocument) -> bool:
    """Returns whether the run's settings have values for containers, which the report leaves out."""
    return bool(_omit_container_values(verdict.settings) != verdict.settings)


def _omit_container_values(node: Any, in_container: bool = False) -> Any:
    """Returns a copy with placeholders for containers' commands, variables and probes' headers."""
    if isinstance(node, list):
        return [_omit_container_values(child, in_container) for child in node]
    if not isinstance(node, dict):
        return node
    result: dict[str, Any] = {}
    for field, value in node.items():
        if in_container and field in ("command", "args"):
            result[field] = [PLACEHOLDER]
        elif in_container and field == "value":
            result[field] = PLACEHOLDER
        elif field == "set" and isinstance(value, list):
            result[field] = [_omit_override_value(override) for override in value]
        else:
            is_container = in_container or field in ("containers", "initContainers")
            result[field] = _omit_container_values(value, is_container)
    return result


def _omit_override_value(override: str) -> str:
    """Replaces the value of an override for a container with a placeholder. Leaves others unchanged."""
    match = _CONTAINER_OVERRIDE.match(override)
    return match[0] + PLACEHOLDER if match else override
