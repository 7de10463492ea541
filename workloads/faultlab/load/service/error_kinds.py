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

ErrorKind = Literal["status", "notSent", "timeout", "broken", "rejected", "unclassified"]
"""`notSent` and `broken` are failed connections, before and after the request may have left."""

_MAX_CAUSE_DEPTH: Final = 8
_MAX_TEXT_LENGTH: Final = 1000

_GRPC_CODE: Final = re.compile(r"\bStatus(?:Code)?\.([A-Z][A-Z_]+)\b|^(UNAVAILABLE)\b")
_GRPC_KINDS: Final[Mapping[str, ErrorKind]] = {
    "DEADLINE_EXCEEDED": "timeout",
    "UNAVAILABLE": "broken",
    # A server that crashed and a stream that was reset both give these.
    "CANCELLED": "unclassified",
    "UNKNOWN": "unclassified",
    "INTERNAL": "unclassified",
    "DATA_LOSS": "unclassified",
}
"""The kinds of gRPC codes. Any other code is the service's response to the request."""
_SQL_STATES: Final[Mapping[str, ErrorKind | None]] = {
    "08": "broken",  # Connection exception.
    "57P": "broken",  # The server is shutting down, or starting.
    "53300": "notSent",  # Too many connections.
    "57014": "timeout",  # Cancelled, as by statement_timeout.
    "HY": None,  # General error, which MySQL also gives for a lost connection.
}
"""The kinds by SQLSTATE prefix. Any other state is the database's response to the statement."""
_NO_ROUTE: Final = frozenset({errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EADDRNOTAVAIL})

_LOCUST_STATUS_ERRORS: Final = frozenset({"BadStatusCode", "LocustBadStatusCode"})
_LOCUSTFILE_ERRORS: Final = (AssertionError, LookupError, TypeError, AttributeError, NameError)
"""The exceptions of a check or a bug in the Locust file.

Their messages quote its data, so they are not read.
"""
_REJECTION_CLASSES: Final = frozenset(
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


def classify(error: object, *, has_status: bool = False) -> ErrorKind:
    """Classifies whatever a Locust file gave as `exception`, which may also be text or a library's code.

    With `has_status` a response came, so a message may quote its body and is not read.
    """
    chain = list(iter_causes(error))
    class_kinds: list[ErrorKind | None] = []
    for cause in chain:
        class_kinds += map(_classify_by_class, get_class_names(cause))
    kind_by_class = _pick_most_specific(class_kinds)
    if has_status:
        return "status" if any(map(_is_status, chain)) else kind_by_class or "rejected"
    for cause in chain:
        if kind := _classify_by_code(cause):
            return kind
    if find_status(error) is not None:
        return "status"
    texts = [_normalize_text(cause) for cause in chain if not isinstance(cause, _LOCUSTFILE_ERRORS)]
    kind_by_text = _pick_most_specific(map(_classify_by_text, texts))
    if kind_by_class:
        # pymongo calls a refused connection a timeout, and socket.io a timeout a connection error.
        return _pick_most_specific((kind_by_class, kind_by_text)) or kind_by_class
    # locust-plugins passes on a browser's errors as CatchResponseError.
    if any(get_class_names(cause) & (_REJECTION_CLASSES - {"CatchResponseError"}) for cause in chain):
        return "rejected"
    if kind_by_text:
        return kind_by_text
    is_own = isinstance(error, _LOCUSTFILE_ERRORS) or "CatchResponseError" in get_class_names(error)
    return "rejected" if is_own else "unclassified"


def find_status(error: object) -> int | None:
    """Returns the HTTP error status that an error or its causes carry or name, for clients that give Locust
    no `response`. Returns None if there is none, or if the error is known to be of another kind.
    """
    chain = list(iter_causes(error))
    for cause in chain:
        if status := _find_carried_status(cause):
            return status
        if _classify_by_code(cause):
            return None
    if isinstance(error, _LOCUSTFILE_ERRORS) or any(
        _classify_by_class(name) for name in get_class_names(chain[-1])
    ):
        return None
    match = _STATUS.search(_normalize_text(error))
    return int(match[1] or match[2]) if match else None


def iter_causes(error: object) -> Iterator[object]:
    """Yields the error, and then the exceptions that libraries or the Locust file wrapped in it."""
    for _ in range(_MAX_CAUSE_DEPTH):
        yield error
        if not isinstance(error, BaseException):
            return
        wrapped = (_safe_getattr(error, "original"), error.__cause__, error.__context__, *error.args)
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        error = next((inner for inner in (*wrapped, *members) if isinstance(inner, BaseException)), None)
        if error is None:
            return


def get_class_names(error: object) -> set[str]:
    """Returns the names of the error's class and of all its base classes."""
    return {kind.__name__ for kind in type(error).__mro__}


def find_grpc_code(error: object) -> str | None:
    """Returns the name of a gRPC status, such as `UNAVAILABLE`, from an error or its text; None if there is
    none.
    """
    if "RpcError" in get_class_names(error) and callable(code := _safe_getattr(error, "code")):
        return str(_safe_getattr(code(), "name"))
    if isinstance(error, _LOCUSTFILE_ERRORS):
        return None
    match = _GRPC_CODE.search(str(error)[:_MAX_TEXT_LENGTH])
    return match[1] or match[2] if match else None


def _classify_by_code(error: object) -> ErrorKind | None:
    """Returns the error's kind by its HTTP status, gRPC code, SQLSTATE or errno; None if none tells."""
    if _is_status(error):
        return "status"
    if code := find_grpc_code(error):
        return _GRPC_KINDS.get(code, "rejected")
    if isinstance(state := _safe_getattr(error, "sqlstate") or _safe_getattr(error, "pgcode"), str):
        return next((kind for start, kind in _SQL_STATES.items() if state.startswith(start)), "rejected")
    if isinstance(error, OSError) and error.errno in _NO_ROUTE:
        return "notSent"
    # How PyMySQL and mysqlclient say that the connection is closed.
    if "InterfaceError" in get_class_names(error) and _safe_getattr(error, "args") == (0, ""):
        return "broken"
    return None


def _is_status(error: object) -> bool:
    """Returns whether the error stands for a response with an HTTP error status."""
    return bool(_find_carried_status(error) or get_class_names(error) & _LOCUST_STATUS_ERRORS)


def _find_carried_status(error: object) -> int | None:
    """Returns the HTTP status from 400 to 599 that the error or its response carries, or None."""
    response = _safe_getattr(error, "response")
    candidates = [_safe_getattr(error, name) for name in ("status_code", "status", "errcode")]
    candidates.append(_safe_getattr(response, "status_code"))
    if isinstance(response, dict) and isinstance(metadata := response.get("ResponseMetadata"), dict):
        candidates.append(metadata.get("HTTPStatusCode"))  # boto3
    return next(
        (int(status) for status in candidates if isinstance(status, int) and 400 <= status < 600), None
    )


@lru_cache(maxsize=1024)
def _classify_by_class(name: str) -> ErrorKind | None:
    """Returns the kind of error that an exception class's name suggests, or None."""
    return "broken" if name in _BROKEN_CLASSES else _classify_by_text(_normalize_text(name))


def _classify_by_text(text: str) -> ErrorKind | None:
    """Returns "notSent", "timeout" or "broken" if the text has a phrase of that kind, otherwise None."""
    if _NOT_SENT.search(text):
        return "notSent"
    if _TIMEOUT.search(text):
        return "timeout"
    return "broken" if _BROKEN.search(text) else None


def _pick_most_specific(kinds: Iterable[ErrorKind | None]) -> ErrorKind | None:
    """Returns the first of `notSent`, `timeout` and `broken` that is among the kinds, or None.

    urllib3 derives a refused connection from a timeout, and many libraries wrap a timeout as a connection
    error.
    """
    found = set(kinds)
    order: tuple[ErrorKind, ...] = ("notSent", "timeout", "broken")
    return next((kind for kind in order if kind in found), None)


def _normalize_text(error: object) -> str:
    """Returns an error's text as lower-case words: `read timeout` for `ReadTimeout` and `READ_TIMEOUT`.

    URL paths are removed, since one such as `/timeout` says nothing about the error.
    """
    text = error.name if isinstance(error, Enum) else str(error)[:_MAX_TEXT_LENGTH]
    return _WORD_BREAK.sub(" ", _PATH.sub("", text)).lower()


def _safe_getattr(owner: object, name: str) -> object:
    """Returns the attribute, or None if it is missing or reading it raises any exception."""
    try:
        return getattr(owner, name, None)
    except Exception:  # A library's property may raise anything if there was no answer.
        return None
