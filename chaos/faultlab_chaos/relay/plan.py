"""Decides what the rules do to a request or to its response, in either version of HTTP.

A protocol takes these steps in order: the delay, then an answer or reset if there is one (`find_ending`), and
otherwise the changes. A rule counts a request as affected at the step that makes its effect happen, and does
nothing once it has ended.
"""

import random
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import quote

from faultlab_chaos.contract.http import HttpEffects, HttpRule, RuleCounts
from faultlab_chaos.relay.matching import Headers, Matcher
from faultlab_chaos.relay.messages import Lease
from faultlab_chaos.relay.patching import CannotPatch, patch_body

_BODY_HEADERS: Final = frozenset(
    b"content-length transfer-encoding content-encoding trailer expect "
    b"content-md5 digest content-digest repr-digest".split()
)
_GRPC_STATUS_BY_HTTP_STATUS: Final = {400: 13, 401: 16, 403: 7, 404: 12, 429: 14, 502: 14, 503: 14, 504: 14}
"""How gRPC clients interpret an HTTP status. Any other status means 2, UNKNOWN."""
_MAX_GRPC_MESSAGE: Final = 1024
"""The maximum size of `grpc-message` in bytes. Clients reject trailers of more than 8 KB."""


def may_have_body(method: bytes, status: int) -> bool:
    """Returns whether HTTP allows a body in a response with this status to this method."""
    return method != b"HEAD" and status >= 200 and status not in (204, 304)


class Rule:
    """An `HttpRule` inside the relay, with its matcher, random numbers, counters and lease."""

    def __init__(self, spec: HttpRule, generation: int) -> None:
        self.spec = spec
        self.generation = generation
        self.matcher = Matcher(spec.match)
        self.random = random.Random(spec.seed)
        self.counts = RuleCounts(spec.id)
        self.until = 0.0

    def renew(self, lease: Lease) -> None:
        """Adopts the lease's rule and deadline and marks the rule as active, keeping its counters."""
        if lease.rule.match != self.spec.match:
            self.matcher = Matcher(lease.rule.match)
        self.spec = lease.rule
        self.until = lease.until
        self.counts.active = True


@dataclass(frozen=True)
class InjectedResponse:
    status: int
    headers: Headers
    body: bytes = b""


class Choice:
    """The effects of one rule on one request that it has chosen."""

    def __init__(self, rule: Rule) -> None:
        self.effects: HttpEffects = rule.spec.effects
        self.counts = rule.counts
        jitter_ms = rule.random.uniform(-self.effects.jitter_ms, self.effects.jitter_ms)
        self.delay_s = max(self.effects.delay_ms + jitter_ms, 0) / 1000
        self._counted = False

    def record_affected(self) -> None:
        """Counts the request as affected by the rule, at most once."""
        if not self._counted:
            self._counted = True
            self.counts.affected += 1

    def record_skipped(self, reason: str) -> None:
        """Counts, under `reason`, that the rule could not apply its effect to the request."""
        self.counts.skipped[reason] = self.counts.skipped.get(reason, 0) + 1

    def encode_headers(self) -> Headers:
        """Returns the headers that the rule sets, as pairs of bytes."""
        return [(name.encode(), value.strip().encode()) for name, value in self.effects.headers.items()]


class Plan:
    """The combined effects of all rules that chose one request, for either the request or its response."""

    def __init__(self, method: bytes, content_type: bytes) -> None:
        self.is_grpc = content_type.startswith(b"application/grpc")
        self._method = method
        self._content_type = content_type
        self._choices: list[Choice] = []

    def add(self, rule: Rule) -> None:
        """Records that the rule has chosen this request, so that its effects join the plan."""
        self._choices.append(Choice(rule))

    def begin_delay(self) -> None:
        """Counts the request as affected for each rule that delays it."""
        for choice in self._get_active_choices():
            if choice.delay_s > 0:
                choice.record_affected()

    def delay_s(self) -> float:
        """Returns the sum of the active rules' delays, which shrinks when a rule ends."""
        return sum(choice.delay_s for choice in self._get_active_choices())

    def find_ending(self) -> Choice | None:
        """Returns the first choice that resets or answers the request, or None.

        The caller must call its `record_affected`. A gRPC status for a request that is not gRPC is counted as
        skipped.
        """
        for choice in self._get_active_choices():
            effects = choice.effects
            if effects.reset or effects.status_code is not None:
                return choice
            if effects.grpc_status is not None:
                if self.is_grpc:
                    return choice
                choice.record_skipped("notGrpc")
        return None

    def make_response(self, choice: Choice) -> InjectedResponse:
        """Returns the HTTP response or gRPC status that the relay sends in place of the server's."""
        effects = choice.effects
        if effects.status_code is None or (self.is_grpc and effects.grpc_status is not None):
            return InjectedResponse(
                200, _overlay([(b"content-type", self._content_type)], self.make_grpc_trailers(choice))
            )
        body = (effects.body or "").encode()
        headers: Headers = []
        if effects.status_code not in (204, 304):
            if body:
                is_json = body.lstrip().startswith((b"{", b"["))
                headers.append(
                    (b"content-type", b"application/json" if is_json else b"text/plain; charset=utf-8")
                )
            headers.append((b"content-length", b"%d" % len(body)))
        if not may_have_body(self._method, effects.status_code):
            body = b""
        return InjectedResponse(effects.status_code, _overlay(headers, choice.encode_headers()), body)

    def make_grpc_trailers(self, choice: Choice) -> Headers:
        """Returns trailers with the rule's gRPC status, its body as the message, and its headers.

        Without a gRPC status, one is derived from the HTTP status.
        """
        status = choice.effects.grpc_status
        if status is None:
            status = _GRPC_STATUS_BY_HTTP_STATUS.get(choice.effects.status_code or 0, 2)
        trailers = [(b"grpc-status", b"%d" % status)]
        if choice.effects.body:
            message = choice.effects.body.encode()[:_MAX_GRPC_MESSAGE].decode(errors="ignore")
            trailers.append((b"grpc-message", quote(message).encode()))
        return _overlay(trailers, choice.encode_headers())

    def changes_body(self) -> bool:
        """Returns whether an active rule replaces or patches the body of the original message."""
        return bool(self._get_body_choices())

    def decide_body_change(self, possible: bool) -> Literal["replace", "patch"] | None:
        """Returns how the body is to change, or None if it stays. Only "patch" needs the old body.

        `possible` says whether the message may have a body. Rules that cannot apply count the request as
        skipped.
        """
        choices = self._get_body_choices()
        if self.is_grpc or not possible:
            for choice in choices:
                choice.record_skipped("grpcBody" if self.is_grpc else "noBody")
            return None
        if any(choice.effects.body is not None for choice in choices):
            return "replace"
        return "patch" if choices else None

    def make_new_body(self, old: bytes | None, content_encoding: bytes) -> bytes | None:
        """Returns the replaced or patched body, or None if it stays, and counts the request as affected or
        skipped for each rule that changes bodies. `old` is None if it was not collected.
        """
        new = None
        for choice in self._get_body_choices():
            if choice.effects.body is not None:
                old = new = choice.effects.body.encode()
            elif old is None:
                choice.record_skipped("tooLong")
                continue
            elif choice.effects.patch is not None:
                try:
                    old = new = patch_body(old, content_encoding, choice.effects.patch)
                except CannotPatch as error:
                    choice.record_skipped(error.reason)
                    continue
            content_encoding = b""
            choice.record_affected()
        return new

    def make_new_headers(self, headers: Headers, new_body: bytes | None) -> Headers:
        """Returns the headers with the rules' changes and the new body's length, or the same list if nothing
        changes. Counts the request as affected for each rule that sets headers.
        """
        if new_body is not None:
            headers = [(name, value) for name, value in headers if name.lower() not in _BODY_HEADERS]
            headers.append((b"content-length", b"%d" % len(new_body)))
        for choice in self._get_changing_choices():
            if choice.effects.headers:
                headers = _overlay(headers, choice.encode_headers())
                choice.record_affected()
        return headers

    def _get_active_choices(self) -> list[Choice]:
        """Returns the choices whose rules have not ended since they chose the request."""
        return [choice for choice in self._choices if choice.counts.active]

    def _get_changing_choices(self) -> list[Choice]:
        """Returns the active choices that have no status of their own, and so may change the original
        message.
        """
        return [
            choice
            for choice in self._get_active_choices()
            if choice.effects.status_code is None and choice.effects.grpc_status is None
        ]

    def _get_body_choices(self) -> list[Choice]:
        """Returns the active choices that replace or patch the body of the original message."""
        return [
            choice
            for choice in self._get_changing_choices()
            if choice.effects.body is not None or choice.effects.patch is not None
        ]


def _overlay(headers: Headers, replacements: Headers) -> Headers:
    """Returns the headers with `replacements` in place of any that have the same names."""
    names = {name.lower() for name, _ in replacements}
    return [(name, value) for name, value in headers if name.lower() not in names] + replacements
