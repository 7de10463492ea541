"""Parses resource arguments: `raft,pods`, `all`, `raft demo store`, `raft/demo`, as kubectl takes it."""

from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

from faultlab_cli.cluster.kube import Kube, Resource
from faultlab_cli.errors import CliError


class Pointed(NamedTuple):
    """A kind, and the name of one of its objects. The name None means all objects."""

    resource: Resource
    name: str | None


def pointed(kube: Kube, words: Sequence[str]) -> list[Pointed]:
    """Resolves resource arguments.

    Raises CliError if they mix `KIND/NAME` with `KIND NAME`, or are unknown.
    """
    if any("/" in word for word in words):
        return [_pair(kube, word) for word in words]
    kinds, names = words[0], words[1:]
    resources: list[Resource] = []
    for kind in kinds.split(","):
        if kind:
            resources += kube.resources(kind)
    if not resources:
        raise CliError("no resource is named: write for example raft,pods")
    return [Pointed(resource, name) for resource, name in product(dict.fromkeys(resources), names or (None,))]


def named(kube: Kube, words: Sequence[str]) -> list[tuple[Resource, str]]:
    """Resolves resource arguments that must name single objects. Raises CliError if a name is missing."""
    refs = pointed(kube, words)
    if any(name is None for _, name in refs):
        raise CliError(f"which one? write {words[0]} NAME, or {words[0].partition(',')[0]}/NAME")
    return [(resource, str(name)) for resource, name in refs]


def _pair(kube: Kube, word: str) -> Pointed:
    kind, slash, name = word.partition("/")
    if not kind or not slash or not name or "/" in name or "," in kind:
        raise CliError(f"{word!r} is not KIND/NAME; use that form throughout, or one KIND followed by names")
    return Pointed(kube.resource(kind), name)
