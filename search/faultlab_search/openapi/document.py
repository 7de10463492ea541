"""Reads the operations of an OpenAPI 3 or Swagger 2 document, which is untrusted input. Does no I/O."""

import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple
from urllib.parse import unquote, urlsplit

from jsonpointer import JsonPointerException, resolve_pointer

from faultlab_cli.errors import CliError

MAX_OPERATIONS: Final = 2000
MAX_REFERENCES: Final = 20
"""The longest chain of references that lead to further references."""
MALFORMED: Final = (AttributeError, LookupError, TypeError, ValueError, ArithmeticError, JsonPointerException)
"""The errors that a part of a document causes if it has the wrong type or refers to nothing."""
PARAMETER: Final = re.compile(r"\{(.*?)\}")
_METHODS: Final = ("get", "post", "put", "patch", "delete")
_PATH: Final = re.compile(r"/([\w/.~:@,;=+$%-]|\{[\w.*:-]+\}){0,500}", re.ASCII)


class Operation(NamedTuple):
    """A method on a path, which includes the document's base path."""

    method: str
    path: str
    spec: dict[str, Any]
    shared_parameters: Any = None

    @property
    def name(self) -> str:
        """The method and the path, such as `GET /notes/{id}`."""
        return f"{self.method} {self.path}"

    @property
    def route(self) -> str:
        """The path without its parameters' names and a final slash, such as `/notes/{}`."""
        return PARAMETER.sub("{}", self.path).rstrip("/")

    @property
    def item(self) -> str:
        """The route up to its last parameter, which identifies the object that the operation is about."""
        return self.route[: self.route.rfind("}") + 1]


def is_local_path(path: str) -> bool:
    """Returns whether the text is a plain absolute path, which cannot lead to another host or route."""
    return bool(_PATH.fullmatch(path)) and not re.search(r"//|/\.\.?(/|$)", unquote(path))


def split_words(name: str) -> list[str]:
    """Returns the lowercase words of a path, a sentence, or a name such as `resetAll` or `reset_all`."""
    return [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+s?(?![a-z])", name[:500])]


def extract_noun(route: str) -> str:
    """Returns the stem of a route's last fixed segment, which is the same for its singular and plural."""
    segment = route.rstrip("/{}").rpartition("/")[2]
    return re.sub("(ies|es|s|e|y)$", "", "".join(split_words(segment)))


def _read_base_path(servers: Any) -> str:
    """Returns the path of the first server's URL, and never its host. Raises one of MALFORMED."""
    variables = servers[0].get("variables") or {}
    url = (servers[0].get("url") or "")[:500]
    url = PARAMETER.sub(lambda match: str(variables.get(match[1], {}).get("default", ""))[:500], url)
    return f"/{urlsplit(url).path.lstrip('./')}".rstrip("/")


class ApiDocument:
    """A parsed document. `source` names it in messages. Raises CliError if it is not OpenAPI."""

    def __init__(self, root: Any, source: str) -> None:
        self._root = root
        self.source = source
        if not (isinstance(root, dict) and root.keys() & {"openapi", "swagger"}):
            raise CliError(f"{source}: expected an OpenAPI 3 or Swagger 2 document")
        self.unread_paths = 0
        """The number of paths that are malformed, or are described in another file."""
        try:
            self.operations = list(self._list_operations())
            schemes = (root.get("components") or {}).get("securitySchemes") or root.get("securityDefinitions")
            self.security_schemes = [dict(scheme) for scheme in (schemes or {}).values()]
        except MALFORMED as error:
            raise CliError(
                f"{source}: its paths, servers or security schemes are not valid OpenAPI"
            ) from error
        if len(self.operations) > MAX_OPERATIONS:
            raise CliError(f"{source}: more than {MAX_OPERATIONS:,} operations; pass a part with --openapi")
        self.items: dict[str, list[str]] = {}
        """The names of the parameters of each route that identifies an object, as in its shortest path."""
        for operation in sorted(self.operations, key=lambda operation: len(operation.route)):
            if operation.item and is_local_path(operation.path):
                self.items.setdefault(operation.item, PARAMETER.findall(operation.path))
        self.readable = {operation.route for operation in self.operations if operation.method == "GET"}
        self.nouns = set(map(extract_noun, self.items))
        self.path_parameters = set().union(*self.items.values())

    def _list_operations(self) -> Iterator[Operation]:
        """Yields the operations. The `servers` that are nearest to an operation give its base path."""
        default = _read_base_path(self._root.get("servers") or [{"url": self._root.get("basePath")}])
        for path, reference in self._root["paths"].items():
            try:
                item = self.resolve(reference)
                for method in _METHODS:
                    if method in item:
                        spec = dict(item[method])
                        servers = spec.get("servers") or item.get("servers")
                        base = _read_base_path(servers) if servers else default
                        yield Operation(method.upper(), base + path, spec, item.get("parameters"))
            except MALFORMED:
                self.unread_paths += 1

    def resolve(self, node: Any) -> dict[str, Any]:
        """Follows references within the document. Raises one of MALFORMED for any other reference."""
        resolved = {} if node is True else dict(node or {})
        for _ in range(MAX_REFERENCES):
            if "$ref" not in resolved:
                return resolved
            file, _, pointer = resolved.pop("$ref").partition("#")
            if file:
                break
            resolved = resolve_pointer(self._root, unquote(pointer)) | resolved
        raise ValueError("a reference leads to another file or to itself")
