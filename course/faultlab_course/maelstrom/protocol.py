"""Maelstrom's protocol: a message is one line of JSON, and a reply has exactly the keys of its kind."""

import codecs
from collections.abc import Mapping
from typing import Any, Final, Literal, NamedTuple

import msgspec

from faultlab.history.limits import TOO_DEEP, is_too_deep
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import excerpt, format_list, format_value


class ErrorCode(NamedTuple):
    """A standard error code."""

    name: str
    definite: bool
    """Whether the operation certainly did not happen."""


CODES: Final = {
    0: ErrorCode("timeout", False),
    1: ErrorCode("node-not-found", True),
    10: ErrorCode("not-supported", True),
    11: ErrorCode("temporarily-unavailable", True),
    12: ErrorCode("malformed-request", True),
    13: ErrorCode("crash", False),
    14: ErrorCode("abort", True),
    20: ErrorCode("key-does-not-exist", True),
    21: ErrorCode("key-already-exists", True),
    22: ErrorCode("precondition-failed", True),
    30: ErrorCode("txn-conflict", True),
}
NOT_SUPPORTED = 10
MALFORMED = 12
NO_SUCH_KEY = 20
PRECONDITION_FAILED = 22


class Envelope(msgspec.Struct, forbid_unknown_fields=True, gc=False):
    """A line as a node prints it. The body is passed on unparsed, which is what makes the router fast."""

    src: str
    dest: str
    body: msgspec.Raw
    id: int | None = None


decode_envelope: Final = msgspec.json.Decoder(Envelope).decode


class ReplyField(NamedTuple):
    """The one field of a reply."""

    name: str
    type: Any
    """The type that msgspec checks the field's value against."""
    example: Any


class Rpc(NamedTuple):
    """One kind of request. Its reply has the type `TYPE_ok`."""

    type: str
    about: str
    example: Mapping[str, Any]
    """The request's own fields."""
    answer: ReplyField | None = None
    changes: bool = True
    """Whether it may have an effect. If not, an unknown outcome counts as a failure."""

    @property
    def example_reply(self) -> dict[str, Any]:
        """The body of a correct reply, with an example value in its field."""
        fields = {self.answer.name: self.answer.example} if self.answer else {}
        return {"type": f"{self.type}_ok", **fields}


INIT: Final = Rpc(
    "init",
    "The first message to each node: its own name, and those of all nodes.",
    {"node_id": "n1", "node_ids": ["n0", "n1", "n2"]},
)


class Reply(NamedTuple):
    """How a request ended."""

    outcome: Literal["ok", "fail", "info"]
    value: Any = None
    code: int | None = None
    """The code of the error that the node sent, if any."""
    error: str | None = None
    answered: bool = True
    """False after a timeout, and if the node was down."""


def explain_bad_line(node: str, line: bytes) -> NodeError:
    """Returns a NodeError that quotes a node's line, and says why it is not a message."""
    return NodeError(node, f"{node} printed `{excerpt(line)}`, {_describe_flaw(line)}")


def _describe_flaw(line: bytes) -> str:
    """Returns a clause that says why a line is not a message, and how to fix it."""
    if line.startswith(codecs.BOM_UTF8):
        return "which begins with a byte order mark: write UTF-8 without one"
    if is_too_deep(line):
        return f"but {TOO_DEEP}"
    try:
        decoded = msgspec.json.decode(line)
    except ValueError:
        if line.strip() in (b"{", b"["):
            return "which is only the start of a message: print each message on one line, without indentation"
        if b"}{" in line:
            return "which holds several messages: end each with a newline, and lock stdout between threads"
        return "which is not JSON: print only messages to stdout, and everything else to stderr"
    if not isinstance(decoded, dict) or not decoded.keys() & {"src", "dest", "body"}:
        return 'which is not a message: print {"src": ..., "dest": ..., "body": {...}}, and logs to stderr'
    if missing := [key for key in ("src", "dest", "body") if key not in decoded]:
        return f"which lacks {format_list(missing)}: a message has src, dest and body"
    if extra := [format_value(key, 30) for key in decoded if key not in Envelope.__struct_fields__]:
        return f"which has {format_list(extra)} beside src, dest and body: put everything else into the body"
    if not isinstance(decoded["src"], str):
        return "whose src is not a name: use the node_id that init gave it"
    return "which is not a message: dest must be a name, body an object, and id an integer or absent"


def read_body(node: str, body: bytes) -> dict[str, Any]:
    """Parses the JSON body that was sent to a client or a service.

    Raises NodeError if it is invalid or nested too deeply.
    """
    if is_too_deep(body):
        raise NodeError(node, f"{node} sent `{excerpt(body)}`, but {TOO_DEEP}")
    try:
        decoded: dict[str, Any] = msgspec.json.decode(body)
    except ValueError as error:
        raise NodeError(node, f"{node} sent `{excerpt(body)}`, which cannot be read: {error}") from None
    return decoded


def read_reply(node: str, rpc: Rpc, body: dict[str, Any]) -> Reply:
    """Checks a reply against the kind of its request, and returns its outcome and value. Raises NodeError for
    a wrong type, or missing, extra or malformed fields.

    An error reply gives `fail` if it is definite or the request changes nothing, and otherwise `info`.
    """

    def build_mismatch_error(why: str) -> NodeError:
        expected = format_value(rpc.example_reply | {"in_reply_to": body["in_reply_to"]})
        sentence = (
            f"{node} answered {rpc.type} with {format_value(body)}, {why}: a reply looks like {expected}"
        )
        return NodeError(node, sentence)

    if body.get("type") == "error":
        code = body.get("code")
        if type(code) is not int:
            raise NodeError(
                node, f"{node} sent the error {format_value(body)}: give it an integer code, such as 11"
            )
        error_code = CODES.get(code, ErrorCode("custom", False))
        text = f": {format_value(body['text'])}" if body.get("text") else ""
        outcome: Literal["fail", "info"] = "fail" if error_code.definite or not rpc.changes else "info"
        return Reply(outcome, None, code, f"error {code} ({error_code.name}){text}")
    if body.get("type") != f"{rpc.type}_ok":
        raise build_mismatch_error(f"whose type is not {rpc.type}_ok")
    allowed = {"in_reply_to", "msg_id", *rpc.example_reply}
    if extra := [format_value(key, 30) for key in body if key not in allowed]:
        raise build_mismatch_error(f"which must not have {format_list(extra)}")
    if rpc.answer is None:
        return Reply("ok")
    if rpc.answer.name not in body:
        raise build_mismatch_error(f'which lacks "{rpc.answer.name}"')
    try:
        return Reply("ok", msgspec.convert(body[rpc.answer.name], rpc.answer.type))
    except msgspec.ValidationError as error:
        raise build_mismatch_error(f'whose "{rpc.answer.name}" has the wrong form ({error})') from None
