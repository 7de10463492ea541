"""Turns the error of a request that Locust counted as a failure into its completion in the history."""

from enum import Enum
from typing import Final

from faultlab.contract.users import UNCLASSIFIED
from faultlab.history.events import EventType
from faultlab.load.service.error_kinds import causes, class_names, classify, grpc_code, status_in
from faultlab.load.service.masking import SECRETS

LONGEST: Final = 200
"""Characters of an error's details."""


def failure(exception: object, status: int | None) -> tuple[EventType, str]:
    """Returns the type of the completion and its error. `status` is the answer's, if one came."""
    kind = classify(exception, has_status=status is not None)
    if kind == "status" and (status := status or status_in(exception)):
        return "fail", f"status: {status}"
    if kind in ("notSent", "timeout", "broken"):
        # Libraries read a body while they handle a miss of their own cache, which is then chained as a cause.
        telling = [each for each in causes(exception) if not isinstance(each, AttributeError | KeyError)]
        cause = _describe(telling[-1] if telling else exception)
        if kind == "timeout":
            return "info", f"timeout: {cause}"
        return "fail" if kind == "notSent" else "info", f"connection: {cause}"
    if kind == "unclassified":
        return "fail", f"{UNCLASSIFIED}{_describe(exception)}"
    own_words = class_names(exception) & {"ResponseError", "CatchResponseError"}
    return "fail", f"rejected: {_short(exception) if own_words else _describe(exception)}"


def rejection(exception: BaseException, explained: str) -> str:
    """The error of a request that fails because its task raised. `explained` says what, and where."""
    kind = classify(exception)
    is_of_a_client = kind == "status" or any(
        type(each).__module__ != "builtins" or grpc_code(each) for each in causes(exception)
    )
    return f"{UNCLASSIFIED if is_of_a_client and kind != 'rejected' else 'rejected: '}{_short(explained)}"


def is_unanswered(exception: BaseException) -> bool:
    """Whether the exception means that no whole answer came: a timeout, or trouble with the connection."""
    return classify(exception) in ("notSent", "timeout", "broken")


def _describe(error: object) -> str:
    if not isinstance(error, BaseException):
        return _short(error.name if isinstance(error, Enum) else error)
    if isinstance(error, OSError) and isinstance(error.strerror, str):
        return _short(error.strerror)
    # gRPC's own text has several lines, and the code is not on the first.
    if (code := grpc_code(error)) and callable(details := getattr(error, "details", None)):
        return _short(f"{code}: {details()}")
    return ": ".join(filter(None, (type(error).__name__, _short(error))))


def _short(text: object) -> str:
    return " ".join(SECRETS.mask(str(text)).split())[:LONGEST]
