"""Parses resource arguments: `raft,pods`, `all`, `raft demo store`, `raft/demo`, as kubectl takes it."""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab_cli.cluster.kube import Kube, Resource
from faultlab_cli.errors import CliError


class Pointed(NamedTuple):
    """A kind, and one object of it or (where None) all."""

    resource: Resource
    name: str | None


def pointed(kube: Kube, words: Sequence[str]) -> list[Pointed]:
    """Resolves resource arguments; raises CliError where they mix two ways of pointing, or name nothing
    known."""
    if any("/" in word for word in words):
        return [_pair(kube, word) for word in words]
    kinds, names = words[0], words[1:]
    resources = [resource for kind in kinds.split(",") if kind for resource in kube.resources(kind)]
    if not resources:
        raise CliError("no resource is named: write for example raft,pods")
    return [Pointed(resource, name) for resource in dict.fromkeys(resources) for name in names or (None,)]


def named(kube: Kube, words: Sequence[str]) -> list[tuple[Resource, str]]:
    """The same where a name is a must; raises CliError without one."""
    found = pointed(kube, words)
    if any(name is None for _, name in found):
        raise CliError(f"which one? write {words[0]} NAME, or {words[0].partition(',')[0]}/NAME")
    return [(resource, str(name)) for resource, name in found]


def _pair(kube: Kube, word: str) -> Pointed:
    kind, slash, name = word.partition("/")
    if not kind or not slash or not name or "/" in name or "," in kind:
        raise CliError(f"{word!r} is not KIND/NAME; use that form throughout, or one KIND followed by names")
    return Pointed(kube.resource(kind), name)
