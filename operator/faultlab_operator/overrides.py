"""Overrides fields of a scenario, for `--set FIELD=VALUE` and for the settings of lessons."""

import copy
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from faultlab_kube.errors import InputError
from faultlab_kube.parsing import MAX_DEPTH, parse_value

Document = dict[str, Any]

SCENARIO_FIELDS: Final = frozenset(
    {
        "title",
        "description",
        "systems",
        "load",
        "warmUp",
        "timeline",
        "nemesis",
        "changes",
        "settle",
        "endWhenRecovered",
        "expect",
        "alternatives",
        "unpreventable",
        "invocation",
        "failures",
        "requestTimeout",
        "auditTimeout",
        "endpointTimeouts",
        "abortWhen",
        "diagnostics",
        "minimumOperationsPerFault",
        "cleanup",
        "timeout",
        "checkTimeout",
        "seed",
    }
)
"""The fields of a scenario's spec. A path that starts with any other name refers to the system under load."""
ENV: Final = "env"
"""The prefix of a variable of the scenario's own containers."""
MAX_PREVENTED_BY_LENGTH: Final = 256
_QUOTED_OR_NULL: Final = r""""(\\.|[^"\\])*"|'(''|[^'])*'|null|"""
GROUP: Final = "faultlab.dev"
EXAMPLE: Final = "write for example --set preVote=false, --set load.users=50 or --set timeline.0.at=2s"


def apply_overrides(
    scenario: Document, settings: Sequence[str], check: Callable[[Document, str], None] = lambda *_: None
) -> Document:
    """Returns a copy of the scenario with each `FIELD=VALUE` setting applied. Values are parsed as YAML.

    A path consists of field names and, in lists, of indexes from 0. The API server decides later whether such
    a field exists. Raises InputError if a path cannot be followed. `check` is called after each setting, with
    the scenario so far and a label that names the setting.
    """
    varied = copy.deepcopy(scenario)
    for setting in settings:
        path, equals, text = setting.partition("=")
        # The value may be a secret, and it is part of `path` if a colon or a space replaces the `=`.
        shown_path = re.split(r"[:\s]", path)[0]
        if not equals or not all(path.split(".")):
            raise InputError(f"--set {shown_path!r}: the argument is not FIELD=VALUE: {EXAMPLE}")
        names = path.split(".")
        if len(names) > MAX_DEPTH:
            raise InputError(f"--set: the path is nested more than {MAX_DEPTH} levels deep")
        value = _parse_override_value(path, text)
        spec = _ensure_field(varied, "spec")
        if names[0] == ENV:
            _set_variable(spec, ".".join(names[1:]), value, shown_path)
        else:
            target = spec if names[0] in SCENARIO_FIELDS else _find_system_under_load(spec, shown_path)
            _set_at_path(target, names, value, text, shown_path)
        check(varied, f"--set {path}")
    return varied


def declare_settings(varied: Document, original: Document, settings: Sequence[str]) -> None:
    """Lets the settings of an alternative or a lesson prevent the anomalies that `original` expects.

    `varied` has those settings applied. An anomaly that they ask for themselves must still occur.
    """
    expected = get_list_entries(original.get("spec") or {}, "expect")
    for entry in get_list_entries(varied["spec"], "expect"):
        if settings and "anomaly" in entry and entry in expected:
            entry["preventedBy"] = ", ".join(settings)[:MAX_PREVENTED_BY_LENGTH]


def _parse_override_value(path: str, text: str) -> Any:
    """Parses the text as YAML.

    Prose and variables stay literal unless quoted or null: `Disk: full #2` is a title. Raises InputError if
    the text is not valid UTF-8, or cannot be parsed.
    """
    is_variable = path.startswith(
        ("load.locustfile.env.", "load.client.env.", "load.locustfile.settings.", f"{ENV}.")
    )
    is_text = is_variable or ".lockClass.env." in path or path in ("title", "description", "unpreventable")
    try:
        f"{path}{text}".encode()
        if is_text and not re.fullmatch(_QUOTED_OR_NULL, text):
            return text
        return parse_value(text, f"--set {path}")
    except UnicodeEncodeError as error:
        raise InputError(f"--set {path}: the argument is not valid UTF-8") from error


def _ensure_field(parent: Document, name: str) -> Any:
    """Returns the field's value, after setting a missing or null field to an empty mapping."""
    if parent.get(name) is None:
        parent[name] = {}
    return parent[name]


def get_list_entries(spec: Document, field: str) -> list[Document]:
    """Returns the mappings in a list field. Other values are skipped: the API server refuses them later."""
    value = spec.get(field)
    return [entry for entry in value if isinstance(entry, dict)] if isinstance(value, list) else []


def fill_defaults(spec: Document) -> Document:
    """Returns a copy of a scenario's spec, with the defaults filled in if the spec is valid.

    Comparing such copies shows that setting a field to its default changes nothing.
    """
    from faultlab_operator.kinds import KINDS  # Slow to import.
    from faultlab_operator.scenario.manifests import fill_defaults

    try:
        full_spec = fill_defaults("Scenario", spec)
        for manifest in (*full_spec["systems"], *(entry["fault"] for entry in full_spec["timeline"])):
            if manifest["kind"] in KINDS:
                manifest["spec"] = fill_defaults(manifest["kind"], manifest["spec"])
    except ValueError:
        full_spec = spec
    return copy.deepcopy(full_spec)


def _find_system_under_load(spec: Document, shown_path: str) -> Document:
    """Returns the spec of the system under load; without a load, that of the scenario's only lab system.

    Adds the spec if it is missing. Raises InputError unless exactly one system matches.
    """
    systems = get_list_entries(spec, "systems")
    if reference := (spec.get("load") or {}).get("system"):
        systems = [
            system
            for system in systems
            if system.get("kind") == reference.get("kind")
            and (system.get("metadata") or {}).get("name") == reference.get("name")
        ]
    else:
        systems = [system for system in systems if str(system.get("apiVersion", GROUP)).startswith(GROUP)]
    if len(systems) > 1:
        raise InputError(
            f"--set {shown_path!r}: the scenario has several systems; say which, as in "
            f"systems.0.spec.{shown_path}=VALUE"
        )
    if not systems:
        raise InputError(
            f"--set {shown_path!r} is for the system under load, and the scenario creates none: {EXAMPLE}"
        )
    system_spec: Document = _ensure_field(systems[0], "spec")
    return system_spec


def _set_variable(spec: Document, name: str, value: str | None, shown_path: str) -> None:
    """Sets an environment variable in every container that already has it.

    Raises InputError if no container has it, because adding a variable would hide a misspelt name.
    """
    variables = [variable for variable in _iter_variables(spec) if "value" in variable]
    matching = [variable for variable in variables if variable.get("name") == name]
    if not matching:
        known = ", ".join(sorted({str(variable.get("name")) for variable in variables})) or "none"
        raise InputError(
            f"--set {shown_path!r}: no container in systems has this variable; they have {known}"
        )
    for variable in matching:
        variable["value"] = value or ""


def _iter_variables(spec: Document) -> Iterator[Document]:
    """Yields the `env` entries of all containers of the scenario's workloads."""
    for system in get_list_entries(spec, "systems"):
        pod: Any = system
        for field in ("spec", "template", "spec"):
            pod = pod.get(field) if isinstance(pod, dict) else None
        if isinstance(pod, dict):
            for container in (*get_list_entries(pod, "initContainers"), *get_list_entries(pod, "containers")):
                yield from get_list_entries(container, "env")


def _set_at_path(node: Any, names: Sequence[str], value: Any, text: str, shown_path: str) -> None:
    """Sets the field at the path `names` to `value`, which is `text` parsed as YAML.

    A field that holds a string gets `text` if YAML read a boolean or a number, as in `off` or `1.25`.
    """
    *parents, last = names
    for name in parents:
        node = (
            node[_parse_index(node, name, shown_path)]
            if isinstance(node, list)
            else _ensure_field(node, name)
        )
        if not isinstance(node, dict | list):
            raise InputError(f"--set {shown_path!r}: {name} is a value and has no fields: {EXAMPLE}")
    key: Any = _parse_index(node, last, shown_path) if isinstance(node, list) else last
    old_value = node[key] if isinstance(node, list) else node.get(key)
    node[key] = text if isinstance(old_value, str) and isinstance(value, bool | int | float) else value


def _parse_index(entries: list[Any], name: str, shown_path: str) -> int:
    """Returns `name` as an index into `entries`. Raises InputError, naming `shown_path`, if invalid."""
    if not re.fullmatch(r"\d{1,9}", name) or int(name) >= len(entries):
        raise InputError(
            f"--set {shown_path!r}: {name!r} is not an index into a list of {len(entries)}: "
            "indexes start at 0"
        )
    return int(name)
