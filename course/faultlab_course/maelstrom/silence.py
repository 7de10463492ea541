"""Explains a request that got no answer, from what its node logged and sent afterwards."""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.sim.loop import MS
from faultlab_course.maelstrom.formatting import excerpt, format_seconds
from faultlab_course.maelstrom.protocol import read_body
from faultlab_course.maelstrom.router.journal import ARRIVED, Journal, Log, Message
from faultlab_course.maelstrom.tracebacks import LoggedError, find_logged_errors

_MESSAGES_SEARCHED: Final = 100_000
_PROMPT_NS: Final = 250 * MS
"""A call that comes later than this after a request may have nothing to do with it."""


class _Header(msgspec.Struct):
    type: Any = None
    msg_id: Any = None
    in_reply_to: Any = None


class SilenceExplanation(NamedTuple):
    """The likely reason why a request got no reply."""

    advice: str = ""
    """Whole sentences. Empty if nothing points to a cause."""
    messages: Sequence[Message] = ()
    """The messages that the advice refers to."""
    logged: LoggedError | None = None


def explain_silence(
    request: Message, given_up_ns: int, journal: Journal, log: Log | None, unfinished: bytes
) -> SilenceExplanation:
    """Returns the first explanation that fits a request without a reply: a late reply, a logged error, a
    malformed reply, a missing newline, a lost or stuck call, or no output. It is empty if none fits.

    `unfinished` is what the node has printed since its last newline.
    """
    node = request.dest
    request_body = read_body(request.origin, request.body)
    kind = request_body["type"]
    later = journal.messages[request.id + 1 : request.id + _MESSAGES_SEARCHED]
    meanwhile = [message for message in later if message.sent_ns < given_up_ns]
    for reply in later[len(meanwhile) :]:
        if reply.dest == request.origin and _read_in_reply_to(reply) == request_body["msg_id"]:
            took = format_seconds(reply.sent_ns - request.sent_ns)
            return SilenceExplanation(f"The reply came after {took}, when the client had given up.", [reply])
    if log and (error := next(find_logged_errors(node, log, request.sent_ns, given_up_ns), None)):
        return SilenceExplanation(f"After it got the {kind}, {node} logged `{error.text}`.", logged=error)
    earlier = journal.messages[: request.id]
    if ignored := _find_ignored_reply(request.origin, request_body["msg_id"], earlier, meanwhile):
        return SilenceExplanation(
            f"{ignored.origin} sent the client `{excerpt(ignored.body)}`, but a reply has the type "
            f"{kind}_ok, and its in_reply_to must be the request's msg_id, {request_body['msg_id']}.",
            [ignored],
        )
    if unfinished.rstrip().endswith(b"}"):
        return SilenceExplanation(
            f"{node} printed `{excerpt(unfinished)}`, but a message must end with a newline."
        )
    if lost := next((message for message in meanwhile if _is_lost_call(node, message)), None):
        return SilenceExplanation(
            f"Meanwhile {node} called another node, and a fault dropped the message from {lost.origin} to "
            f"{lost.dest}. If the reply waits for that call, it needs a timeout.",
            [lost],
        )
    saw_all_messages = journal.full_at_ns is None and len(meanwhile) < _MESSAGES_SEARCHED - 1
    if saw_all_messages and (explanation := _explain_stuck_call(request, kind, earlier, meanwhile, journal)):
        return explanation
    if journal.full_at_ns is not None:
        return SilenceExplanation()
    return _explain_no_output(node, kind, earlier, meanwhile)


def _explain_no_output(
    node: str, kind: str, earlier: Sequence[Message], meanwhile: Sequence[Message]
) -> SilenceExplanation:
    """Returns advice for a node that sent no message while the client waited. It is empty for other nodes."""
    if any(message.origin == node for message in meanwhile):
        return SilenceExplanation()
    if any(message.origin == node for message in earlier):
        return SilenceExplanation(
            f"{node} had answered before, but printed nothing while the client waited. Check that it handles "
            f"{kind}, does not block there, and flushes stdout."
        )
    return SilenceExplanation(
        f"Reply with {kind}_ok to the request's src, and flush stdout after every line."
    )


def _explain_stuck_call(
    request: Message, kind: str, earlier: Sequence[Message], meanwhile: Sequence[Message], journal: Journal
) -> SilenceExplanation | None:
    """Explains a call that followed the request and got no reply, or after which the node fell silent.

    Returns None if the node made no such call promptly.
    """
    node = request.dest
    # What went unanswered before, such as a heartbeat with a msg_id, is not expected to be answered.
    one_way = {
        str(_parse_header(call).type)
        for call, reply in _find_calls(node, earlier, meanwhile)
        if reply is None
    }
    last = next((message for message in reversed(journal.messages) if message.origin == node), None)
    for call, reply in _find_calls(node, meanwhile, ()):
        if call.sent_ns > request.sent_ns + _PROMPT_NS:
            break
        called = f"After it got the {kind}, {node} called {call.dest}"
        if reply is None and str(_parse_header(call).type) not in one_way:
            return SilenceExplanation(
                f"{called} and got no reply while the client waited. If it waits for one, check that "
                f"{call.dest} sends it, with in_reply_to, even while it waits for a call of its own.",
                [call],
            )
        if reply and call is last:
            return SilenceExplanation(
                f"{called}, which replied, but {node} printed nothing more. Check that it keeps reading "
                "stdin while it waits for a reply.",
                [call, reply],
            )
    return None


def _find_calls(
    node: str, during: Sequence[Message], after: Sequence[Message]
) -> Iterator[tuple[Message, Message | None]]:
    """Yields the node's requests to other nodes and services among the messages `during`, each with its
    reply, which may come `after`, or with None. Dropped requests are left out.
    """
    replies = {
        str(_parse_header(message).in_reply_to): message
        for message in chain(during, after)
        if message.dest == node and message.fate == ARRIVED and b'"in_reply_to"' in message.body
    }
    for message in during:
        if message.origin != node or message.dest.startswith("c") or message.dropped:
            continue
        header = _parse_header(message)
        if header.msg_id is not None and header.in_reply_to is None:
            yield message, replies.get(str(header.msg_id))


def _parse_header(message: Message) -> _Header:
    """Returns a message's type and ids, or an empty header, because any body is allowed between nodes."""
    try:
        return msgspec.json.decode(message.body, type=_Header)
    except ValueError, RecursionError:
        return _Header()


def _read_in_reply_to(message: Message) -> object:
    """Returns the `in_reply_to` field of the message's body, or None if it has none."""
    return read_body(message.origin, message.body).get("in_reply_to")


def _find_ignored_reply(
    client: str, msg_id: int, earlier: Sequence[Message], meanwhile: Sequence[Message]
) -> Message | None:
    """Returns the first message to the waiting client that is not a late reply to an earlier request."""
    if not (to_client := [sent for sent in meanwhile if sent.dest == client]):
        return None
    answered = {str(_read_in_reply_to(sent)) for sent in earlier if sent.dest == client}
    for message in to_client:
        number = _read_in_reply_to(message)
        if type(number) is not int or not 1 <= number < msg_id or str(number) in answered:
            return message
    return None


def _is_lost_call(node: str, message: Message) -> bool:
    """Returns whether a fault dropped a request of the node, or the reply to one. Gossip does not count."""
    if not message.dropped:
        return False
    if b'"in_reply_to"' in message.body:
        return message.dest == node
    return message.origin == node and b'"msg_id"' in message.body
