"""Carries an HTTP/1 connection. What no rule changes is passed on byte for byte.

Requests and responses are carried independently, joined by a queue of exchanges, so that pipelined requests
get their answers in order. After an upgrade, or bytes that are not HTTP, the rest is passed on unread.
"""

from collections import deque
from collections.abc import Generator
from dataclasses import dataclass
from typing import Final

from faultlab_chaos.relay.http1.direction import Direction, InputEnded
from faultlab_chaos.relay.http1.framing import Body, Head, NotHttp, format_response_head, make_body
from faultlab_chaos.relay.http2.session import Http2
from faultlab_chaos.relay.link import (
    MAX_HOLDBACK_S,
    Alarm,
    Close,
    Link,
    RequestDelay,
    Reset,
    Session,
    Steps,
    pass_on,
)
from faultlab_chaos.relay.matching import Headers
from faultlab_chaos.relay.plan import Choice, Plan, may_have_body
from faultlab_chaos.relay.rules import UnreadableCounter

_MAX_PIPELINED: Final = 32
"""The maximum number of unanswered requests on a connection. Further requests wait."""


@dataclass(slots=True)
class _Exchange:
    request: Head
    """A request that is waiting for its response."""
    body: Body
    """The request's body."""
    plan: Plan | None
    ending: Choice | None = None
    """The rule that answers or resets the request instead of the server.

    If it is set, `plan` is the request's plan, and otherwise the response's.
    """


class Http1(Session):
    """The session of an HTTP/1 connection, which runs one generator for requests and one for responses."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._up = Direction(link, link.caller, link.server)
        self._down = Direction(link, link.server, link.caller)
        self._exchanges: deque[_Exchange] = deque()
        self._answered = 0
        self._in_request = False
        self._withholding = False
        """Whether a request has arrived that the server does not know of yet."""
        self._withheld_until = 0.0
        self._delay: RequestDelay | None = None
        """The delay of the latest delayed request."""
        self._delay_alarm = Alarm(link)
        self._server_keeps_alive = True
        self._reading = True
        self._upgraded = False
        self._unreadable = UnreadableCounter(link.rules, link.address, "other")
        self._successor: Session | None = None
        self._requests = self._carry_requests()
        self._responses = self._carry_responses()

    def step(self) -> Session | None:
        """Advances requests and responses as far as possible. Returns the next session after an upgrade."""
        caller = self._link.caller
        if caller.ended and self._delay is not None:
            self._delay.record_cancellation()
        while True:
            before = (self._answered, self._reading)
            next(self._requests)
            next(self._responses)
            may_continue = caller.inbox or caller.ended or not self._reading
            if self._successor or not may_continue or before == (self._answered, self._reading):
                self.buffered = len(self._up.held) + len(self._down.held)
                return self._successor

    def is_idle(self) -> bool:
        """Returns whether no request is in progress or, once reading has stopped, all output has ended."""
        if not self._reading:
            return self._link.caller.finished
        return not (self._exchanges or self._in_request or self._up.held or self._link.caller.inbox)

    def has_delayed_request(self) -> bool:
        """Returns whether a delayed request is in progress and no cancellation of it is due yet."""
        if self._delay is None or not self._reading or not (self._withholding or self._exchanges):
            return False
        return not self._delay.is_cancellation_due()

    def close(self) -> None:
        """Cancels the session's timers, and closes its request and response generators."""
        self._delay_alarm.cancel()
        self._up.alarm.cancel()
        self._down.alarm.cancel()
        self._requests.close()
        self._responses.close()

    def _carry_requests(self) -> Steps:
        """Relays the caller's requests one by one, and passes on unparsed whatever follows the last one."""
        link = self._link
        up = self._up
        try:
            while self._reading:
                if len(self._exchanges) < _MAX_PIPELINED and (head := up.read_head()):
                    yield from self._carry_request(head)
                else:
                    yield
        except NotHttp:
            self._unreadable.record_traffic()
        except InputEnded:
            pass
        self._in_request = self._withholding = False
        self._withheld_until = 0
        up.release()
        while True:
            if link.caller.inbox and not self._upgraded and not link.caller.finished:
                self._unreadable.record_traffic()
            if link.caller.inbox or not self.has_delayed_request():
                pass_on(link.caller, link.server)
            yield

    def _carry_request(self, head: Head) -> Steps:
        """Relays one request to the server, unless a rule delays, changes or ends it.

        After a CONNECT or an upgrade request, waits for the response before returning.
        """
        link = self._link
        up = self._up
        body = make_body(head)
        plan, response_plan = link.rules.admit(link.address, head.method, head.target, head.fields)
        exchange = _Exchange(head, body, response_plan)
        self._in_request = True
        if not self._exchanges:
            self._delay = None
        if plan is None:
            self._send_to_server(exchange)
            up.release()
            yield from up.pass_body(body)
        else:
            self._withholding = True
            if plan.delay_s() > 0:
                self._delay = RequestDelay(link, plan, self._delay_alarm)
                if link.caller.ended:
                    self._delay.record_cancellation()
                yield from self._delay.wait()
            if ending := plan.find_ending():
                yield from self._withhold(_Exchange(head, body, plan, ending))
            else:
                yield from self._change_request(exchange, plan)
        self._in_request = False
        if head.method == b"CONNECT" or b"upgrade" in head.fields:
            # Only the response tells which protocol comes next.
            while self._exchanges and self._reading:
                yield

    def _withhold(self, exchange: _Exchange) -> Steps:
        """Discards a request that a rule ends, and queues its exchange so that the caller gets the rule's
        response or reset. If the connection cannot be reused, waits for the pending responses and raises
        Close.
        """
        assert exchange.ending is not None
        self._withholding = False
        self._exchanges.append(exchange)
        yield from self._up.discard_body(exchange.body)
        if exchange.ending.effects.reset or not exchange.body.done or not _is_reusable(exchange.request):
            while self._exchanges and self._reading:
                yield
            raise Close

    def _change_request(self, exchange: _Exchange, plan: Plan) -> Steps:
        """Forwards a request to the server with the headers and body that the plan prescribes."""
        up = self._up
        head = exchange.request
        body = exchange.body
        new_body = None
        if change := plan.decide_body_change(possible=head.method != b"CONNECT"):
            if head.expects_continue and not self._exchanges:
                self._link.caller.outbox += format_response_head(100, [])
            old_body = (yield from up.collect_body(body)) if change == "patch" else None
            new_body = plan.make_new_body(old_body, head.fields.get(b"content-encoding", b""))
        self._send_to_server(exchange)
        up.release_changed(head, plan.make_new_headers(head.headers, new_body), new_body)
        if new_body is None:
            yield from up.pass_body(body)
        else:
            yield from up.discard_body(body)
            if not body.done:
                raise Close

    def _send_to_server(self, exchange: _Exchange) -> None:
        """Queues the exchange for its response, first reconnecting if the server's close must be hidden.

        The request's bytes are forwarded separately.
        """
        server = self._link.server
        if (server.ended or server.inbox) and self._should_hide_close() and self._has_no_request_at_server():
            self._link.reconnect()
        self._withholding = False
        self._withheld_until = 0
        self._exchanges.append(exchange)

    def _has_no_request_at_server(self) -> bool:
        """Returns whether the relay itself will answer or reset every pending request."""
        return all(exchange.ending for exchange in self._exchanges)

    def _should_hide_close(self) -> bool:
        """Returns whether to hide from the caller that the server has closed the connection.

        A server closes a connection that seems idle, perhaps with a 408. If it only seems idle because the
        relay withholds messages, the caller must not notice, and the next request gets a new connection.
        """
        if self._link.server.broken or not self._server_keeps_alive or not self._reading:
            return False
        return self._withholding or not self._down.alarm.is_due(self._withheld_until)

    def _carry_responses(self) -> Steps:
        """Relays the responses to the caller, in the order of their requests.

        After an upgrade, or anything that is not an expected response, passes on the rest unparsed.
        """
        link = self._link
        down = self._down
        server = link.server
        try:
            while not self._upgraded:
                if self._exchanges:
                    yield from self._carry_response(self._exchanges[0])
                    self._exchanges.popleft()
                    self._answered += 1
                    continue
                down.pass_empty_lines()
                if (server.inbox or server.ended) and not link.caller.full and not self._should_hide_close():
                    break
                yield
        except NotHttp:
            self._unreadable.record_traffic()
        except InputEnded:
            pass
        self._reading = False
        down.release()
        while True:
            pass_on(server, link.caller)
            yield

    def _carry_response(self, exchange: _Exchange) -> Steps:
        """Passes one response to the caller, delayed, changed or replaced as the exchange's plan demands.

        Raises Close if the connection cannot be used afterwards.
        """
        link = self._link
        down = self._down
        request = exchange.request
        plan = exchange.plan
        if plan is not None and exchange.ending is not None:
            while link.caller.full:
                yield
            self._withheld_until = link.now() + MAX_HOLDBACK_S
            self._answer_or_reset(exchange, plan, exchange.ending, reusable=_is_reusable(request))
            return
        while (head := down.read_head()) is None or (head.status < 200 and head.status != 101):
            if head is None:
                yield
            else:
                down.release()
        self._server_keeps_alive = head.keeps_alive
        switches = head.status == 101 or (request.method == b"CONNECT" and head.status < 300)
        has_body = may_have_body(request.method, head.status) and not switches
        body = make_body(head) if has_body else Body(0)
        headers = head.headers
        new_body = None
        if plan is not None:
            if plan.delay_s() > 0:
                yield from down.alarm.wait_for_delay(plan)
                if request.keeps_alive and not link.caller.ended:
                    self._withheld_until = link.now() + MAX_HOLDBACK_S
            if ending := plan.find_ending():
                if not ending.effects.reset:
                    yield from down.discard_body(body, link.now() + MAX_HOLDBACK_S)
                is_synchronized = body.done and exchange.body.done and head.keeps_alive and not switches
                self._answer_or_reset(
                    exchange, plan, ending, reusable=is_synchronized and request.keeps_alive
                )
                return
            new_body = yield from self._make_replacement_body(head, body, plan, has_body)
            headers = plan.make_new_headers(headers, new_body)
        abandoned = new_body is not None and (body.until_close or not body.done)
        closes = abandoned or (link.draining and not switches and self._is_last(exchange))
        if closes:
            headers = _add_connection_close(headers)
        down.release_changed(head, headers, new_body)
        if new_body is None:
            yield from down.pass_body(body)
        if closes:
            raise Close
        if switches:
            yield from self._switch_protocol(head)

    def _make_replacement_body(
        self, head: Head, body: Body, plan: Plan, has_body: bool
    ) -> Generator[None, None, bytes | None]:
        """Returns the body that the plan substitutes for the response's, or None if the body stays.

        Collects the original body for a patch, and discards it if it is replaced.
        """
        change = plan.decide_body_change(possible=has_body)
        if change is None:
            return None
        old_body = (yield from self._down.collect_body(body)) if change == "patch" else None
        new_body = plan.make_new_body(old_body, head.fields.get(b"content-encoding", b""))
        if new_body is not None:
            yield from self._down.discard_body(body, self._link.now() + MAX_HOLDBACK_S)
        return new_body

    def _answer_or_reset(self, exchange: _Exchange, plan: Plan, ending: Choice, *, reusable: bool) -> None:
        """Counts the request as affected, and sends the rule's own response to the caller.

        Raises Reset instead if the rule resets, and Close after the response if the connection must not be
        reused.
        """
        ending.record_affected()
        if ending.effects.reset:
            raise Reset
        answer = plan.make_response(ending)
        headers = answer.headers
        if not any(name == b"content-length" for name, _ in headers) and answer.status not in (204, 304):
            headers = [*headers, (b"content-length", b"0")]
        closes = not reusable or (self._link.draining and self._is_last(exchange))
        if closes:
            headers = _add_connection_close(headers)
        elif exchange.request.is_http_10:
            headers = [*headers, (b"Connection", b"keep-alive")]
        self._link.caller.outbox += format_response_head(answer.status, headers) + answer.body
        if closes:
            raise Close

    def _switch_protocol(self, response: Head) -> Steps:
        """Hands over to an HTTP/2 session after an h2c upgrade, or else marks the connection as upgraded."""
        if response.fields.get(b"upgrade", b"").lower() == b"h2c":
            while self._in_request:
                yield
            self._successor = Http2(self._link, upgraded=True)
            yield  # This session is not stepped again.
        self._upgraded = True

    def _is_last(self, exchange: _Exchange) -> bool:
        """Returns whether the caller has sent this whole request, and nothing after it."""
        more = self._withholding or self._up.held or self._link.caller.inbox
        return len(self._exchanges) == 1 and exchange.body.done and not more


def _is_reusable(request: Head) -> bool:
    """Returns whether another request can follow one that the relay answers itself.

    After `Expect`, the caller may or may not send the body, so the next request could not be found.
    """
    return request.keeps_alive and not request.expects_continue and request.method != b"CONNECT"


def _add_connection_close(headers: Headers) -> Headers:
    """Returns the headers with `Connection: close` in place of any Connection and Keep-Alive headers."""
    kept = [(name, value) for name, value in headers if name.lower() not in (b"connection", b"keep-alive")]
    return [*kept, (b"Connection", b"close")]
