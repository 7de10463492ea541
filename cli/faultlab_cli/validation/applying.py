"""Checks the manifests of `faultlab apply` before the first of them is applied."""

from collections.abc import Callable, Sequence

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document, Manifest, list_files, read_file
from faultlab_cli.validation.client_mix import find_mix_warnings
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.locations import find_line, locate
from faultlab_cli.validation.mistakes import MAX_MISTAKES, Cause, Diagnostic, Mistake, raise_for_mistakes

_CONSEQUENCE = "nothing was applied"
_IDENTITY = (("apiVersion",), ("kind",), ("metadata",), ("metadata", "name"))


def read_and_check(
    paths: Sequence[str], destination: Destination, warn: Callable[[str], object]
) -> list[Document]:
    """Returns the manifests in these files, folders or standard input (`-`), in the order to apply them.

    Standard kinds that the embedded world does not serve are left out with a warning. Raises a CliError that
    lists the mistakes of all manifests.
    """
    manifests: list[Manifest] = []
    documents: list[Document] = []
    unreadable = []
    for path in paths:
        path_manifests: list[Manifest] = []
        errors = []
        for file in list_files(path):
            try:
                path_manifests += read_file(file)
            except CliError as error:
                errors.append(str(error))
        if not path_manifests and not errors:
            errors.append(f"{path}: no manifest found")
        unreadable += [Diagnostic("", None, error) for error in errors]
        manifests += path_manifests
        objects = [manifest.document for manifest in path_manifests if isinstance(manifest.document, dict)]
        # The other objects need their namespaces, which kompose writes in between them.
        documents += sorted(objects, key=lambda document: document.get("kind") != "Namespace")
    diagnostics = [*unreadable, *_diagnose(manifests, destination)]
    if len(diagnostics) == len(unreadable) == 1:
        raise CliError(unreadable[0].message)
    raise_for_mistakes(diagnostics, _CONSEQUENCE)
    for warning in diagnostics[:MAX_MISTAKES]:
        warn(str(warning))
    return [document for document in documents if not destination.skips(document)]


def _diagnose(manifests: Sequence[Manifest], destination: Destination) -> list[Diagnostic]:
    """Returns the mistakes and warnings of the manifests.

    Stops once there are more than MAX_MISTAKES. Missing fields and broken rules are ignored in a manifest
    that changes an existing object.
    """
    planned = [_get_kind_and_name(manifest.document) for manifest in manifests]
    adds_kinds = any(kind in ("CustomResourceDefinition", "APIService") for kind, _ in planned)
    diagnostics: list[Diagnostic] = []
    for index, manifest in enumerate(manifests):
        document = manifest.document
        if not isinstance(document, dict):
            message = f"expected a manifest, found {type(document).__name__}"
            diagnostics.append(Diagnostic(manifest.source, find_line(manifest, ()), message))
            continue
        if destination.skips(document):
            kind, name = planned[index]
            message = f"skipped {kind} {name}, because the embedded world does not serve this kind"
            diagnostics.append(Diagnostic(manifest.source, find_line(manifest, ()), message, is_warning=True))
            continue
        mistakes = destination.find_mistakes(document, planned)
        is_identified = not any(mistake.path in _IDENTITY for mistake in mistakes)
        if is_identified and not adds_kinds and (problem := destination.explain_unknown_kind(document)):
            mistakes.append(Mistake(("kind",), problem))
        elif (
            is_identified
            and mistakes
            and (planned[index] in planned[:index] or destination.has_object(document))
        ):
            # Server-side apply merges the manifest into the object, so the manifest may be incomplete.
            incomplete = (Cause.MISSING_FIELD, Cause.BROKEN_RULE)
            mistakes = [mistake for mistake in mistakes if mistake.cause not in incomplete]
        diagnostics += locate(manifest, mistakes) + find_mix_warnings(manifest, document)
        if sum(not diagnostic.is_warning for diagnostic in diagnostics) > MAX_MISTAKES:
            break
    return diagnostics


def _get_kind_and_name(document: object) -> tuple[str, str]:
    """Returns the kind and name of a possibly malformed manifest, or empty strings if it is no object."""
    if not isinstance(document, dict):
        return "", ""
    metadata = document.get("metadata")
    return str(document.get("kind")), str(metadata.get("name") if isinstance(metadata, dict) else "")
