"""Overrides fields of a scenario, for `--set FIELD=VALUE` and for the settings of lessons."""

import copy
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from faultlab_kube.errors import InputError
from faultlab_kube.parsing import MAX_DEPTH, parse_value

Document = dict[str, Any]

OF_A_SCENARIO: Final = frozenset(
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
"""Prefixes of paths relative to the scenario's spec; every other is of the system under load."""
PREVENT_NOTHING: Final = frozenset(
    {"title", "description", "expect", "abortWhen", "cleanup", "timeout", "checkTimeout", "seed"}
    | {"auditTimeout", "alternatives", "unpreventable", "invocation", "diagnostics"}
    | {"minimumOperationsPerFault"}
)
"""Fields that change neither systems, load nor faults."""
ENV: Final = "env"
"""The prefix of a variable of the scenario's own containers."""
MAX_PREVENTED_BY: Final = 256
_QUOTED_OR_NULL: Final = r""""(\\.|[^"\\])*"|'(''|[^'])*'|null|"""
GROUP: Final = "faultlab.dev"
EXAMPLE: Final = "write for example --set preVote=false, --set load.users=50 or --set timeline.0.at=2s"


def vary(
    scenario: Document, settings: Sequence[str], check: Callable[[Document, str], None] = lambda *_: None
) -> Document:
    """The scenario with each `FIELD=VALUE` in its place, values as YAML has them. The one given is not
    changed.

    A path goes by names and, in lists, by positions from 0. Whether there is such a field is the API server's
    to say. Raises InputError where the path leads nowhere. `check` gets the scenario after each setting, and
    the words that name that setting.
    """
    varied = copy.deepcopy(scenario)
    causes = []
    for setting in settings:
        path, equals, text = setting.partition("=")
        if not equals or not all(path.split(".")):
            raise InputError(f"--set {setting!r} is not FIELD=VALUE: {EXAMPLE}")
        names = path.split(".")
        if len(names) > MAX_DEPTH:
            raise InputError(f"--set: the path is nested more than {MAX_DEPTH} levels deep")
        value = _value(path, text)
        spec = _child(varied, "spec")
        before = effective(spec)
        if names[0] == ENV:
            _set_variable(spec, ".".join(names[1:]), value, setting)
        else:
            target = spec if names[0] in OF_A_SCENARIO else _system_under_load(spec, setting)
            _put(target, names, value, text, setting)
        check(varied, f"--set {path}")
        if names[0] not in PREVENT_NOTHING and effective(spec) != before:
            causes.append(setting)
    if causes:
        # An anomaly that --set itself asks for is expected under the new settings.
        original = entries_of(scenario.get("spec") or {}, "expect")
        for entry in entries_of(varied["spec"], "expect"):
            if "anomaly" in entry and entry in original:
                entry["preventedBy"] = ", ".join(causes)[:MAX_PREVENTED_BY]
    return varied


def _value(path: str, text: str) -> Any:
    """The text as YAML. Prose and variables are literal unless quoted: `Disk: full #2` is a title."""
    is_variable = path.startswith(
        ("load.locustfile.env.", "load.client.env.", "load.locustfile.settings.", f"{ENV}.")
    )
    is_text = is_variable or path in ("title", "description", "unpreventable")
    try:
        f"{path}{text}".encode()
        if is_text and not re.fullmatch(_QUOTED_OR_NULL, text):
            return text
        return parse_value(text, f"--set {path}")
    except UnicodeEncodeError as error:
        raise InputError(f"--set {path}: the argument is not valid UTF-8") from error


def _child(parent: Document, name: str) -> Any:
    """The field's value; a missing or null field becomes an empty mapping."""
    if parent.get(name) is None:
        parent[name] = {}
    return parent[name]


def entries_of(spec: Document, field: str) -> list[Document]:
    """Returns the objects of a list. What else is written there, the API server refuses later."""
    found = spec.get(field)
    return [each for each in found if isinstance(each, dict)] if isinstance(found, list) else []


def effective(spec: Document) -> Document:
    """Returns a copy with defaults filled in if the spec is valid: setting a default changes nothing."""
    from faultlab_operator.kinds import KINDS  # Slow to import, and only --set needs it.
    from faultlab_operator.scenario.manifests import with_defaults

    try:
        whole = with_defaults("Scenario", spec)
        for part in (*whole["systems"], *(entry["fault"] for entry in whole["timeline"])):
            if part["kind"] in KINDS:
                part["spec"] = with_defaults(part["kind"], part["spec"])
    except ValueError:
        whole = spec
    return copy.deepcopy(whole)


def _system_under_load(spec: Document, setting: str) -> Document:
    """Returns the spec of the system under load; without a load, that of the scenario's only system."""
    systems = entries_of(spec, "systems")
    if wanted := (spec.get("load") or {}).get("system"):
        systems = [
            system
            for system in systems
            if system.get("kind") == wanted.get("kind")
            and (system.get("metadata") or {}).get("name") == wanted.get("name")
        ]
    else:
        systems = [each for each in systems if str(each.get("apiVersion", GROUP)).startswith(GROUP)]
    if len(systems) > 1:
        raise InputError(
            f"--set {setting!r}: the scenario has several systems; say which, as in systems.0.spec.{setting}"
        )
    if not systems:
        raise InputError(
            f"--set {setting!r} is for the system under load, and the scenario creates none: {EXAMPLE}"
        )
    found: Document = _child(systems[0], "spec")
    return found


def _set_variable(spec: Document, name: str, value: str | None, setting: str) -> None:
    """Sets it in each container that has it. A new variable would hide a misspelt name."""
    variables = [variable for variable in _variables(spec) if "value" in variable]
    named = [variable for variable in variables if variable.get("name") == name]
    if not named:
        known = ", ".join(sorted({str(variable.get("name")) for variable in variables})) or "none"
        raise InputError(f"--set {setting!r}: no container in systems has this variable; they have {known}")
    for variable in named:
        variable["value"] = value or ""


def _variables(spec: Document) -> Iterator[Document]:
    """The `env` entries of all containers of the scenario's workloads."""
    for system in entries_of(spec, "systems"):
        pod: Any = system
        for field in ("spec", "template", "spec"):
            pod = pod.get(field) if isinstance(pod, dict) else None
        if isinstance(pod, dict):
            for container in (*entries_of(pod, "initContainers"), *entries_of(pod, "containers")):
                yield from entries_of(container, "env")


def _put(place: Any, names: Sequence[str], value: Any, text: str, setting: str) -> None:
    """Sets a value. A string stays a string, even if YAML would read the new value as another type: off,
    1.25."""
    *way, last = names
    for name in way:
        place = place[_index(place, name, setting)] if isinstance(place, list) else _child(place, name)
        if not isinstance(place, dict | list):
            raise InputError(f"--set {setting!r}: {name} is a value and has no fields: {EXAMPLE}")
    where: Any = _index(place, last, setting) if isinstance(place, list) else last
    stood = place[where] if isinstance(place, list) else place.get(where)
    place[where] = text if isinstance(stood, str) and isinstance(value, bool | int | float) else value


def _index(entries: list[Any], name: str, setting: str) -> int:
    if not re.fullmatch(r"\d{1,9}", name) or int(name) >= len(entries):
        raise InputError(
            f"--set {setting!r}: {name!r} is not an index into a list of {len(entries)}: indexes start at 0"
        )
    return int(name)
