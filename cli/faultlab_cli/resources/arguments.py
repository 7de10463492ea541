"""Parses resource arguments: `raft,pods`, `all`, `raft demo store`, `raft/demo`, as kubectl takes it."""

from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

from faultlab_cli.cluster.kube import Kube, Resource
from faultlab_cli.errors import CliError


class ResourceRef(NamedTuple):
    """A kind, and the name of one of its objects. The name None means all objects."""

    resource: Resource
    name: str | None


def resolve_refs(kube: Kube, words: Sequence[str]) -> list[ResourceRef]:
    """Returns a reference for each kind and name in the arguments; the name is None if none is given.

    Raises CliError if the arguments mix `KIND/NAME` with `KIND NAME`, or name an unknown kind.
    """
    if any("/" in word for word in words):
        return [_parse_kind_and_name(kube, word) for word in words]
    kinds = words[0]
    names = words[1:]
    resources: list[Resource] = []
    for kind in kinds.split(","):
        if kind:
            resources += kube.find_resources(kind)
    if not resources:
        raise CliError("no resource is named: write for example raft,pods")
    return [
        ResourceRef(resource, name) for resource, name in product(dict.fromkeys(resources), names or (None,))
    ]


def resolve_named_refs(kube: Kube, words: Sequence[str]) -> list[tuple[Resource, str]]:
    """Resolves resource arguments that must name single objects. Raises CliError if a name is missing."""
    refs = resolve_refs(kube, words)
    if any(name is None for _, name in refs):
        raise CliError(f"which one? write {words[0]} NAME, or {words[0].partition(',')[0]}/NAME")
    return [(resource, str(name)) for resource, name in refs]


def _parse_kind_and_name(kube: Kube, word: str) -> ResourceRef:
    """Resolves a KIND/NAME argument with the cluster's kinds. Raises CliError for any other form."""
    kind, slash, name = word.partition("/")
    if not kind or not slash or not name or "/" in name or "," in kind:
        raise CliError(f"{word!r} is not KIND/NAME; use that form throughout, or one KIND followed by names")
    return ResourceRef(kube.find_resource(kind), name)
