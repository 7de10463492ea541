"""Removes from responses what may differ between two servers, and finds what still differs."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

MISSING = "<missing>"
PER_SERVER = {"uid", "resourceVersion", "continue"}
"""Fields that each server fills in its own way. Only their presence is compared."""
HASHES = {
    "controller-revision-hash",
    "controller.kubernetes.io/hash",
    "pod-template-hash",
    "currentRevision",
    "updateRevision",
}
"""Names that a controller derives from a template by an algorithm that is its own."""
LIST_KEYS = ("name", "type", "groupVersion", "version", "resource", "subresource", "metadata.name")
"""The keys by which the elements of two lists are paired, if every element has a distinct value."""

_UID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")
_VERSIONS = re.compile(
    r"(too large resource version: |too old resource version: |current: |"
    r"ResourceVersion in the precondition \(|ResourceVersion in record \()\d+( \(\d+\))?",
    re.IGNORECASE,
)
_PEM = re.compile(r"-----BEGIN CERTIFICATE-----[^:]*-----END CERTIFICATE-----\n?")
_AGE = re.compile(r"(\d+[smhdy]){1,2}")
_VOLUME = re.compile(r"kube-api-access-\w{5}")
_PATCHED = re.compile(r'((?:is invalid: patch: |^)Invalid value: ")\{.*\}(": )', re.DOTALL)
"""Matches the patched object, with its versions and times, in an error about a patch."""
_SCHEME = re.compile(r'(?<=in scheme )"[^"]*\.go:\d+"')
"""A source path of the API server, which depends on how it was built."""
_SUFFIX = re.compile(r"-[bcdfghjklmnpqrstvwxz2456789]{5}$")


@dataclass(frozen=True)
class Difference:
    """One location in a response where two servers differ: `code`, `warnings`, `type` or `body...`."""

    path: str
    embedded: Any
    real: Any

    def __str__(self) -> str:
        embedded, real = format_value(self.embedded), format_value(self.real)
        return f"{self.path}\n      embedded {embedded}\n      real     {real}"


def format_value(value: Any) -> str:
    """Formats a value as JSON on one line, or as `<missing>` if there is none."""
    return MISSING if value is MISSING else json.dumps(value, ensure_ascii=False)


def normalised(value: Any, names: Mapping[str, str], key: str = "") -> Any:
    """Returns a value without uids, times, versions and hashes.

    `names` maps texts of this run (its namespace, generated names) to their placeholders.
    """
    if isinstance(value, dict):
        if "generateName" in value and isinstance(value.get("name"), str):
            value = {**value, "name": _SUFFIX.sub("-<generated>", value["name"])}
        return {filled_key(k, names): normalised(v, names, k) for k, v in value.items()}
    if isinstance(value, list):
        items = [normalised(element, names, key) for element in value if not _is_of_the_lab(element)]
        return sorted(_of_appliers(items), key=_owner) if key == "managedFields" else items
    if not isinstance(value, str):
        return value
    if key in PER_SERVER and value:
        return f"<{key}>"
    if key in HASHES:
        return "<hash>"
    if key == "cells" and _AGE.fullmatch(value):
        return "<age>"
    return text(value, names)


def _is_of_the_lab(item: Any) -> bool:
    """Returns whether this is the API group of the lab's own CRDs, which only a cluster with the lab has."""
    return isinstance(item, dict) and "faultlab.dev" in (item.get("name"), _key_of(item, "metadata.name"))


def _of_appliers(entries: list[Any]) -> list[Any]:
    """Returns managedFields without the entries of Kubernetes' controllers, whose timing varies."""
    return [entry for entry in entries if entry.get("manager") != "kube-controller-manager"]


def _owner(entry: Any) -> tuple[str, ...]:
    """Returns a sort key for a managedFields entry by its owner. Servers sort by time, to the second."""
    return tuple(str(entry.get(part, "")) for part in ("operation", "manager", "subresource", "apiVersion"))


def filled_key(key: str, names: Mapping[str, str]) -> str:
    """Returns a field's name without this run's uids and names, which occur in the keys of managedFields."""
    return text(key, names)


def is_a_name(value: Any) -> bool:
    """Returns whether a saved value is a name that texts may mention.

    Numbers, times and uids are not: two of them may be equal by chance, or they are ignored anyway.
    """
    return isinstance(value, str) and not (value.isdigit() or _TIME.fullmatch(value) or _UID.fullmatch(value))


def text(value: str, names: Mapping[str, str]) -> str:
    for found, stands_for in names.items():
        value = value.replace(found, stands_for)
    value = _UID.sub("<uid>", value)
    value = _VERSIONS.sub(lambda found: found.group(1) + "<version>", value)
    value = _VOLUME.sub("kube-api-access-<generated>", value)
    value = _PATCHED.sub(r"\1<the patched object>\2", value)
    value = _SCHEME.sub("<source path>", value)
    value = _PEM.sub("<certificate>", value)
    return _TIME.sub(_recent, value)


def _recent(found: re.Match[str]) -> str:
    """Masks a time of today, which the server set. Other times were sent, and have to come back unchanged."""
    written = datetime.fromisoformat(found.group().replace("Z", "+00:00"))
    if abs((datetime.now(UTC) - written).total_seconds()) > 86_400:
        return found.group()
    return "<microtime>" if found.group(1) else "<time>"


def differences(embedded: Any, real: Any, path: str = "body") -> list[Difference]:
    """Returns every location where two normalised values differ."""
    if isinstance(embedded, dict) and isinstance(real, dict):
        found = []
        for key in sorted(embedded.keys() | real.keys()):
            found += differences(embedded.get(key, MISSING), real.get(key, MISSING), f"{path}.{key}")
        return found
    if isinstance(embedded, list) and isinstance(real, list):
        return _of_lists(embedded, real, path)
    # 1 and 1.0 and true are equal to Python and not to JSON.
    same = embedded == real and type(embedded) is type(real)
    return [] if same else [Difference(path, embedded, real)]


def _of_lists(embedded: list[Any], real: list[Any], path: str) -> list[Difference]:
    key = next((key for key in LIST_KEYS if _identified(embedded, key) and _identified(real, key)), None)
    if key is None:
        if len(embedded) != len(real):
            return [Difference(path, embedded, real)]
        pairs = enumerate(zip(embedded, real, strict=True))
        by_position: list[Difference] = []
        for index, (ours, theirs) in pairs:
            by_position += differences(ours, theirs, f"{path}[{index}]")
        return by_position
    embedded_by_key = {_key_of(element, key): element for element in embedded}
    real_by_key = {_key_of(element, key): element for element in real}
    found = []
    for name in dict.fromkeys([*embedded_by_key, *real_by_key]):
        found += differences(
            embedded_by_key.get(name, MISSING), real_by_key.get(name, MISSING), f"{path}[{name}]"
        )
    order, other = (
        [name for name in embedded_by_key if name in real_by_key],
        [name for name in real_by_key if name in embedded_by_key],
    )
    if order != other:
        found.append(Difference(f"{path}.(order)", order, other))
    return found


def _identified(items: list[Any], key: str) -> bool:
    if any(isinstance(element, dict) and "object" in element for element in items):
        return False  # a watch's events and a table's rows come one after the other
    values = [_key_of(element, key) for element in items]
    return all(isinstance(value, str) for value in values) and len(set(values)) == len(values)


def _key_of(item: Any, key: str) -> Any:
    for part in key.split("."):
        item = item.get(part) if isinstance(item, dict) else None
    return item
