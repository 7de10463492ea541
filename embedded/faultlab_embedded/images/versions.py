"""Image names, the versions in their tags, and which version is nearest to a tag. Pure."""

import re
from collections.abc import Iterable

Version = tuple[int, ...]
"""A version number. In a tag it may be a prefix (`7.2` is any 7.2.x) or empty (`latest`, `alpine`)."""

_DEFAULT_REGISTRIES = ("docker.io/library/", "docker.io/")


def normalize(name: str) -> str:
    """Normalizes an image name: `docker.io/library/redis` becomes `redis:latest`. A digest is dropped."""
    for prefix in _DEFAULT_REGISTRIES:
        if name.startswith(prefix):
            name = name[len(prefix) :]
            break
    name = name.partition("@")[0]
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def get_tag(name: str) -> str:
    """Returns the part of the normalized image name after the last colon."""
    return normalize(name).rpartition(":")[2]


def parse(text: str) -> Version:
    """Returns the version at the start of `text`: `v3.6.17`, `7.2-bookworm`."""
    match = re.match(r"v?(\d{1,9}(?:\.\d{1,9}){0,5})", text)
    return tuple(map(int, match[1].split("."))) if match else ()


def format_version(version: Version) -> str:
    return ".".join(map(str, version))


def matches_prefix(version: Version, requested: Version) -> bool:
    """Returns whether the version starts with the requested prefix, padding it with zeros."""
    return (*version, 0, 0)[: len(requested)] == requested


def find_nearest(versions: Iterable[Version], requested: Version) -> Version | None:
    """Returns the newest version that fits, else the last release of the closest series; None without
    versions.
    """

    def closeness(version: Version) -> tuple[int, int, Version]:
        for index, (actual, expected) in enumerate(zip((*version, 0, 0), requested, strict=False)):
            if actual != expected:
                return index, -abs(actual - expected), version
        return len(requested), 0, version

    return max(versions, key=closeness, default=None)
