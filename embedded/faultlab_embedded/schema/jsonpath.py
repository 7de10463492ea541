"""Evaluates the JSONPath of printer columns, such as `.status.conditions[?(@.type=="Ready")].status`."""

import json
import re
from functools import lru_cache
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from jsonpath import CompoundJSONPath, JSONPath

_LITERAL_OR_NAME = re.compile(r"""'[^']*'|"[^"]*"|[=<>]\s*[-\d.]+|\.((?:\\\.|[\w/$-])+)""")


def find_all(path: str, obj: dict[str, Any]) -> list[Any]:
    """Returns the values at a path in kubectl's dialect. Raises ValueError if the path is malformed."""
    return _compile(path).findall(obj)


@lru_cache(maxsize=1024)
def _compile(path: str) -> JSONPath | CompoundJSONPath:
    r"""Compiles a path. A name such as `.a\.b/c` is not valid in RFC 9535, so each is put in brackets."""
    import jsonpath  # It takes 35 ms, and only tables need it.

    def quote_name(match: re.Match[str]) -> str:
        return json.dumps([match[1].replace("\\", "")]) if match[1] else match[0]

    try:
        return jsonpath.compile("$" + _LITERAL_OR_NAME.sub(quote_name, path))
    except jsonpath.JSONPathError as error:
        raise ValueError(f"JSONPath {path!r} is not understood") from error
