"""Shell completions for arguments. They are fast, and most need no running world."""

# Imports inside functions are deferred to keep start-up fast.

import re
from collections.abc import Iterator
from typing import Any, Final

import typer

from faultlab_cli.bundled.library import FAULTS, SCENARIOS, ManifestLibrary
from faultlab_kube.crds import find_crd_folder

BUILT_IN_KINDS: Final = (
    "all",
    "configmaps",
    "deployments",
    "events",
    "faultlab",
    "namespaces",
    "nodes",
    "persistentvolumeclaims",
    "pods",
    "secrets",
    "services",
    "statefulsets",
)
"""The categories, and those of Kubernetes' own kinds that matter in a lab."""
_CRD_NAMES: Final = re.compile(r"^    plural: (\S+)$|^    - (\S+)$", re.MULTILINE)


def complete_scenarios(incomplete: str) -> list[str]:
    """Completes scenario names; for a path the shell offers files."""
    return _complete_from_library(SCENARIOS, incomplete)


def complete_faults(incomplete: str) -> list[str]:
    """Returns the names of the bundled faults that begin with the typed text."""
    return _complete_from_library(FAULTS, incomplete)


def complete_kinds(incomplete: str) -> list[str]:
    """Returns the built-in kinds and the lab's kinds that begin with the typed text.

    In a list such as `raft,pods`, only the last kind is completed.
    """
    before, comma, last = incomplete.rpartition(",")
    return [
        f"{before}{comma}{name}"
        for name in sorted({*BUILT_IN_KINDS, *_read_own_kinds()})
        if name.startswith(last)
    ]


def complete_objects(ctx: typer.Context, incomplete: str) -> list[str]:
    """Completes the names of the objects of the preceding kind, if the embedded world is running."""
    return _complete_object_names(str(ctx.params.get("kind") or ""), ctx, incomplete)


def complete_pods(ctx: typer.Context, incomplete: str) -> list[str]:
    """Returns the names of the pods in the command's namespace that begin with the typed text."""
    return _complete_object_names("pods", ctx, incomplete)


def _complete_from_library(shelf: ManifestLibrary, incomplete: str) -> list[str]:
    """Returns the names of the library's manifests that begin with the typed text."""
    return [name for name in shelf.list_names() if name.startswith(incomplete)]


def _read_own_kinds() -> Iterator[str]:
    """Yields the plurals and short names of the lab's kinds.

    Only the head of each CRD is searched, because parsing them whole takes seconds.
    """
    for file in find_crd_folder().glob("*.yaml"):
        head, _, _ = file.read_text(encoding="utf-8").partition("  versions:")
        for plural, short_name in _CRD_NAMES.findall(head):
            yield plural or short_name


def _complete_object_names(kind: str, ctx: typer.Context, incomplete: str) -> list[str]:
    """Returns the names of a kind's objects that begin with the typed text.

    Returns none if an option selects a world or cluster, or if the lookup fails.
    """
    params: dict[str, Any] = ctx.params
    if not kind or any(params.get(option) for option in ("world", "context", "kubeconfig")):
        return []  # A cluster may take its time to answer.
    from faultlab_cli.errors import CliError
    from faultlab_cli.world.contexts import connect_existing

    try:
        kube = connect_existing(None, None, None)
        path = kube.find_resource(kind).build_path(params.get("namespace") or kube.namespace)
        names = [manifest["metadata"]["name"] for manifest in kube.list_objects(path)]
    except CliError:
        return []
    return [name for name in names if name.startswith(incomplete)]
