"""Produces the manifest and the commands that repeat a run. Each command works in the run's folder.

A report omits containers' commands and the values of their variables, because masking can miss a secret in
them. The file beside it has the whole manifest.
"""

import copy
import shlex
from collections.abc import Sequence
from typing import Any, Final

from faultlab.contract.run import SIMULATION
from faultlab.contract.run_files import COPY_SECRET, HEADERS_SECRET_PREFIX, REPEAT_FILE
from faultlab.contract.summary import Remedy
from faultlab.masking.manifests import describe_placeholder_problem, find_user_code
from faultlab.masking.masker import PLACEHOLDER
from faultlab_operator.judge.summary.settings import omit_container_value
from faultlab_operator.runs.manifest import build_spec, format_scenario
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.scenario.alternatives.commands import format_run_command, run_in_directory

MAX_MANIFEST_LENGTH: Final = 200_000
"""The length limit of the manifest in a report; a server's own configuration within it may be long."""

WORLD_OPTIONS: Final = {"embedded": (), SIMULATION: ("--world", "simulation")}
"""The options of `faultlab run`, by the run's world; others are clusters."""

_CLUSTER_OPTIONS: Final = frozenset({"--context", "--kubeconfig"})
_CODE_FIELDS: Final = ("inline", "files", "packedFiles")


def format_repeat_file(record: RunRecord) -> str:
    """Returns the content of `REPEAT_FILE`."""
    header = "# Written by `faultlab`: the Scenario as it ran. report.html has the command that repeats it.\n"
    return header + format_scenario(record.scenario, build_spec(record))


def render_manifest(record: RunRecord) -> str:
    """Renders the manifest as YAML without its containers' values, truncating a very long one."""
    text = format_scenario(record.scenario, _omit_container_values(build_spec(record)))
    if len(text) <= MAX_MANIFEST_LENGTH:
        return text
    return f"{text[:MAX_MANIFEST_LENGTH]}\n# ... too long for this page: {REPEAT_FILE} has all of it\n"


def build_run_command(record: RunRecord, settings: Sequence[str] = ()) -> str:
    """Returns the command that repeats the run with these `--set` values.

    It is empty for an older run, which did not record the `--compose` or `--header` that it needs.
    """
    invocation = record.scenario_spec.invocation
    arguments = [*_list_file_options(record), *invocation.options]
    if not _list_options_for_secrets(record).issubset(arguments):
        return ""
    if "-n" not in arguments and "--compose" not in arguments:  # A copy gets a namespace of its own.
        arguments += ["-n", record.namespace]
    if "--world" not in arguments:
        arguments += WORLD_OPTIONS.get(record.world, ("--world", "kubernetes"))
    for setting in settings:
        arguments += ["--set", setting]
    return format_run_command(REPEAT_FILE, arguments, invocation.directory)


def build_kubectl_command(record: RunRecord) -> str:
    """Returns the kubectl command that repeats a run on a cluster; empty if it needs more than kubectl."""
    options = record.scenario_spec.invocation.options
    needs_more = _list_file_options(record) or "--compose" in options or _list_options_for_secrets(record)
    if record.world in WORLD_OPTIONS or needs_more or not _CLUSTER_OPTIONS.isdisjoint(options):
        return ""
    # A Scenario runs once, so applying it over the finished one would start nothing.
    return shlex.join(["kubectl", "replace", "--force", "-n", record.namespace, "-f", REPEAT_FILE])


def build_remedy_command(record: RunRecord, remedy: Remedy) -> str:
    """Returns a remedy's command for the run's folder; empty if it names a file in an unknown place.

    The remedy's own command is for the folder in which the run was started.
    """
    spec = record.scenario_spec
    invocation = spec.invocation
    alternative = next((entry for entry in spec.alternatives if entry.title == remedy.title), None)
    if alternative and alternative.scenario:
        is_from_library = alternative.scenario not in invocation.sources
    elif invocation.source == (record.scenario,):
        is_from_library = True
    elif alternative and not invocation.alternative:
        return build_run_command(record, alternative.settings)
    else:  # The manifest has another alternative's changes, so the remedy needs the user's own file.
        is_from_library = not invocation.source
    if invocation.directory:
        return run_in_directory(remedy.command, invocation.directory)
    return remedy.command if is_from_library else ""


def describe_missing_secrets(record: RunRecord) -> str:
    """Says which values the manifest and the command lack, and how to supply them; empty if none."""
    spec = copy.deepcopy(build_spec(record))
    options = _list_file_options(record)
    if options:
        for section in find_user_code(spec):
            for field in _CODE_FIELDS:
                section.pop(field, None)
    problem = describe_placeholder_problem(spec, from_secrets=())
    sentences = [problem and f"{problem[0].upper()}{problem[1:]}."]
    sentences.append(describe_masked_options([*options, *record.scenario_spec.invocation.options]))
    return " ".join(filter(None, sentences))


def describe_masked_options(arguments: Sequence[str]) -> str:
    """Says which words of a command stand for secrets; empty if none do."""
    words = ["VALUE"] if any(argument.endswith((": VALUE", "=VALUE")) for argument in arguments) else []
    if any(PLACEHOLDER in argument for argument in arguments):
        words.append(PLACEHOLDER)
    return f"Secrets are not stored: replace {' and '.join(words)} in the command." if words else ""


def _list_file_options(record: RunRecord) -> tuple[str, ...]:
    """Returns the options that gave the load its files, if the manifest's own copy of them is not enough."""
    options = record.scenario_spec.invocation.files
    for section in find_user_code(record.spec):
        code = {field: section.get(field) for field in _CODE_FIELDS}
        if "--header" in options or describe_placeholder_problem(code, from_secrets=()):
            return options
    return ()


def _list_options_for_secrets(record: RunRecord) -> set[str]:
    """Returns the options that create the Secrets which the load took, and which are gone by now."""
    options = set()
    for section in find_user_code(record.spec):
        for source in section.get("secrets") or ():
            if source["name"] == COPY_SECRET:
                options.add("--compose")
            elif source["name"].startswith(HEADERS_SECRET_PREFIX):
                options.add("--header")
    return options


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
            result[field] = list(map(omit_container_value, value))
        else:
            is_container = in_container or field in ("containers", "initContainers")
            result[field] = _omit_container_values(value, is_container)
    return result
