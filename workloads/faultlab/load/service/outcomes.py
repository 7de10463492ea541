"""Turns the error of a request that Locust counted as a failure into its completion in the history."""

from enum import Enum
from typing import Final

from faultlab.contract.users import KEEP_ALIVE_RACE, UNCLASSIFIED
from faultlab.history.events import EventType
from faultlab.load.service.error_kinds import (
    classify,
    find_grpc_code,
    find_status,
    get_class_names,
    iter_causes,
)
from faultlab.load.service.keep_alive import is_race
from faultlab.masking.load import SECRETS

MAX_DETAIL_LENGTH: Final = 200
"""The most characters of an error's details."""


def classify_failure(exception: object, status: int | None) -> tuple[EventType, str]:
    """Returns the type of the completion and its error text: `info` for a timeout or a broken connection, and
    otherwise `fail`. `status` is the response's, if any.
    """
    kind = classify(exception, has_status=status is not None)
    if kind == "status" and (status := status or find_status(exception)):
        return "fail", f"status: {status}"
    if kind == "broken" and is_race(exception):
        return "info", KEEP_ALIVE_RACE
    if kind in ("notSent", "timeout", "broken"):
        # Libraries read a body while they handle a miss of their own cache, which is then chained as a cause.
        informative = [
            error for error in iter_causes(exception) if not isinstance(error, AttributeError | KeyError)
        ]
        cause = _describe(informative[-1] if informative else exception)
        if kind == "timeout":
            return "info", f"timeout: {cause}"
        return "fail" if kind == "notSent" else "info", f"connection: {cause}"
    if kind == "unclassified":
        return "fail", f"{UNCLASSIFIED}{_describe(exception)}"
    has_own_message = get_class_names(exception) & {"ResponseError", "CatchResponseError"}
    return "fail", f"rejected: {_sanitize(exception) if has_own_message else _describe(exception)}"


def describe_rejection(exception: BaseException, explained: str) -> str:
    """Returns the error of a request that fails because its task raised.

    `explained` says what was raised, and where.
    """
    kind = classify(exception)
    is_of_a_client = kind == "status" or any(
        type(cause).__module__ != "builtins" or find_grpc_code(cause) for cause in iter_causes(exception)
    )
    return f"{UNCLASSIFIED if is_of_a_client and kind != 'rejected' else 'rejected: '}{_sanitize(explained)}"


def is_unanswered(exception: BaseException) -> bool:
    """Returns whether the exception means that no complete response came: a timeout or connection error."""
    return classify(exception) in ("notSent", "timeout", "broken")


def _describe(error: object) -> str:
    """Returns a short, masked, one-line description of an exception or any other reported error."""
    if not isinstance(error, BaseException):
        return _sanitize(error.name if isinstance(error, Enum) else error)
    if isinstance(error, OSError) and isinstance(error.strerror, str):
        return _sanitize(error.strerror)
    # gRPC's own text has several lines, and the code is not on the first.
    if (code := find_grpc_code(error)) and callable(details := getattr(error, "details", None)):
        return _sanitize(f"{code}: {details()}")
    return ": ".join(filter(None, (type(error).__name__, _sanitize(error))))


def _sanitize(text: object) -> str:
    """Returns the text on one line, with secrets masked, cut to `MAX_DETAIL_LENGTH`."""
    return " ".join(SECRETS.mask(str(text)).split())[:MAX_DETAIL_LENGTH]
