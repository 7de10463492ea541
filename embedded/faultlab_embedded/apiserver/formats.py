"""Content negotiation for requests and responses, and Status objects for errors."""

import logging
import math
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

import msgspec
import yaml
from aiohttp import web

from faultlab_embedded.schema import protobuf
from faultlab_embedded.store.errors import (
    ApiError,
    BadRequest,
    InternalError,
    NotAcceptable,
    NotServed,
    UnsupportedMediaType,
)

Object = dict[str, Any]
Shape = Literal["object", "Table", "PartialObjectMetadata", "PartialObjectMetadataList"]
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

JSON = "application/json"
YAML = "application/yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
AGGREGATED = f"{JSON};g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
_JSON_TYPES = (JSON, "application/*", "*/*")
_YAML_TYPES = (YAML, "application/x-yaml", "text/yaml")

GO_TYPE_NAMES = {list: "array", dict: "object", str: "string", bool: "bool", type(None): "null"}
"""Go's names for non-numeric value types."""

MAX_DEPTH = 128
"""The nesting limit of a request body.

A much deeper object could be stored, but every list that contains it would then fail.
"""
_TOO_DEEP_MESSAGE = f"the body is nested more than {MAX_DEPTH} levels deep"

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ResponseFormat:
    """The negotiated response format: the first one in the Accept header that the server can produce."""

    shape: Shape = "object"
    yaml: bool = False


def negotiate_format(request: web.Request, *, whole_only: bool = False) -> ResponseFormat:
    """Negotiates the response format. Raises NotAcceptable if no accepted format is available.

    With `whole_only`, the Table and metadata-only formats are not offered.
    """
    header = request.headers.get("Accept", "").strip()
    if not header:
        return ResponseFormat()
    has_known_media = False
    for offer in header.split(","):
        media, *rest = (part.strip() for part in offer.split(";"))
        parameters = dict(part.partition("=")[::2] for part in rest)
        shape = parameters.get("as", "object")
        if media in _JSON_TYPES or media in _YAML_TYPES:
            has_known_media = True
            if shape == "object":
                return ResponseFormat(yaml=media in _YAML_TYPES)
            if not whole_only and _is_meta_shape(parameters):
                return ResponseFormat(shape)  # type: ignore[arg-type]
    if has_known_media or whole_only:
        raise NotAcceptable(f"only the following media types are accepted: {JSON}, {YAML}")
    raise NotAcceptable(
        f"406: Not Acceptable\n\nAvailable representations: {JSON}, {YAML}, {JSON};stream=watch", details={}
    )


def _is_meta_shape(parameters: Mapping[str, str]) -> bool:
    """Returns whether a media type's parameters ask for a meta.k8s.io/v1 Table or partial metadata."""
    shapes = ("Table", "PartialObjectMetadata", "PartialObjectMetadataList")
    named = parameters["as"] in shapes and parameters.get("g") == "meta.k8s.io"
    return named and parameters.get("v") == "v1"


def negotiate_aggregated_discovery(request: web.Request) -> str | None:
    """Returns the content type of aggregated discovery if the client prefers it (kubectl does), else None."""
    media, *rest = request.headers.get("Accept", "").partition(",")[0].replace(" ", "").split(";")
    required = {"g=apidiscovery.k8s.io", "v=v2", "as=APIGroupDiscoveryList"}
    return AGGREGATED if media == JSON and required <= set(rest) else None


def reply(
    body: bytes, *, status: int = 200, as_yaml: bool = False, warnings: Iterable[str] = ()
) -> web.Response:
    """Builds an uncacheable response from encoded JSON, converted to YAML if `as_yaml`.

    The warnings become Warning headers.
    """
    response = web.Response(body=body, status=status, content_type=JSON)
    if as_yaml:
        text = yaml.safe_dump(msgspec.json.decode(body), sort_keys=False)
        response = web.Response(text=text, status=status, content_type=YAML)
    response.headers["Cache-Control"] = "no-cache, private"
    add_warnings(response, warnings)
    return response


def add_warnings(response: web.StreamResponse, warnings: Iterable[str]) -> None:
    """Adds a header for each distinct warning, which kubectl prints as `Warning: ...`."""
    for warning in dict.fromkeys(warnings):
        quoted = warning.replace("\\", "\\\\").replace('"', '\\"')
        response.headers.add("Warning", f'299 - "{quoted}"')


def reply_object(
    obj: Object,
    *,
    status: int = 200,
    as_yaml: bool = False,
    warnings: Iterable[str] = (),
    content_type: str = "",
) -> web.Response:
    """Builds a JSON or YAML response that contains the object."""
    response = reply(msgspec.json.encode(obj), status=status, as_yaml=as_yaml, warnings=warnings)
    if content_type:
        response.headers["Content-Type"] = content_type
    return response


def reply_error(error: ApiError) -> web.Response:
    """Builds a response that contains the error as a Kubernetes `Status`."""
    return reply_object(error.to_status(), status=error.code)


async def read_body(request: web.Request, *, expected: str = "Object") -> Object:
    """Decodes the request's body from JSON, YAML or protobuf. Raises UnsupportedMediaType or BadRequest."""
    raw = await request.read()
    media = request.content_type if request.headers.get("Content-Type") else JSON
    if media == PROTOBUF:
        return decode_protobuf(raw, expected)
    if media in _YAML_TYPES:
        return decode_yaml(raw, expected)
    if media not in (JSON, "application/octet-stream", "text/plain"):
        raise UnsupportedMediaType(
            f"the body of the request was in an unknown format - accepted media types include: {JSON}, {YAML}"
        )
    return decode_json(raw, expected)


def load_json(raw: bytes) -> Any:
    """Decodes JSON. Raises BadRequest if it is nested beyond MAX_DEPTH, and the decoder's errors if
    malformed.
    """
    value = msgspec.json.decode(raw)
    if raw.count(b"{") + raw.count(b"[") <= MAX_DEPTH:
        return value
    level = [value] if isinstance(value, dict | list) else []
    for _ in range(MAX_DEPTH):
        next_level: list[Any] = []
        for parent in level:
            children = parent.values() if isinstance(parent, dict) else parent
            next_level += [child for child in children if isinstance(child, dict | list)]
        level = next_level
        if not level:
            return value
    raise BadRequest(_TOO_DEEP_MESSAGE)


def decode_json(raw: bytes, expected: str) -> Object:
    """Decodes a JSON object. Raises BadRequest with the decoder's message, naming the `expected` kind."""
    try:
        value = load_json(raw)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        reason = f"couldn't get version/kind; json parse error: {describe_json_error(error)}"
        raise _make_unrecognized_error(expected, reason) from error
    return _as_object(value, expected)


def decode_protobuf(raw: bytes, expected: str) -> Object:
    """Decodes an object from protobuf. Raises UnsupportedMediaType for an unknown kind, else BadRequest."""
    try:
        return protobuf.decode(raw)
    except protobuf.UnknownKind as error:
        raise UnsupportedMediaType(
            f"this server does not read {error} as protobuf: send JSON or YAML, as `kubectl apply -f` does"
        ) from error
    except ValueError as error:
        raise _make_unrecognized_error(expected, f"protobuf: {error}") from error


def describe_json_error(error: Exception) -> str:
    """Describes a JSON syntax error, using Go's message for truncated input."""
    return "unexpected end of JSON input" if "truncated" in str(error) else str(error)


class _Loader(yaml.SafeLoader):
    """A YAML loader that rejects aliases. A few lines can expand to gigabytes; clients expand their own."""

    def compose_node(self, parent: yaml.Node | None, index: yaml.Node | int | None) -> yaml.Node:
        """Composes the next node, but raises YAMLError if the node is an alias."""
        if self.check_event(yaml.AliasEvent):
            raise yaml.YAMLError("aliases (*name) are not read here: write the content out")
        return super().compose_node(parent, index)

    def fetch_flow_collection_start(self, token_class: Any) -> None:
        """Scans the start of a `[` or `{` collection. Raises BadRequest if it nests beyond MAX_DEPTH."""
        # The scanner's time grows with the square of the nesting.
        if self.flow_level >= MAX_DEPTH:
            raise BadRequest(_TOO_DEEP_MESSAGE)
        super().fetch_flow_collection_start(token_class)

    def construct_finite_float(self, node: yaml.ScalarNode) -> float:
        """Constructs a float, rejecting .inf and .nan, which JSON would silently turn into null."""
        value: float = self.construct_yaml_float(node)
        if not math.isfinite(value):
            raise yaml.YAMLError(f"line {node.start_mark.line + 1}: {node.value} is not a finite number")
        return value


_Loader.add_constructor("tag:yaml.org,2002:float", _Loader.construct_finite_float)
_Loader.add_constructor("tag:yaml.org,2002:timestamp", lambda _, node: node.value)


def load_yaml(raw: bytes) -> Any:
    """Parses one YAML document into JSON types. Raises ValueError with the parser's message."""
    try:
        return load_json(raw)
    except msgspec.DecodeError, UnicodeDecodeError:
        pass  # most YAML that clients send is JSON, which is read a hundred times faster
    try:
        value = yaml.load(raw, _Loader)
    except (yaml.YAMLError, UnicodeDecodeError, LookupError) as error:  # LookupError: `!!bool maybe`
        raise ValueError(f"yaml: {' '.join(str(error).split())}") from error
    # A round trip through JSON leaves only JSON types.
    try:
        return load_json(msgspec.json.encode(value))
    except (TypeError, msgspec.MsgspecError) as error:
        raise ValueError(f"yaml: the document cannot be represented as JSON: {error}") from error


def decode_yaml(raw: bytes, expected: str) -> Object:
    """Decodes an object from one YAML document. Raises BadRequest with the parser's message."""
    try:
        return _as_object(load_yaml(raw), expected)
    except ValueError as error:
        raise _make_unrecognized_error(expected, str(error)) from error


def _as_object(value: Any, expected: str) -> Object:
    """Returns the decoded body if it is a dict, and otherwise raises BadRequest."""
    if not isinstance(value, dict):
        kind = GO_TYPE_NAMES.get(type(value), "number")
        raise _make_unrecognized_error(
            expected, f"couldn't get version/kind; json parse error: json: cannot unmarshal {kind}"
        )
    return value


def _make_unrecognized_error(expected: str, reason: str) -> BadRequest:
    """Returns the BadRequest, in Kubernetes' wording, for a body that is not of the expected kind."""
    return BadRequest(f"the object provided is unrecognized (must be of type {expected}): {reason}")


@web.middleware
async def errors_as_status(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Turns errors into Kubernetes Status responses. An unexpected error is logged and becomes a 500."""
    try:
        return await handler(request)
    except NotServed as error:
        return web.Response(text=f"{error.message}\n", status=error.code)
    except ApiError as error:
        return reply_error(error)
    except web.HTTPRequestEntityTooLarge as error:
        too_large = BadRequest(f"the body is larger than this server takes: {error.text}")
        return reply_object(
            {**too_large.to_status(), "code": 413, "reason": "RequestEntityTooLarge"}, status=413
        )
    except web.HTTPException as error:
        if error.status < 400:
            raise
        body = ApiError(error.reason).to_status()
        return reply_object({**body, "code": error.status, "reason": error.reason}, status=error.status)
    except ConnectionError:
        raise
    except RecursionError:
        return reply_error(BadRequest(_TOO_DEEP_MESSAGE))
    except Exception as error:
        log.exception("%s %s failed", request.method, request.path)
        return reply_error(InternalError(f"an error on the server: {type(error).__name__}: {error}"))
