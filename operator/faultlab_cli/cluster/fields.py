"""Adds suggestions to an API server's errors about unknown fields.

The server names the path alone. The lab's own kinds are known here by their generated CRDs.
"""

import difflib
import re
from functools import cache
from typing import Any, Final

MAX_NAMED: Final = 16
_NOISE: Final = re.compile(
    r", <nil>: Invalid value: null: some validation rules were not checked[^\]]*(?=\])"
)
"""The server adds it to each error of a type; there is nothing in it to act on."""
_KIND: Final = re.compile(r'Kind=(\w+)|(\w+) in version "|^(\w+) \S+ is refused')
_UNKNOWN: Final = re.compile(
    r'unknown field "([^"]+)"|(?:^|[ :])\.([\w.\[\]]+): field not declared in schema'
)


def with_fields(message: str) -> str:
    """The message, and for each unknown field of a kind of the lab's what may have been meant."""
    message = _NOISE.sub("", message)
    kind, unknown = _KIND.search(message), _UNKNOWN.findall(message)
    if kind is None or not unknown:
        return message
    suggestions = [_instead(str(kind[kind.lastindex or 0]), strict or applied) for strict, applied in unknown]
    return "; ".join([message, *(each for each in dict.fromkeys(suggestions) if each)])


def _instead(kind: str, path: str) -> str:
    *parents, wanted = re.sub(r"\[[^\]]*\]", ".[]", path).split(".")
    there = _fields(kind, parents)
    where = ".".join(parents).replace(".[]", "[]") or kind
    close = difflib.get_close_matches(wanted, there, n=2)
    if close:
        return f"did you mean {' or '.join(close)}?"
    return f"{where} has {', '.join(there)}" if 0 < len(there) <= MAX_NAMED else ""


@cache
def _schemas() -> dict[str, Any]:
    """Returns the schema of each of the lab's kinds. They are shared: do not change them."""
    from faultlab_kube.crds import load_crds  # deferred to keep start-up fast

    specs = [crd["spec"] for crd in load_crds()]
    return {spec["names"]["kind"]: spec["versions"][0]["schema"]["openAPIV3Schema"] for spec in specs}


def _fields(kind: str, path: list[str]) -> list[str]:
    """Returns the kind's fields at the path; none for an unknown kind."""
    schema = _schemas().get(kind, {})
    for name in path:
        schema = schema.get("items", {}) if name == "[]" else schema.get("properties", {}).get(name, {})
    return sorted(schema.get("properties", {}))
