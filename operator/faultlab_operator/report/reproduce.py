"""Produces the manifest and the command that reproduce a run."""

from typing import Any, Final

import yaml

from faultlab.contract.run import SIMULATION, VerdictDocument
from faultlab_operator.common.masking import placeholder_problem
from faultlab_operator.resources.base import API_VERSION

MAX_LETTERS: Final = 200_000
"""The length limit of the manifest; a server's own configuration within it may be long."""

OPTIONS: Final = {"embedded": "", SIMULATION: " --world simulation"}
"""The options of `faultlab run`, by the run's world; others are clusters."""


def command(verdict: VerdictDocument) -> str:
    """Returns the command that runs the manifest, saved under the scenario's name."""
    where = OPTIONS.get(verdict.world, " --world kubernetes")
    return f"faultlab run {verdict.scenario}.yaml -n {verdict.namespace}{where}"


def kubectl_command(verdict: VerdictDocument) -> str | None:
    """Returns the same for a cluster's user who has only kubectl; None unless the run was on a cluster."""
    if verdict.world in OPTIONS:
        return None
    # A Scenario runs once, so applying it over the finished one would start nothing.
    return f"kubectl replace --force -n {verdict.namespace} -f {verdict.scenario}.yaml"


def manifest(verdict: VerdictDocument) -> dict[str, Any]:
    """The Scenario with all defaults, and the seed that chance had."""
    spec = {**(verdict.settings or {}), "seed": verdict.seed}
    return {
        "apiVersion": API_VERSION,
        "kind": "Scenario",
        "metadata": {"name": verdict.scenario},
        "spec": spec,
    }


def secrets_to_supply(verdict: VerdictDocument) -> str:
    """Says which values the manifest lacks, and how to supply them; empty if it lacks none."""
    problem = placeholder_problem(verdict.settings or {}, from_secrets=())
    return problem and f"{problem[0].upper()}{problem[1:]}."


def manifest_text(verdict: VerdictDocument) -> str:
    """Renders the manifest as YAML, truncating a very long one."""
    text: str = yaml.safe_dump(manifest(verdict), sort_keys=False, allow_unicode=True, width=100)
    if len(text) <= MAX_LETTERS:
        return text
    return f"{text[:MAX_LETTERS]}\n# ... too long for this page: `settings` of verdict.json has all of it\n"
