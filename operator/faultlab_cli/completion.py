"""Shell completions for arguments: known at once, and mostly without a running world."""

# Imports inside functions are deferred to keep start-up fast.

import re
from collections.abc import Iterator
from typing import Any, Final

import typer

from faultlab_cli.library import FAULTS, SCENARIOS, Shelf
from faultlab_kube.crds import crd_folder

BUILT_IN: Final = (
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
"""Categories, and those of Kubernetes' own kinds that a lab has to do with."""
_NAMES: Final = re.compile(r"^    plural: (\S+)$|^    - (\S+)$", re.MULTILINE)


def scenarios(incomplete: str) -> list[str]:
    """Completes scenario names; for a path the shell offers files."""
    return _of(SCENARIOS, incomplete)


def faults(incomplete: str) -> list[str]:
    return _of(FAULTS, incomplete)


def kinds(incomplete: str) -> list[str]:
    """Also of the last one in `raft,pods`."""
    before, comma, last = incomplete.rpartition(",")
    return [f"{before}{comma}{name}" for name in sorted({*BUILT_IN, *_own_kinds()}) if name.startswith(last)]


def objects(ctx: typer.Context, incomplete: str) -> list[str]:
    """Completes object names of the preceding kind from the embedded world; nothing where none runs."""
    return _named(str(ctx.params.get("kind") or ""), ctx, incomplete)


def pods(ctx: typer.Context, incomplete: str) -> list[str]:
    """Completes pod names."""
    return _named("pods", ctx, incomplete)


def _of(shelf: Shelf, incomplete: str) -> list[str]:
    return [name for name in shelf.names() if name.startswith(incomplete)]


def _own_kinds() -> Iterator[str]:
    """Plurals and short names, from the head of each CRD: reading them whole takes seconds."""
    for file in crd_folder().glob("*.yaml"):
        head, _, _ = file.read_text(encoding="utf-8").partition("  versions:")
        for plural, other in _NAMES.findall(head):
            yield plural or other


def _named(kind: str, ctx: typer.Context, incomplete: str) -> list[str]:
    given: dict[str, Any] = ctx.params
    if not kind or any(given.get(option) for option in ("world", "context", "kubeconfig")):
        return []  # A cluster may take its time to answer.
    from faultlab_cli.cluster.contexts import existing
    from faultlab_cli.errors import CliError

    try:
        kube = existing(None, None, None)
        path = kube.resource(kind).path(given.get("namespace") or kube.namespace)
        found = [item["metadata"]["name"] for item in kube.items(path)]
    except CliError:
        return []
    return [name for name in found if name.startswith(incomplete)]
