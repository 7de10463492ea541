"""Decides from the document alone which operations may be tried, and names the reasons against one."""

import re
from collections.abc import Iterator, Mapping
from enum import Enum
from typing import Final
from urllib.parse import unquote

from faultlab.text import join_names
from faultlab_search.openapi.document import ApiDocument, Operation, extract_noun, is_local_path, split_words

_DISRUPTION: Final = re.compile(
    "reset|migrate|restart|reboot|shutdown|quit|exit|halt|terminate|stop|kill|crash|purge|flush|clear|clean|"
    "cleanup|wipe|erase|drop|truncate|prune|delete|remove|destroy|revoke|restore|rollback|seed|init|install|"
    "upgrade|reload|rotate|disable|deactivate|logout|signout|drain|pause|pprof|heapdump|"
    "(reset|flush|purge|wipe|truncate|shutdown|rollback|destroy).+|(init|drop|delete|clear|seed)(db|all|data)"
)
"""Words for actions that end a session, reset data or stop the service."""
_ACTION: Final = re.compile(
    f"{_DISRUPTION.pattern}|start|cancel|rebuild|reindex|refresh|sync|import|exec|execute|trigger|send|enable|"
    "activate|approve|unsubscribe|recover|resume|archive|toggle|pop|dequeue|consume|increment|decrement|"
    "recalculate"
)
"""Words that mark an action even under GET."""
_DISRUPTIVE_WRITE: Final = re.compile(
    "(deletion|restart|migration|maintenance|password|token|login|signin|session|oauth|credential)s?|refresh"
)
"""Further words for such actions, which count only in a write. A new credential often ends the old one."""
_SIDE_EFFECT: Final = re.compile(
    "(deletion|restart|restore|import|migration|backup|mirror|(web)?hook|e?mail|sms|invite|invitation|setting|"
    "preference|config|configuration|permission|password|token|login|session|oauth|command|action|bulk|"
    "key|credential|merge|dispatche?|maintenance)s?"
)
"""Words for writes that reach beyond the new object: to other hosts, to access rights, or to all data."""
_CHANGE: Final = re.compile("update|set|replace|edit|change|run|apply")


class Reason(Enum):
    """Why an operation is not in the load, other than an HTTP status."""

    WRITE = "needs --allow-writes"
    UNSAFE = "left out for safety, as an action, a deletion or a change to existing data"
    ACTION = "left out for safety, as a POST that is no create (--send adds one)"
    ACCOUNT = "sets or checks a password"
    NO_ID = "no response had a suitable id"
    UNSUPPORTED = "malformed, refers to another file, or needs a body other than JSON or a form"
    NO_SAMPLE = "no sample value fits a field's schema (an example in the document helps)"
    REFUSED = "the sign-up, or the login after it, was refused"
    NO_FORM = "no page has a form with exactly this path, or not each time"
    NO_ANSWER = "no complete response"
    SLOW = "too slow for a load"
    NO_TIME = "the trial ran out of time"


class LeftOut(Exception):
    """An operation cannot be part of the load, for a reason or because of an HTTP status."""

    def __init__(self, reason: Reason | int) -> None:
        self.reason = reason


def describe_left_out(
    left_out: Mapping[str, Reason | int], *, needs_credential: bool = True
) -> Iterator[str]:
    """Yields a line for each reason or HTTP status, with the number and some names of its operations."""
    groups: dict[Reason | int, list[str]] = {}
    for name, reason in left_out.items():
        groups.setdefault(reason, []).append(name[:100])
    for reason, names in groups.items():
        text = reason.value if isinstance(reason, Reason) else f"status {reason}"
        advice = " (--header supplies a credential)" if reason in (401, 403) and needs_credential else ""
        yield f"{len(names):5}  {text}{advice}: {join_names(names, limit=3)}"


def is_action(text: str) -> bool:
    """Returns whether a path or a value has a word such as `reset`."""
    return any(map(_ACTION.fullmatch, _split_text(text)))


def ends_work(text: str) -> bool:
    """Returns whether a path or a value may end a session, reset data or stop the service."""
    return any(map(_DISRUPTION.fullmatch, _split_text(text)))


def _split_text(text: str) -> list[str]:
    """Returns the words of a path or a value, with `log-out` and its like as one word."""
    text = re.sub("(?i)(log|sign)[-_]?(out|off)", "/logout/", unquote(text))
    return split_words(re.sub("(?i)shut[-_]?down", "/shutdown/", text))


def find_form_objection(purpose: str) -> Reason | None:
    """Returns why a form with these words may not be submitted in a copy, or None."""
    words = _split_text(purpose)
    if ends_work(purpose) or any(map(_DISRUPTIVE_WRITE.fullmatch, words)):
        return Reason.UNSAFE
    return Reason.ACTION if is_action(purpose) or any(map(_SIDE_EFFECT.fullmatch, words)) else None


def find_objection(operation: Operation, document: ApiDocument, *, allows_writes: bool) -> Reason | None:
    """Returns why the operation may not be tried, or None. A write also needs ids of the load's own.

    Reason.ACTION is for a POST that is harmless in an isolated copy, or if the user names it.
    """
    if not is_local_path(operation.path):
        return Reason.UNSUPPORTED
    route = operation.route
    spec = operation.spec
    verbs = split_words(str(spec.get("operationId")))[:1] + split_words(str(spec.get("summary")))[:1]
    text = " ".join([*verbs, route])
    is_disruptive = ends_work(text) or any(map(_DISRUPTIVE_WRITE.fullmatch, _split_text(text)))
    objection = Reason.ACTION if operation.method == "POST" and not is_disruptive else Reason.UNSAFE
    if is_action(text) or route.endswith("/run") or operation.method == "DELETE":
        return objection
    if operation.method == "GET":
        return None
    if operation.method == "POST":
        is_collection = bool(re.search("(?<![su])s$", route)) or f"{route}/{{}}" in document.items
        has_input = spec.get("requestBody") or spec.get("parameters")
        # As in /expire-orders, the first of several words may be a verb, unless the collection can be read.
        is_noun = len(split_words(route.rpartition("/")[2])) == 1 or route in document.readable
        is_safe = (
            is_collection
            and route != operation.item
            and bool((has_input and is_noun) or extract_noun(route) in document.nouns)
            and not any(map(_CHANGE.fullmatch, verbs + split_words(route)))
        )
    else:
        is_safe = route.endswith("/{}")
    if not is_safe or any(map(_SIDE_EFFECT.fullmatch, split_words(unquote(route)))):
        return objection
    return None if allows_writes else Reason.WRITE
