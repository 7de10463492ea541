"""Reads Chaos Mesh's Workflow, and the experiments nested in a Workflow or a Schedule."""

from typing import Final

import msgspec

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.claims import parse_seconds
from faultlab_cli.witness.manifests import ACTIONS, Experiment, parse

_MAX_NAMED: Final = 20


class _Branch(msgspec.Struct, frozen=True):
    target: str


class Template(msgspec.Struct, frozen=True, rename="camel"):
    """One step. A Workflow can use it several times."""

    name: str
    template_type: str
    deadline: str = ""
    children: tuple[str, ...] = ()
    conditional_branches: tuple[_Branch, ...] = ()
    abort_with_status_check: bool = False

    def parse_deadline_ms(self) -> int | None:
        """Returns the step's deadline in milliseconds, or None without one. Raises CliError if invalid."""
        try:
            return round(parse_seconds(self.deadline) * 1000) if self.deadline else None
        except CliError as error:
            raise CliError(f"step {self.name}: deadline: {error}") from error


class _Spec(msgspec.Struct, frozen=True):
    entry: str
    templates: tuple[Template, ...]


class Workflow:
    """The steps of a Workflow manifest that `manifests.normalize` has returned. Methods raise CliError."""

    def __init__(self, document: Document) -> None:
        try:
            spec = msgspec.convert(document.get("spec"), _Spec)
        except msgspec.ValidationError as error:
            raise CliError(f"invalid Workflow spec: {error}") from error
        self._document = document
        self.entry = spec.entry
        self._templates: dict[str, tuple[Template, Document]] = {}
        for template, source in zip(spec.templates, document["spec"]["templates"], strict=True):
            if template.name in self._templates:
                raise CliError(f"two templates have the name {template.name}")
            self._templates[template.name] = template, source

    def step(self, name: str) -> Template:
        """Returns the template with the given name, or raises CliError with the known names."""
        if name not in self._templates:
            known = ", ".join(list(self._templates)[:_MAX_NAMED]) or "none"
            raise CliError(f"there is no template {name}; the Workflow has {known}")
        return self._templates[name][0]

    def is_continuous(self, step: Template) -> bool:
        """Returns whether the step is a StatusCheck that continues until its deadline."""
        check = self._templates[step.name][1].get("statusCheck")
        return isinstance(check, dict) and check.get("mode") == "Continuous"

    def build_manifest(self, step: Template) -> Document:
        """Returns the experiment or Schedule that Chaos Mesh creates for a step."""
        namespace = self._document.get("metadata", {}).get("namespace")
        metadata = {"generateName": step.name} | ({"namespace": namespace} if namespace else {})
        spec = get_nested_spec(step.template_type, self._templates[step.name][1])
        return {"kind": step.template_type, "metadata": metadata, "spec": spec}

    def parse_experiment(self, name: str) -> Experiment:
        """Returns the experiment of the step with this name; for a Schedule, that of each round."""
        step = self.step(name)
        if step.template_type not in (*ACTIONS, "Schedule"):
            raise CliError(f"step {name} is a {step.template_type}, which cannot be measured")
        manifest = self.build_manifest(step)
        if step.template_type == "Schedule":
            kind = str(manifest["spec"].get("type"))
            if kind not in ACTIONS:
                raise CliError(f"step {name} schedules a {kind}, which cannot be measured")
            manifest |= {"kind": kind, "spec": get_nested_spec(kind, manifest["spec"])}
        return parse(manifest)


def get_spec_field_name(kind: str) -> str:
    """Returns the name of the field with the spec of this kind, such as ioChaos for IOChaos."""
    return kind.lower().replace("chaos", "Chaos")


def get_nested_spec(kind: str, parent: Document) -> Document:
    """Returns the spec that `parent` embeds for an experiment's kind. Raises CliError if it is missing."""
    spec = parent.get(get_spec_field_name(kind))
    if not isinstance(spec, dict):
        raise CliError(f"the type {kind} needs the field {get_spec_field_name(kind)}")
    return spec
