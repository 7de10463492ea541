"""Checks the scenarios of `faultlab run` before a world is started."""

import copy
from collections.abc import Sequence
from dataclasses import replace

from faultlab_cli.alternatives.variants import RunRequest, Variant, apply_request
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document, Manifest
from faultlab_cli.reference.fields import SCENARIO
from faultlab_cli.runs.scenario_file import select_scenarios
from faultlab_cli.validation.client_mix import find_mix_warnings
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.locations import find_line, iter_changed_paths, locate
from faultlab_cli.validation.manifest import list_systems
from faultlab_cli.validation.mistakes import (
    MAX_MISTAKES,
    Cause,
    Diagnostic,
    FieldPath,
    Mistake,
    raise_for_mistakes,
)
from faultlab_cli.validation.schemas import API_VERSION
from faultlab_operator import overrides

_CONSEQUENCE = "nothing was started"


def check_scenarios(request: RunRequest, destination: Destination) -> list[tuple[Manifest, Variant]]:
    """Returns each requested scenario as it is written, and as it will run.

    Raises a CliError that lists the mistakes of all of them. Warnings go to `request.notify`.
    """
    manifests = request.read()
    file = SCENARIOS.resolve_file(request.file_or_name)
    try:
        select_scenarios(manifests, file, only=None)
    except CliError:
        # The options cannot be applied to such a file, but its other mistakes can still be found.
        raise_for_mistakes(_diagnose_as_written(manifests, request, destination), _CONSEQUENCE)
        raise
    selected = select_scenarios(manifests, file, request.only)
    checked = []
    diagnostics = []
    planned: list[tuple[str, str]] = []
    for manifest in selected:
        scenario = manifest.document
        own_request = replace(request, only=scenario["metadata"]["name"]) if len(selected) > 1 else request
        variant = apply_request(scenario, own_request)
        checked.append((manifest, variant))
        if not _is_unchanged_from_library(request):
            mistakes = _find_mistakes(variant.document, destination, planned)
            options = _map_fields_to_set_options(request.settings, scenario) if mistakes else {}
            diagnostics += locate(manifest, mistakes, options)
            diagnostics += find_mix_warnings(manifest, variant.document)
        planned += list_systems(scenario)
    raise_for_mistakes(diagnostics, _CONSEQUENCE)
    for warning in diagnostics[:MAX_MISTAKES]:
        request.notify(str(warning))
    return checked


def check_alternatives(manifest: Manifest, alternatives: Sequence[Variant], destination: Destination) -> None:
    """Raises a CliError that lists the mistakes of a valid scenario's alternatives, if they have any.

    Each mistake is located at its alternative's entry.
    """
    diagnostics = []
    for index, variant in enumerate(alternatives):
        line = find_line(manifest, ("spec", "alternatives", index))
        for mistake in _find_mistakes(variant.document, destination):
            message = f"with the alternative {variant.title!r}, {mistake}"
            diagnostics.append(Diagnostic(manifest.source, line, message))
    raise_for_mistakes(diagnostics, _CONSEQUENCE)


def _find_mistakes(
    scenario: Document, destination: Destination, planned: Sequence[tuple[str, str]] = ()
) -> list[Mistake]:
    """Returns a scenario's mistakes. Unlike for `faultlab apply`, any other API version is a mistake."""
    mistakes = destination.find_mistakes({**scenario, "apiVersion": API_VERSION}, planned)
    if scenario.get("apiVersion") != API_VERSION:
        mistakes.append(Mistake(("apiVersion",), f"must be {API_VERSION}"))
    return mistakes


def _diagnose_as_written(
    manifests: Sequence[Manifest], request: RunRequest, destination: Destination
) -> list[Diagnostic]:
    """Returns the mistakes of a file's manifests without applying the request's options."""
    diagnostics = []
    for manifest in manifests:
        document = manifest.document
        if not isinstance(document, dict):
            continue
        if document.get("kind") == SCENARIO:
            mistakes = _find_mistakes(document, destination)
            if (
                request.locustfiles or request.clients
            ):  # The rules would miss the code that these options add.
                mistakes = [mistake for mistake in mistakes if mistake.cause is not Cause.BROKEN_RULE]
            diagnostics += locate(manifest, mistakes)
        elif "kind" not in document or str(document.get("apiVersion")).startswith("faultlab"):
            diagnostics += locate(manifest, destination.find_mistakes(document))
    return diagnostics


def _is_unchanged_from_library(request: RunRequest) -> bool:
    """Returns whether an unchanged scenario of the library is requested.

    The tests check the library's scenarios, so `make demo` need not spend a second on that.
    """
    is_changed = request.settings or request.locustfiles or request.clients or request.secrets
    file = SCENARIOS.resolve_file(request.file_or_name)
    return not is_changed and file != request.file_or_name and file.parent == SCENARIOS.folder


def _map_fields_to_set_options(settings: Sequence[str], scenario: Document) -> dict[FieldPath, str]:
    """Returns the `--set` option that last changed each field. It is named without its value."""
    options: dict[FieldPath, str] = {}
    before = scenario

    def record(after: Document, option: str) -> None:
        nonlocal before
        options.update(dict.fromkeys(iter_changed_paths(before, after), option))
        before = copy.deepcopy(after)

    overrides.apply_overrides(scenario, settings, record)
    return options
