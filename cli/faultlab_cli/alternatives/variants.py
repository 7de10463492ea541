"""Turns a scenario, its `--set` values and its `alternatives` into the manifests that are run."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

from rich.console import Console

from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.alternatives.expectations import rewrite_expectations
from faultlab_cli.bundled.library import SCENARIOS, SUFFIXES
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import SCENARIO_FIELDS, Document, Manifest, check_fields, read_file
from faultlab_cli.runs.scenario_file import load_series
from faultlab_cli.runs.secret_settings import mask_settings
from faultlab_kube.errors import InputError
from faultlab_operator.overrides import apply_overrides, get_list_entries
from faultlab_operator.scenario.alternatives.commands import MAX_ARGUMENT_LENGTH, MAX_ARGUMENTS, names_files

AS_WRITTEN: Final = "As written"


@dataclass(frozen=True)
class RunRequest:
    """What `faultlab run` was asked to run."""

    file_or_name: Path
    """A scenario file, or the name of a scenario in the library."""
    only: str | None = None
    settings: tuple[str, ...] = ()
    locustfiles: tuple[Path, ...] = ()
    options: tuple[str, ...] = ()
    """The arguments that chose the world and the namespace."""
    include: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    notify: Callable[[str], object] = lambda _: None
    """Receives warnings, and the lines that list the files sent with the Locust file or the client."""
    clients: tuple[Path, ...] = ()

    def read(self) -> list[Manifest]:
        """Returns all documents of the file without validating them. Raises CliError."""
        return read_file(SCENARIOS.resolve_file(self.file_or_name))

    def load(self) -> list[Document]:
        """Returns the selected scenarios of the file, without the settings applied. Raises CliError."""
        return load_series(SCENARIOS.resolve_file(self.file_or_name), self.only)

    @property
    def source(self) -> list[str]:
        """The arguments that name the scenario."""
        path = str(self.file_or_name)
        arguments = [f"./{path}" if path.startswith("-") else path]
        if self.only is not None:
            arguments += ["--only", self.only]
        return [*arguments, *self.file_options, *(f"--secret={reference}" for reference in self.secrets)]

    @property
    def file_options(self) -> list[str]:
        """The arguments that give the load its files."""
        arguments = []
        for locustfile in self.locustfiles:
            arguments += ["--locustfile", str(locustfile)]
        for client in self.clients:
            arguments += ["--client", str(client)]
        arguments += [f"--include={path}" for path in self.include]
        arguments += [f"--exclude={pattern}" for pattern in self.exclude]
        return arguments


def build_request(
    file_or_name: Path,
    options: tuple[str, ...],
    console: Console,
    *,
    only: str | None,
    settings: Sequence[str] | None,
    locustfiles: Sequence[Path] | None,
    clients: Sequence[Path] | None,
    include: Sequence[str] | None,
    exclude: Sequence[str] | None,
    secrets: Sequence[str] | None,
) -> RunRequest:
    """Returns the request that a command's options make. Its notices are printed on the console."""
    return RunRequest(
        file_or_name,
        only,
        tuple(settings or ()),
        tuple(locustfiles or ()),
        options,
        clients=tuple(clients or ()),
        include=tuple(include or ()),
        exclude=tuple(exclude or ()),
        secrets=tuple(secrets or ()),
        # Prints each line only once, however many scenarios and alternatives get the file.
        notify=cache(partial(console.print, soft_wrap=True, highlight=False)),
    )


@dataclass(frozen=True)
class Variant:
    """A manifest to run. `alternative` is the title of the alternative, or None for the scenario itself."""

    document: Document
    alternative: str | None = None

    @property
    def title(self) -> str:
        """The alternative's title, or `AS_WRITTEN` for the scenario itself."""
        return self.alternative or AS_WRITTEN


def apply_request(scenario: Document, request: RunRequest) -> Variant:
    """Returns the scenario with the request's settings applied. Raises CliError.

    Settings that include all those of an alternative count as that alternative, so a command copied from a
    verdict must deliver what the verdict promised. Any other setting leaves `expect` as it is.
    """
    alternative = _match_alternative(scenario, request.settings)
    document = apply_settings(scenario, request.settings)
    if alternative is None:
        return Variant(_apply_request(document, request))
    further_settings = tuple(setting for setting in request.settings if setting not in alternative["set"])
    alternative_fields = rewrite_expectations(alternative, document, scenario)
    return Variant(
        _apply_request(document, replace(request, settings=further_settings), alternative_fields),
        alternative.get("title"),
    )


def build_alternatives(scenario: Document, request: RunRequest) -> list[Variant]:
    """Returns a variant for each alternative of a valid scenario. Raises CliError.

    Each variant expects the outcome that its alternative promises.
    """
    variants = []
    for alternative in get_list_entries(scenario["spec"], "alternatives"):
        try:
            variants.append(Variant(_build_alternative(scenario, alternative, request), alternative["title"]))
        except CliError as error:
            raise CliError(f"the alternative {alternative['title']!r} cannot run: {error}") from error
    return variants


def _build_alternative(scenario: Document, alternative: Document, request: RunRequest) -> Document:
    """Returns an alternative's manifest: another scenario that it names, or this one with its settings.

    The expectations are rewritten to those of the alternative.
    """
    from faultlab_operator.judge.summary.remedies import merge_settings

    if alternative.get("scenario"):
        other = _find_other_scenario(alternative["scenario"], request)
        document = copy.deepcopy(other.load()[0])
        rewrite_expectations(alternative, document, document)
        return _apply_request(document, other)
    document = apply_settings(scenario, merge_settings(request.settings, alternative["set"]))
    return _apply_request(document, request, rewrite_expectations(alternative, document, scenario))


def _get_setting_field(setting: str) -> str:
    """Returns the FIELD of a setting that is written as FIELD=VALUE."""
    return setting.partition("=")[0]


def _match_alternative(scenario: Document, settings: Sequence[str]) -> Document | None:
    """Returns the alternative whose settings are all among `settings`, or None.

    If several match, returns the one with the most settings.
    """
    in_effect = {_get_setting_field(setting): setting for setting in settings}
    if any(field.partition(".")[0] in ("expect", "alternatives") for field in in_effect):
        return None  # The user has said what to expect.
    matches = [
        alternative
        for alternative in get_list_entries(scenario.get("spec") or {}, "alternatives")
        if alternative.get("set") and set(alternative["set"]) <= set(in_effect.values())
    ]
    return max(matches, key=lambda alternative: len(alternative["set"]), default=None)


def _find_other_scenario(name: str, request: RunRequest) -> RunRequest:
    """Returns a request for the scenario that an alternative names.

    Looks in the same file, beside it, and then in the library. Of `request`, the options carry over, but not
    the settings.
    """
    file = SCENARIOS.resolve_file(request.file_or_name)
    # A pipe is empty by now.
    if file.is_file() and any(scenario["metadata"]["name"] == name for scenario in load_series(file, None)):
        return RunRequest(request.file_or_name, only=name, options=request.options)
    if file == request.file_or_name:
        for suffix in SUFFIXES:
            if (sibling := file.parent / f"{name}{suffix}").is_file():
                return RunRequest(sibling, options=request.options)
    return RunRequest(Path(name), options=request.options)


def _apply_request(
    document: Document, request: RunRequest, alternative_fields: Document | None = None
) -> Document:
    """Adds the user's client, Secrets and Locust file to the scenario, and returns the result.

    Also sets `spec.invocation`, from which the verdict and the report build their commands.
    """
    if request.clients:
        from faultlab_cli.runs.own_locks import with_clients

        if request.locustfiles:
            raise CliError("--locustfile is for a service, and --client for a store: leave one out")
        document = with_clients(
            document, request.clients, include=request.include, exclude=request.exclude, notify=request.notify
        )
    if request.secrets:
        from faultlab_cli.runs.secrets import with_secrets

        document = with_secrets(document, request.secrets, gets_locustfile=bool(request.locustfiles))
    if request.locustfiles:
        from faultlab_cli.runs.locustfile import with_locustfile

        document = with_locustfile(
            document,
            *request.locustfiles,
            include=request.include,
            exclude=request.exclude,
            notify=request.notify,
        )
    spec = document.get("spec") or {}
    invocation: Document = {
        "options": request.options,
        "files": request.file_options,
        "set": mask_settings(request.settings, document, PLACEHOLDER),
    }
    if alternatives := get_list_entries(spec, "alternatives"):
        names = [alternative["scenario"] for alternative in alternatives if alternative.get("scenario")]
        sources = {name: _find_other_scenario(name, request).source for name in names}
        sources = {name: source for name, source in sources.items() if source != [name]}
        invocation |= {"source": request.source, "sources": sources, **(alternative_fields or {})}
        if sources or request.source != [document["metadata"]["name"]]:
            invocation["directory"] = str(Path.cwd())
    record_invocation(spec, invocation)
    return document


def record_invocation(spec: Document, invocation: Document) -> None:
    """Sets `spec.invocation` to the fields that have a value, and that the API server would accept."""
    if names_files([*invocation["options"], *invocation["files"]]):
        invocation = {**invocation, "directory": str(Path.cwd())}
    recorded = {}
    for field, value in invocation.items():
        if value and _can_record(value):
            recorded[field] = list(value) if isinstance(value, tuple) else value
        elif value:
            spec.pop("alternatives", None)  # No advice is better than a command that lacks an argument.
    spec.pop("invocation", None)
    if recorded:
        spec["invocation"] = recorded


def _can_record(value: Any) -> bool:
    """Returns whether an argument, or a list or mapping of arguments, is within the bounds."""
    if isinstance(value, dict):
        return all(map(_can_record, value.values()))
    if isinstance(value, list | tuple):
        return len(value) <= MAX_ARGUMENTS and all(map(_can_record, value))
    text = str(value)
    # A path that is not UTF-8 has surrogates, which no API server takes.
    return len(text) <= MAX_ARGUMENT_LENGTH and text == text.encode(errors="replace").decode()


def apply_settings(scenario: Document, settings: Sequence[str]) -> Document:
    """Returns the scenario with each `FIELD=VALUE` applied. Raises CliError if one does not fit."""
    try:
        return apply_overrides(
            scenario, settings, lambda varied, source: check_fields(varied, SCENARIO_FIELDS, source)
        )
    except InputError as error:
        raise CliError(str(error)) from error
