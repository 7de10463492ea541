"""Finds the mistakes of one manifest, including those of the systems and faults inside a Scenario."""

import copy
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from typing import Any, Final

from faultlab.contract.run import OUTSIDE_FAULT
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.reference.fields import SCENARIO, Schema
from faultlab_cli.reference.suggestions import MAX_LISTED, find_closest, suggest_choice
from faultlab_cli.validation.mistakes import Cause, FieldPath, Mistake, starts_with
from faultlab_cli.validation.rules import find_broken_rules
from faultlab_cli.validation.schemas import API_VERSION, GROUP, Schemas
from faultlab_cli.validation.structure import Node, StructureCheck, advise_on_indentation, quote
from faultlab_embedded.schema.builtin import get_object_meta_schema
from faultlab_embedded.schema.structural import set_defaults
from faultlab_embedded.store import names
from faultlab_operator.scenario.hit_by import choose_placeholder, find_reference_errors, replace_references

ExistingSystems = Callable[[str], Collection[str] | None]
"""Returns the names of a kind's systems outside the scenario, or None if they cannot be known yet."""

_TEXT: Final[Schema] = {"type": "string"}
_ANYTHING: Final[Schema] = {}


def find_mistakes(document: Document, schemas: Schemas, existing: ExistingSystems) -> list[Mistake]:
    """Returns the manifest's mistakes. Of a kind without a known schema, only the identity is checked."""
    return _ManifestCheck(schemas, existing).run(copy.deepcopy(document))


def list_systems(scenario: Document) -> list[tuple[str, str]]:
    """Returns the kind and name of each system that a Scenario creates, however malformed it is."""
    return [
        (str(system.get("kind")), str(_get(system, "metadata", "name")))
        for _, system in _list_entries(scenario, "systems")
    ]


class _ManifestCheck:
    def __init__(self, schemas: Schemas, existing: ExistingSystems) -> None:
        self._schemas = schemas
        self._existing = existing
        self._structure = StructureCheck()
        self._unknown_values: list[FieldPath] = []
        """Fields that the operator fills in with a value that is not known here."""

    def run(self, document: Document) -> list[Mistake]:
        """Validates the manifest, and returns its structural mistakes and then the rules that it breaks."""
        kind = self._check_identity(document)
        if kind == SCENARIO:
            self._check_scenario(document)
        elif kind is not None:
            self._visit_lab_kind(kind, document, ())
        elif schema := self._find_builtin_schema(document):
            self._structure.visit(Node(document, schema, (), document["kind"]))
        mistakes = self._structure.mistakes
        intended_paths = [mistake.intended_path for mistake in mistakes if mistake.intended_path]
        unreliable = [*(mistake.path for mistake in mistakes), *intended_paths, *self._unknown_values]
        # A misspelt field is one mistake, although the field that was meant is missing as well.
        explained = [*intended_paths, *self._unknown_values]
        reported = []
        for mistake in mistakes:
            is_missing = mistake.cause is Cause.MISSING_FIELD
            if is_missing and any(starts_with(path, mistake.path) for path in explained):
                continue
            reported.append(mistake)
        return [*reported, *find_broken_rules(self._structure.valid_nodes, unreliable)]

    def _report(self, path: FieldPath, message: str, cause: Cause = Cause.WRONG_VALUE) -> None:
        """Adds a mistake at the given path to the manifest's mistakes."""
        self._structure.add(Mistake(path, message, cause))

    def _check_identity(self, document: Document) -> str | None:
        """Reports mistakes in apiVersion, kind and metadata.

        Returns the lab's kind that the document has or resembles, or None for any other kind.
        """
        kind = document.get("kind")
        api_version = document.get("apiVersion")
        group, has_group, _ = str(api_version or "").partition("/")
        # Another operator's group may have kinds with the same names as ours.
        is_ours = group == GROUP or (not has_group and str(kind) in self._schemas.kinds)
        identity = {"apiVersion": _TEXT, "kind": _TEXT, "metadata": {"type": "object"}}
        for field, schema in identity.items():
            if document.get(field) is None:
                advice = f"; write {API_VERSION}" if field == "apiVersion" and is_ours else ""
                self._report((field,), f"required field is missing{advice}", Cause.MISSING_FIELD)
            else:
                self._structure.visit(Node(document[field], schema, (field,), field))
        if isinstance(metadata := document.get("metadata"), dict):
            self._check_metadata(metadata, is_ours=is_ours)
        if not is_ours or not isinstance(kind, str):
            return None
        if api_version != API_VERSION:
            self._report(("apiVersion",), f"unknown API version; did you mean {API_VERSION}?")
        if kind in self._schemas.kinds:
            return kind
        advice = suggest_choice(kind, self._schemas.kinds, "faultlab explain")
        intended_kind = find_closest(kind, self._schemas.kinds)
        quoted = quote(kind, is_recognized=bool(intended_kind))
        self._report(("kind",), f"{quoted} is not a kind of {GROUP}; {advice}")
        return intended_kind

    def _check_metadata(self, metadata: Document, *, is_ours: bool) -> None:
        """Reports a missing name, a name or namespace that is not text, and an invalid name for one of the
        lab's kinds.
        """
        name = metadata.get("name")
        if name in (None, ""):
            self._report(("metadata", "name"), "required field is missing", Cause.MISSING_FIELD)
        for field in ("name", "namespace"):
            if metadata.get(field) is not None:
                self._structure.visit(Node(metadata[field], _TEXT, ("metadata", field), field))
        if is_ours and isinstance(name, str) and names.check_dns_subdomain("name", name):
            valid = "-".join(name.lower().replace("_", " ").split())
            advice = "" if names.check_dns_subdomain("name", valid) else f"; did you mean {valid}?"
            self._report(
                ("metadata", "name"), f"not a valid name: use lower-case letters, digits, - and .{advice}"
            )

    def _find_builtin_schema(self, document: Document) -> Schema | None:
        """Returns the schema of the document's kind if it is a known Kubernetes kind, or else None."""
        api_version = document.get("apiVersion")
        kind = document.get("kind")
        if isinstance(api_version, str) and isinstance(kind, str):
            return self._schemas.get_builtin_schema(api_version, kind)
        return None

    def _visit_lab_kind(self, kind: str, document: Document, path: FieldPath) -> None:
        """Fills in the defaults of a manifest's spec, and checks the manifest against its CRD's schema."""
        schema = self._schemas.get_schema(kind)
        own_fields = {"apiVersion": _ANYTHING, "kind": _ANYTHING, "metadata": get_object_meta_schema()}
        required = [field for field in schema.get("required", ()) if field not in own_fields]
        # An API server ignores the status of a manifest.
        properties = {**schema["properties"], **own_fields, "status": _ANYTHING}
        schema = {**schema, "properties": properties, "required": required}
        set_defaults(document, {"properties": {"spec": properties["spec"]}})  # The rules rely on defaults.
        self._structure.visit(Node(document, schema, path, kind))

    def _check_scenario(self, scenario: Document) -> None:
        """Checks a Scenario's schema, its references to systems, and its systems, faults and changes."""
        self._visit_lab_kind(SCENARIO, scenario, ())
        for index, system in _list_entries(scenario, "systems"):
            self._check_system(system, ("spec", "systems", index))
        loaded = _get(scenario, "spec", "load", "system")
        is_loaded_valid = self._check_reference(scenario, loaded, ("spec", "load", "system"))
        for index, entry in _list_entries(scenario, "timeline"):
            path = ("spec", "timeline", index, "fault")
            selected = _get(entry, "fault", "spec", "selector", "system")
            self._check_reference(scenario, selected, (*path, "spec", "selector", "system"))
            self._check_fault(entry.get("fault"), path, loaded if is_loaded_valid else None)
            for side_path, message in find_reference_errors(scenario["spec"]["timeline"], index):
                self._report((*path, "spec", *side_path), message)
        for index, change in _list_entries(scenario, "changes"):
            kind = str(_get(change.get("system") or loaded, "kind"))
            if kind in self._schemas.kinds and isinstance(change.get("spec"), dict):
                schema = self._schemas.get_schema(kind)["properties"]["spec"]
                path = ("spec", "changes", index, "spec")
                if not self._report_missed_workload(scenario, change["spec"], schema, path):
                    self._structure.visit(Node(change["spec"], schema, path, f"{kind}.spec", is_patch=True))

    def _report_missed_workload(
        self, scenario: Document, patch: Document, schema: Schema, path: FieldPath
    ) -> bool:
        """Reports a change that names a lab's system but is meant for a workload or for the load.

        Returns whether it did.
        """
        for field in sorted(
            {"users", "arrival", "mix", "keys"} & (patch.keys() - schema["properties"].keys())
        ):
            advice = "to change the load, write system: {kind: LoadTest} in the change"
            self._report((*path, field), f"the changed system has no such field; {advice}")
            return True
        fields = [
            field for field in ("replicas", "template") if field in patch.keys() - schema["properties"].keys()
        ]
        workloads = [
            system for system in list_systems(scenario) if system[0] in ("Deployment", "StatefulSet")
        ]
        if not fields or not workloads:
            return False
        kind, name = workloads[0]
        advice = f"name the workload in the change, as in system: {{kind: {kind}, name: {name}}}"
        self._report((*path, fields[0]), f"the changed system has no such field; {advice}")
        return True

    def _check_system(self, system: Document, path: FieldPath) -> None:
        """Checks the spec of an entry of `systems`, if its kind is built into Kubernetes or the lab's own."""
        spec = system.get("spec")
        if not isinstance(spec, dict):
            return
        if schema := self._find_builtin_schema(system):
            if "spec" in schema["properties"]:
                topic = f"{system['kind']}.spec"
                self._structure.visit(Node(spec, schema["properties"]["spec"], (*path, "spec"), topic))
        elif system.get("apiVersion") == API_VERSION:
            self._check_nested(system, spec, path, _get(system, "metadata", "name"))

    def _check_fault(self, fault: Any, path: FieldPath, default_target: Document | None) -> None:
        """Checks a timeline's fault as the operator would create it, with `default_target` as its system if
        it has no selector.
        """
        if not isinstance(spec := _get(fault, "spec"), dict) or fault.get("kind") == OUTSIDE_FAULT:
            return
        # The operator completes a fault in the same way before it creates it.
        spec = {name: value for name, value in spec.items() if name != "repeat"}
        spec = replace_references(spec, choose_placeholder)
        if "selector" not in spec:
            if default_target is None:
                self._unknown_values.append((*path, "spec", "selector"))
            else:
                spec["selector"] = {"system": default_target}
        if "seed" not in spec:
            self._unknown_values.append((*path, "spec", "seed"))
        self._check_nested(fault, spec, path, name=None)

    def _check_nested(self, manifest: Document, spec: Document, path: FieldPath, name: Any) -> None:
        """Checks a system or fault against its own kind's schema, which a Scenario's schema leaves open.

        Does nothing for an unknown kind. Mistakes about spec fields that were written beside `spec` get
        advice on indentation.
        """
        kind = find_closest(str(manifest.get("kind")), self._schemas.kinds)
        if kind is None:
            return
        if not isinstance(name, str):
            self._unknown_values.append((*path, "metadata", "name"))
        self._visit_lab_kind(kind, {"metadata": {"name": str(name)}, "spec": copy.deepcopy(spec)}, path)
        # Only now is it known which fields the spec has, and so which of them were written beside it.
        fields = self._schemas.get_schema(kind)["properties"]["spec"]["properties"]
        for index, mistake in enumerate(self._structure.mistakes):
            is_beside = mistake.cause is Cause.UNKNOWN_FIELD and mistake.path[:-1] == path
            if is_beside and mistake.intended_path is None and (field := mistake.path[-1]) in fields:
                intended_path = (*path, "spec", field)
                message = f"unknown field; {advise_on_indentation(intended_path)}"
                self._structure.mistakes[index] = replace(
                    mistake, message=message, intended_path=intended_path
                )

    def _check_reference(self, scenario: Document, reference: Any, path: FieldPath) -> bool:
        """Reports a reference to a system that does not exist, with a suggestion.

        Returns False for such a reference or a malformed one, and True if the system exists or that cannot be
        known.
        """
        mistake_paths = [mistake.path for mistake in self._structure.mistakes]
        if not isinstance(reference, dict) or any(
            starts_with(mistake_path, path) for mistake_path in mistake_paths
        ):
            return False
        kind = str(reference.get("kind"))
        name = str(reference.get("name"))
        own_systems = list_systems(scenario)
        if (kind, name) in own_systems:
            return True
        if _hides_a_system(self._structure.mistakes):
            self._unknown_values.append((*path, "name"))
            return True
        others = self._existing(kind)
        if others is None or name in others:
            return True
        systems = [system for system in own_systems if system[0] in self._schemas.kinds]
        systems += [(kind, other) for other in others]
        field, advice = _advise_on_reference(kind, name, systems)
        quoted = quote(name, is_recognized=True)  # The schema has accepted it as a name.
        self._report((*path, field), f"there is no {kind} {quoted}; {advice}")
        self._unknown_values += [(*path, "kind"), (*path, "name")]
        return False


def _hides_a_system(mistakes: list[Mistake]) -> bool:
    """Returns whether a mistake makes the kind or name of one of the scenario's systems unknown."""
    for mistake in mistakes:
        for path in (mistake.path, mistake.intended_path or ()):
            if path[:2] == ("spec", "systems") and path[3:] in (
                (),
                ("kind",),
                ("metadata",),
                ("metadata", "name"),
            ):
                return True
    return False


def _advise_on_reference(kind: str, name: str, systems: list[tuple[str, str]]) -> tuple[str, str]:
    """Returns the field of the reference that is probably wrong, and what to write."""
    for other_kind, other_name in systems:
        if other_name == name:
            return "kind", f"did you mean {other_kind}?"
    of_kind = [other_name for other_kind, other_name in systems if other_kind == kind]
    if suggestion := find_closest(name, of_kind) or (len(of_kind) == 1 and of_kind[0]):
        return "name", f"did you mean {suggestion}?"
    if not systems:
        return "name", "add its manifest to spec.systems, or create it first"
    listed = ", ".join(" ".join(system) for system in systems[:MAX_LISTED])
    return "name", f"add its manifest to spec.systems, or name one of {listed}"


def _get(value: Any, *fields: str) -> Any:
    """Follows nested keys, and returns None if a key is missing or a value on the way is no mapping."""
    for field in fields:
        value = value.get(field) if isinstance(value, dict) else None
    return value


def _list_entries(scenario: Document, field: str) -> Iterator[tuple[int, Document]]:
    """Yields the mappings in one of the spec's lists, with their indexes."""
    entries = _get(scenario, "spec", field)
    for index, entry in enumerate(entries if isinstance(entries, list) else ()):
        if isinstance(entry, dict):
            yield index, entry
