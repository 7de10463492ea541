"""Finds out what the error of any client library means, without importing the library.

The evidence is read in the order of its strength: a code that the protocol defines, the names of the
exception's classes, and last the message, because Locust files often report an error as text. What none
of these explains is `unclassified`, never guessed.
"""

import errno
import re
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from typing import Final, Literal

Kind = Literal["status", "notSent", "timeout", "broken", "rejected", "unclassified"]
"""`notSent` and `broken` are failed connections, before and after the request may have left."""

_DEEPEST: Final = 8
_LONGEST_TEXT: Final = 1000

_GRPC_CODE: Final = re.compile(r"\bStatus(?:Code)?\.([A-Z][A-Z_]+)\b|^(UNAVAILABLE)\b")
_GRPC_KINDS: Final[Mapping[str, Kind]] = {
    "DEADLINE_EXCEEDED": "timeout",
    "UNAVAILABLE": "broken",
    # A server that crashed and a stream that was reset both give these.
    "CANCELLED": "unclassified",
    "UNKNOWN": "unclassified",
    "INTERNAL": "unclassified",
    "DATA_LOSS": "unclassified",
}
"""The kinds of gRPC codes. Any other code is the service's response to the request."""
_SQL_STATES: Final[Mapping[str, Kind | None]] = {
    "08": "broken",  # Connection exception.
    "57P": "broken",  # The server is shutting down, or starting.
    "53300": "notSent",  # Too many connections.
    "57014": "timeout",  # Cancelled, as by statement_timeout.
    "HY": None,  # General error, which MySQL also gives for a lost connection.
}
"""The kinds by SQLSTATE prefix. Any other state is the database's response to the statement."""
_NO_ROUTE: Final = frozenset({errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EADDRNOTAVAIL})

_OF_LOCUSTS_STATUS: Final = frozenset({"BadStatusCode", "LocustBadStatusCode"})
_OF_THE_FILE: Final = (AssertionError, LookupError, TypeError, AttributeError, NameError)
"""The exceptions of a check or a bug in the Locust file.

Their messages quote its data, so they are not read.
"""
_ANSWERS: Final = frozenset(
    {
        "ResponseError",  # Locust, redis-py
        "CatchResponseError",
        "Fault",  # XML-RPC, SOAP
        "IntegrityError",  # DB-API
        "DataError",
        "ProgrammingError",
        "OperationFailure",  # pymongo
        "JSONDecodeError",
    }
)

# These match class names and messages alike, as `_normalize_text` spells them.
_NOT_SENT: Final = re.compile(
    r"connection refused|econnrefused|new connection error|connect call failed|\bgaierror"
    r"|(?:can't|cannot|could not|couldn't|unable to|failed to) (?:connect|resolve|translate host)"
    r"|no route to host|(?:host|network) is unreachable|name or service not known|name resolution"
    r"|name not resolved|enotfound|ssl cert verification error"
)
_TIMEOUT: Final = re.compile(
    # Not a setting that a message quotes, such as `timeout=5` or `socketTimeoutMS`.
    r"\btimed ?out|\btime ?out\b(?! ?=| ms\b| is\b)|etimedout|deadline exceeded|mqtt err keepalive"
)
_BROKEN: Final = re.compile(
    r"\bconn(?:ect|ection)? (?:\w+ ){0,4}(?:error|exception|failed|failure|closed|lost|reset|aborted|broken)"
    r"|\b(?:lost|closed|terminating) (?:the )?connection|\b(?:socket|stream) (?:is )?(?:already )?closed"
    r"|\bdisconnected|\bnot (?:a )?connected|\bno conn(?:ection)?\b|connection not available"
    r"|broken pipe|econnreset|socket hang up|server has gone away|network error|unexpected close"
    r"|\bno (?:host|brokers) available|brokers (?:are )?down|code= ?transport"
    r"|^eof\b|(?:unexpected|indicated) eof"
    r"|net::err (?:empty response|address unreachable|network changed)"
)
_BROKEN_CLASSES: Final = frozenset(
    {"SSLError", "ProtocolError", "ChunkedEncodingError", "IncompleteRead", "HTTPParseError"}
)
_STATUS: Final = re.compile(
    r"\b(?:http(?: error)?|status(?: code)?|error code|(?:server|client) error)\W{1,3}([45]\d\d)\b"
    r"|\b([45]\d\d) (?:server|client) error"
)
_PATH: Final = re.compile(r"/[^\s'\",)]+")
_WORD_BREAK: Final = re.compile(r"(?<![a-z])_|(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")


def classify(error: object, *, has_status: bool = False) -> Kind:
    """Classifies whatever a Locust file gave as `exception`, which may also be text or a library's code.

    With `has_status` a response came, so a message may quote its body and is not read.
    """
    chain = list(causes(error))
    class_kinds: list[Kind | None] = []
    for cause in chain:
        class_kinds += map(_by_class, class_names(cause))
    kind_by_class = _strongest(class_kinds)
    if has_status:
        return "status" if any(map(_is_status, chain)) else kind_by_class or "rejected"
    for cause in chain:
        if kind := _by_code(cause):
            return kind
    if status_in(error) is not None:
        return "status"
    texts = [_in_words(cause) for cause in chain if not isinstance(cause, _OF_THE_FILE)]
    kind_by_text = _strongest(map(_by_words, texts))
    if kind_by_class:
        # pymongo calls a refused connection a timeout, and socket.io a timeout a connection error.
        return _strongest((kind_by_class, kind_by_text)) or kind_by_class
    # locust-plugins passes on a browser's errors as CatchResponseError.
    if any(class_names(cause) & (_ANSWERS - {"CatchResponseError"}) for cause in chain):
        return "rejected"
    if kind_by_text:
        return kind_by_text
    is_own = isinstance(error, _OF_THE_FILE) or "CatchResponseError" in class_names(error)
    return "rejected" if is_own else "unclassified"


def status_in(error: object) -> int | None:
    """Returns the HTTP error status that an error carries or names, for clients that give Locust no
    `response`.
    """
    chain = list(causes(error))
    for cause in chain:
        if status := _carried_status(cause):
            return status
        if _by_code(cause):
            return None
    if isinstance(error, _OF_THE_FILE) or any(_by_class(name) for name in class_names(chain[-1])):
        return None
    match = _STATUS.search(_in_words(error))
    return int(match[1] or match[2]) if match else None


def causes(error: object) -> Iterator[object]:
    """Yields the error, and then the exceptions that libraries or the Locust file wrapped in it."""
    for _ in range(_DEEPEST):
        yield error
        if not isinstance(error, BaseException):
            return
        wrapped = (_field(error, "original"), error.__cause__, error.__context__, *error.args)
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        error = next((inner for inner in (*wrapped, *members) if isinstance(inner, BaseException)), None)
        if error is None:
            return


def class_names(error: object) -> set[str]:
    return {kind.__name__ for kind in type(error).__mro__}


def grpc_code(error: object) -> str | None:
    """Returns the name of a gRPC status, such as `UNAVAILABLE`, from an error or its text; None if there is
    none.
    """
    if "RpcError" in class_names(error) and callable(code := _field(error, "code")):
        return str(_field(code(), "name"))
    if isinstance(error, _OF_THE_FILE):
        return None
    match = _GRPC_CODE.search(str(error)[:_LONGEST_TEXT])
    return match[1] or match[2] if match else None


def _by_code(error: object) -> Kind | None:
    if _is_status(error):
        return "status"
    if code := grpc_code(error):
        return _GRPC_KINDS.get(code, "rejected")
    if isinstance(state := _field(error, "sqlstate") or _field(error, "pgcode"), str):
        return next((kind for start, kind in _SQL_STATES.items() if state.startswith(start)), "rejected")
    if isinstance(error, OSError) and error.errno in _NO_ROUTE:
        return "notSent"
    # How PyMySQL and mysqlclient say that the connection is closed.
    if "InterfaceError" in class_names(error) and _field(error, "args") == (0, ""):
        return "broken"
    return None


def _is_status(error: object) -> bool:
    return bool(_carried_status(error) or class_names(error) & _OF_LOCUSTS_STATUS)


def _carried_status(error: object) -> int | None:
    response = _field(error, "response")
    candidates = [_field(error, name) for name in ("status_code", "status", "errcode")]
    candidates.append(_field(response, "status_code"))
    if isinstance(response, dict) and isinstance(metadata := response.get("ResponseMetadata"), dict):
        candidates.append(metadata.get("HTTPStatusCode"))  # boto3
    return next(
        (int(status) for status in candidates if isinstance(status, int) and 400 <= status < 600), None
    )


@lru_cache(maxsize=1024)
def _by_class(name: str) -> Kind | None:
    return "broken" if name in _BROKEN_CLASSES else _by_words(_in_words(name))


def _by_words(words: str) -> Kind | None:
    if _NOT_SENT.search(words):
        return "notSent"
    if _TIMEOUT.search(words):
        return "timeout"
    return "broken" if _BROKEN.search(words) else None


def _strongest(kinds: Iterable[Kind | None]) -> Kind | None:
    """Returns the first of `notSent`, `timeout` and `broken` that is among the kinds, or None.

    urllib3 derives a refused connection from a timeout, and many libraries wrap a timeout as a connection
    error.
    """
    found = set(kinds)
    order: tuple[Kind, ...] = ("notSent", "timeout", "broken")
    return next((kind for kind in order if kind in found), None)


def _in_words(error: object) -> str:
    """Returns an error's text as lower-case words: `read timeout` for `ReadTimeout` and `READ_TIMEOUT`.

    URL paths are removed, since one such as `/timeout` says nothing about the error.
    """
    text = error.name if isinstance(error, Enum) else str(error)[:_LONGEST_TEXT]
    return _WORD_BREAK.sub(" ", _PATH.sub("", text)).lower()


def _field(of: object, name: str) -> object:
    try:
        return getattr(of, name, None)
    except Exception:  # A library's property may raise anything if there was no answer.
        return None
