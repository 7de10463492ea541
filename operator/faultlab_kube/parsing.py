"""Parses the YAML and JSON that users write: manifests, kubeconfigs and `--set` values.

The result contains only JSON's types, so it can be sent to an API server as it is. As for kubectl, dates and
times are text, and so are all keys. Anything else raises InputError. So does input beyond the limits below.
"""

import json
import math
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO, ClassVar, Final

import yaml
from yaml.composer import Composer

from faultlab_kube.errors import InputError, UnknownTag

MAX_BYTES: Final = 8 * 2**20
MAX_VALUES: Final = 200_000
"""The limit on keys, scalars, lists and mappings in one input, with aliases expanded."""
MAX_DEPTH: Final = 100

_TOO_LARGE: Final = f"more than {MAX_BYTES >> 20} MiB"
_TOO_MANY: Final = f"more than {MAX_VALUES:,} values"
_TOO_DEEP: Final = f"nested more than {MAX_DEPTH} levels deep"
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_HINTS: Final = {
    r"^ *\t": "indent with spaces, not tabs",
    r"^```": "remove the Markdown fence (```)",
    r"^ *//": "comments start with #, not //",
    r"\xa0": "replace the non-breaking spaces (U+00A0) with ordinary ones",
}
_INDICATOR: Final = re.compile(r"(?:^|[:-] |[\[,])[ ]{0,80}[!*&@%`|>][^\s`]")
"""The start of an unquoted value that YAML does not read as text."""
_QUOTED_NAME: Final = re.compile(r"\b(alias|anchor|handle) '[^']*'")
"""Without libyaml, PyYAML's errors repeat these names, which may be unquoted passwords."""
_NOT_SPACE: Final = re.compile(r"\S")
_SCHEMA_NUMBERS: Final = ("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "example")
"""The keys of a schema whose numbers are floats, and so may exceed 64 bits, as a decimal's range does."""


def read_file(path: Path) -> list[Any]:
    """Returns the YAML or JSON documents of a file. Raises InputError."""
    return parse(read_text(path), str(path))


def read_stream(stream: BinaryIO, source: str) -> list[Any]:
    """Returns the YAML or JSON documents of a stream. `source` names the stream in errors."""
    return parse(decode(stream, source), source)


def read_text(path: Path) -> str:
    """Returns the text of a file. Raises InputError if it is unreadable or too large."""
    try:
        with path.open("rb") as stream:
            return decode(stream, str(path))
    except OSError as error:
        raise InputError(f"{path}: {error.strerror}") from error


def decode(stream: BinaryIO, source: str) -> str:
    """Returns the text of a stream in UTF-8 or, as PowerShell writes it, UTF-16.

    Raises InputError if the stream is too large or in another encoding.
    """
    content = stream.read(MAX_BYTES + 1)
    if len(content) > MAX_BYTES:
        raise InputError(f"{source}: {_TOO_LARGE}; split it into several files")
    try:
        return content.decode(json.detect_encoding(content))
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        problem = f"not valid {error.encoding.upper()}; save the file as UTF-8"
        raise InputError(f"{source}, line {line}: {problem}") from error


def parse(text: str, source: str, *, as_text: bool = False) -> list[Any]:
    """Returns the YAML or JSON documents of a text, without the empty ones.

    `source` names the text in errors. `as_text` is for a file that another program will interpret: YAML's
    scalars are then text or None, tags are ignored, and an anchor may be defined again.
    """
    text = text.removeprefix("\ufeff")  # An HTTP client leaves the byte order mark in a response's text.
    documents = _parse_json(text, source) or _parse_yaml(text, source, _TextLoader if as_text else _Loader)
    converter = _JsonConverter(source)
    return [converter.convert(document) for document in documents if document is not None]


def compose(text: str) -> list[yaml.Node]:
    """Returns the syntax trees, with line numbers, of the documents that `parse` returns for this text.

    The list is empty for JSON that is not also YAML.
    """
    try:
        _check_expansion(text, "")
        nodes = list(yaml.compose_all(text, _Loader))
    except yaml.YAMLError, InputError:
        return []
    return [node for node in nodes if node.tag != "tag:yaml.org,2002:null"]


def parse_value(text: str, source: str) -> Any:
    """Parses a text with one YAML document, and returns its value, or None if the text is empty.

    Raises InputError if the text is invalid or has several documents.
    """
    documents = parse(text, source)
    if len(documents) > 1:
        raise InputError(f"{source}: expected one YAML document, found {len(documents)}")
    return documents[0] if documents else None


def _parse_json(text: str, source: str) -> list[Any]:
    """Parses a series of JSON objects, as jq prints them. Returns an empty list for any other text.

    YAML 1.1 is not quite a superset of JSON: it takes 1e3 for text and rejects surrogate pairs.
    """
    if text.count("[") + text.count("{") > MAX_VALUES:
        return []  # Probably over the limit: the YAML parser stops there, while json would build everything.
    documents: list[Any] = []
    decoder = json.JSONDecoder()
    position = 0
    while start := _NOT_SPACE.search(text, position):
        if start[0] != "{":
            return []
        try:
            document, position = decoder.raw_decode(text, start.start())
        except RecursionError as error:
            raise InputError(f"{source}: {_TOO_DEEP}") from error
        except ValueError:
            return []
        documents.append(document)
    return documents


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """libyaml's parser if PyYAML was built with it: it is about ten times faster."""


def _construct_scalar(loader: Any, node: yaml.Node) -> Any:
    """Converts a YAML scalar by its tag, but keeps a value with a colon, such as 12:30, as text."""
    text = loader.construct_scalar(node)
    if ":" in text:
        return text  # YAML 1.1 reads 12:30 as a number in base 60; kubectl does not.
    try:
        return yaml.SafeLoader.yaml_constructors[node.tag](loader, node)
    except (ValueError, LookupError) as error:
        problem = f"the value is not a valid {node.tag.rpartition(':')[2]}; quote it if it is text"
        raise yaml.MarkedYAMLError(problem=problem, problem_mark=node.start_mark) from error


class _TagError(yaml.MarkedYAMLError):
    def __init__(self, node: yaml.Node) -> None:
        # The message leaves the tag out: it may be a password that starts with `!`.
        super().__init__(problem="this YAML tag is not supported", problem_mark=node.start_mark)
        self.tag = node.tag


def _refuse_tag(_loader: Any, _suffix: str, node: yaml.Node) -> None:
    """Raises an error for a YAML node whose tag the loader does not know."""
    raise _TagError(node)


_Loader.add_multi_constructor("", _refuse_tag)
for _tag in ("timestamp", "value", "merge"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _Loader.construct_yaml_str)
for _tag in ("int", "float", "bool"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _construct_scalar)


class _TextLoader(_Loader, Composer):
    """Builds the nodes in Python, because libyaml refuses an anchor that is defined again."""

    yaml_constructors: ClassVar = {"tag:yaml.org,2002:null": _Loader.construct_yaml_null}
    yaml_multi_constructors: ClassVar[dict[str, Any]] = {}
    check_node = Composer.check_node
    get_node = Composer.get_node

    def __init__(self, text: str) -> None:
        super().__init__(text)  # type: ignore[call-arg]  # mypy cannot see the base class of _Loader.
        Composer.__init__(self)

    def compose_node(self, parent: yaml.Node | None, index: Any) -> yaml.Node:
        if not self.check_event(yaml.AliasEvent):
            self.anchors.pop(self.peek_event().anchor, None)
        return super().compose_node(parent, index)


def _parse_yaml(text: str, source: str, loader: type[_Loader]) -> list[Any]:
    """Returns all documents of a YAML text.

    Raises InputError, naming `source`, if the text is invalid or too deeply nested.
    """
    if match := yaml.reader.Reader.NON_PRINTABLE.search(text):
        line = text.count("\n", 0, match.start()) + 1
        raise InputError(f"{source} is not YAML: line {line}: character U+{ord(match[0]):04X} is not allowed")
    try:
        _check_expansion(text, source)
        return list(yaml.load_all(text, loader))
    except RecursionError as error:  # a long chain of merge keys
        raise InputError(f"{source}: {_TOO_DEEP}") from error
    except _TagError as error:
        raise UnknownTag(f"{source} is not YAML: {_describe_syntax_error(error, text)}", error.tag) from error
    except yaml.MarkedYAMLError as error:
        if "nesting depth" in str(error.problem):  # libyaml looks ahead, and may hit its own limit first
            raise InputError(f"{source}: {_TOO_DEEP}") from error
        raise InputError(f"{source} is not YAML: {_describe_syntax_error(error, text)}") from error


def _describe_syntax_error(error: yaml.MarkedYAMLError, text: str) -> str:
    """Returns a YAML error with its line and column, and hints about likely mistakes nearby."""
    problem = ", ".join(filter(None, (error.context, error.problem)))
    problem = _QUOTED_NAME.sub(r"\1", problem)
    if (mark := error.problem_mark) is None:
        return problem
    # The parser often notices a mistake a line or two later.
    nearby = "\n".join(text[: mark.index + 3].rsplit("\n", 3)[-3:])
    for pattern, hint in _HINTS.items():
        if re.search(pattern, nearby, re.MULTILINE):
            problem += f"; {hint}"
    if _INDICATOR.search(nearby.rstrip().rpartition("\n")[2]):
        problem += "; put text in quotes if it starts with one of ! * & @ % ` | >"
    return f"line {mark.line + 1}, column {mark.column + 1}: {problem}"


@dataclass(slots=True)
class _Size:
    values: int = 0
    characters: int = 0


def _check_expansion(text: str, source: str) -> None:
    """Raises InputError if the documents would exceed a limit once their aliases are expanded.

    It measures them from the parser's events, before anything is built: a few lines of aliases can expand to
    gigabytes, and deep nesting overflows the C stack.
    """
    values = characters = 0
    anchors: dict[str | None, _Size] = {}
    parents: list[tuple[str | None, _Size]] = []
    for event in yaml.parse(text, _Loader):
        problem = ""
        if isinstance(event, yaml.ScalarEvent):
            values = values + 1
            characters = characters + len(event.value)
            if event.anchor:
                anchors[event.anchor] = _Size(1, len(event.value))
        elif isinstance(event, yaml.CollectionStartEvent):
            parents.append((event.anchor, _Size(values, characters)))
            values += 1
            if len(parents) > MAX_DEPTH:
                problem = _TOO_DEEP
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, before = parents.pop()
            anchors[anchor] = _Size(values - before.values, characters - before.characters)
        elif isinstance(event, yaml.DocumentStartEvent):
            anchors.clear()
        elif isinstance(event, yaml.AliasEvent):
            if size := anchors.get(event.anchor):
                values = values + size.values
                characters = characters + size.characters
            elif any(anchor == event.anchor for anchor, _ in parents):
                problem = f"the alias *{event.anchor} contains itself"
        if values > MAX_VALUES or characters > MAX_BYTES:
            problem = _TOO_MANY if values > MAX_VALUES else _TOO_LARGE
            problem += " once its aliases are expanded" if any(anchors) else ""
        if problem:
            assert event.start_mark is not None
            raise InputError(f"{source}, line {event.start_mark.line + 1}: {problem}")


class _JsonConverter:
    """Copies parsed values into JSON's types. Unlike with aliases, no object occurs twice in the copy."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._values = 0

    def convert(self, value: Any, path: tuple[str | int, ...] = ()) -> Any:
        """Converts a parsed YAML value to JSON data.

        Raises InputError if it is too large, too deep or invalid.
        """
        self._values += 1
        if self._values > MAX_VALUES:
            raise InputError(f"{self._source}: {_TOO_MANY}")
        if isinstance(value, dict | list | tuple) and len(path) >= MAX_DEPTH:
            raise InputError(f"{self._source}: {_TOO_DEEP}")
        if isinstance(value, dict):
            fields = ((self._convert_key(key, path), inner) for key, inner in value.items())
            return {key: self.convert(inner, (*path, key)) for key, inner in fields}
        if isinstance(value, list | tuple):
            return [self.convert(inner, (*path, index)) for index, inner in enumerate(value)]
        if isinstance(value, bytes):  # !!binary
            value = value.decode(errors="surrogateescape")
        if isinstance(value, int) and 64 < value.bit_length() < 1024 and path and path[-1] in _SCHEMA_NUMBERS:
            return float(value)
        if problem := _describe_scalar_problem(value):
            field = "".join(f"[{step}]" if isinstance(step, int) else f".{step[:64]}" for step in path)
            raise InputError(f"{self._source}: {field.removeprefix('.') or 'the value'} {problem}")
        return value

    def _convert_key(self, key: Any, path: tuple[str | int, ...]) -> str:
        """Returns a mapping's key as a string, writing a key of another type as JSON."""
        key = self.convert(key, path)
        return key if isinstance(key, str) else json.dumps(key)


def _describe_scalar_problem(value: Any) -> str:
    """Returns why a scalar is not a valid JSON value for Kubernetes, or an empty string if it is."""
    if isinstance(value, str):
        return "is not valid Unicode text" if not value.isascii() and _SURROGATE.search(value) else ""
    if isinstance(value, float):
        return "" if math.isfinite(value) else f"is {value}: write a finite number, or quote it if it is text"
    if isinstance(value, int):
        return "" if value.bit_length() <= 64 else "does not fit in 64 bits: quote it if it is text"
    return "" if value is None else f"is a {type(value).__name__}, which JSON cannot represent"
