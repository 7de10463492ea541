"""One request and its response in HTTP/2: a stream from the caller, and perhaps one to the server."""

from collections.abc import Callable, Generator

from faultlab_chaos.contract.http import MAX_PATCHED_BODY
from faultlab_chaos.relay.http2.leg import Code, Stream
from faultlab_chaos.relay.link import MAX_HOLDBACK_S, Alarm, Link, RequestDelay, Steps
from faultlab_chaos.relay.matching import Headers, to_fields
from faultlab_chaos.relay.plan import Choice, Plan, may_have_body


class _Abort(Exception):
    """Resets the caller's stream with this code, and cancels the server's."""

    def __init__(self, code: int) -> None:
        self.code = code


class Call:
    """One HTTP/2 request and its response, with the faults that the rules apply to them."""

    def __init__(
        self,
        link: Link,
        caller: Stream,
        open_stream: Callable[[Call], Generator[None, None, Stream | None]],
        wake: Callable[[Call], None],
    ) -> None:
        """`open_stream` waits for a stream to the server, and returns None if the server accepts no more.

        `wake` schedules the call's next step.
        """
        self.caller = caller
        self.server: Stream | None = None
        self.answers_itself = False
        self.has_fault = False
        """Whether a rule chose the request or its response."""
        self.delay: RequestDelay | None = None
        self.blocked: list[Stream] = []
        """The streams on which the last step could not send everything."""
        self._link = link
        self._open_stream = open_stream
        self._wake = wake
        self._method = b""
        self._alarms: list[Alarm] = []
        self._tasks: list[Steps] = []

    def begin(self) -> None:
        """Queues the task that relays the request whose head has arrived.

        The task first runs in the next `step`.
        """
        self._tasks.append(self._carry_request())

    def adopt(self, server: Stream) -> None:
        """Carries the response to a request that was sent as HTTP/1, before an upgrade."""
        self.server = server
        self.caller.ended = server.finished = True
        self._tasks.append(self._carry_response(server, None))

    def step(self) -> bool:
        """Advances the request and the response as far as possible, and resets the caller's stream if either
        aborts. Returns whether the call is over.
        """
        self.blocked.clear()
        try:
            # The request's task appends the response's, which then runs in this step too.
            self._tasks = [task for task in self._tasks if next(task, "done") != "done"]
        except _Abort as abort:
            self.caller.reset(abort.code)
            return True
        return not self._tasks or (self.delay is not None and self.delay.is_cancellation_due())

    def close(self, code: int = Code.CANCEL) -> None:
        """Cancels the call's timers and closes its streams.

        Resets the server's stream if it is still open.
        """
        for alarm in self._alarms:
            alarm.cancel()
        self._alarms.clear()
        self._tasks.clear()
        self.blocked.clear()
        self.caller.close()
        if self.server is not None:
            self.server.reset(code)
            self.server.close()

    def _carry_request(self) -> Steps:
        """Applies the matching rules to the request, and then forwards, answers or resets it."""
        link = self._link
        caller = self.caller
        head = caller.head or []
        new_body = None
        fields = to_fields(head)
        if b":authority" in fields:
            fields.setdefault(b"host", fields[b":authority"])
        self._method = fields.get(b":method", b"")
        plan, response_plan = link.rules.admit(link.address, self._method, fields.get(b":path", b""), fields)
        self.has_fault = plan is not None or response_plan is not None
        if plan is not None:
            if plan.delay_s() > 0:
                self.delay = RequestDelay(link, plan, self._new_alarm())
                yield from self.delay.wait()
            if ending := plan.find_ending():
                yield from self._answer_or_reset(plan, ending)
                yield from _discard(caller)
                return
            if fields.get(b"expect", b"").lower() == b"100-continue" and plan.changes_body():
                caller.send_headers([(b":status", b"100")], end=False)
            head, new_body = yield from self._change_message(
                caller, plan, has_body=self._method != b"CONNECT"
            )
        server = self.server = yield from self._open_stream(self)
        if server is None:
            raise _Abort(Code.REFUSED_STREAM)
        self._tasks.append(self._carry_response(server, response_plan))
        if new_body is None:
            yield from self._forward(caller, server, head)
        else:
            yield from self._send(server, head, new_body)
        yield from _discard(caller)

    def _carry_response(self, server: Stream, plan: Plan | None) -> Steps:
        """Relays the server's response to the caller, with the plan's fault if there is a plan, and then
        waits for the end of the request. Raises `_Abort` if the server resets its stream.
        """
        while server.head is None:
            if server.reset_code is not None:
                raise _Abort(server.reset_code)
            yield
        if plan is None:
            yield from self._forward(server, self.caller, server.head)
        elif plan.is_grpc:
            yield from self._apply_grpc_response_fault(server, plan)
        else:
            yield from self._apply_response_fault(server, plan)
        # The server may still tell the caller to stop sending.
        while not self.caller.ended and not self.answers_itself:
            if server.reset_code is not None:
                raise _Abort(server.reset_code)
            yield

    def _apply_response_fault(self, server: Stream, plan: Plan) -> Steps:
        """Delays the server's response as planned, and then changes, replaces or resets it."""
        yield from self._new_alarm().wait_for_delay(plan)
        if ending := plan.find_ending():
            if not ending.effects.reset:
                yield from self._let_finish(server)
            yield from self._answer_or_reset(plan, ending)
            return
        status = to_fields(server.head or []).get(b":status", b"")
        has_body = len(status) == 3 and status.isdigit() and may_have_body(self._method, int(status))
        head, new_body = yield from self._change_message(server, plan, has_body=has_body)
        if new_body is None:
            yield from self._forward(server, self.caller, head)
        else:
            yield from self._let_finish(server)
            yield from self._send(self.caller, head, new_body)

    def _apply_grpc_response_fault(self, server: Stream, plan: Plan) -> Steps:
        """Applies the plan to a gRPC response, once a message or the trailers show that the server has acted.

        The headers wait for that, since clients retry only calls without any headers. They do not wait long,
        since the client of a stream may need them before it sends.
        """
        alarm = self._new_alarm()
        deadline = self._link.now() + MAX_HOLDBACK_S
        head_sent = False
        while not server.data and not server.ended:
            if server.reset_code is not None:
                raise _Abort(server.reset_code)
            if not head_sent and alarm.is_due(deadline):
                head_sent = True
                self.caller.send_headers(
                    _lowercase_names(plan.make_new_headers(server.head or [], None)), end=False
                )
            yield
        yield from alarm.wait_for_delay(plan)
        if ending := plan.find_ending():
            yield from self._answer_or_reset(plan, ending, head_sent=head_sent)
        elif head_sent:
            yield from self._forward(server, self.caller, None)
        else:
            head, _ = yield from self._change_message(server, plan, has_body=False)
            yield from self._forward(server, self.caller, head)

    def _answer_or_reset(self, plan: Plan, ending: Choice, *, head_sent: bool = False) -> Steps:
        """Resets the call, or cancels the server's stream and sends the caller the injected response.

        With `head_sent`, only gRPC trailers are sent.
        """
        ending.record_affected()
        self.answers_itself = True
        if ending.effects.reset:
            raise _Abort(Code.INTERNAL_ERROR)
        self.caller.discard()
        self._cancel_server()
        if head_sent:
            self.caller.send_headers(_lowercase_names(plan.make_grpc_trailers(ending)), end=True)
        else:
            answer = plan.make_response(ending)
            head = [(b":status", b"%d" % answer.status), *_lowercase_names(answer.headers)]
            yield from self._send(self.caller, head, answer.body)

    def _change_message(
        self, source: Stream, plan: Plan, *, has_body: bool
    ) -> Generator[None, None, tuple[Headers, bytes | None]]:
        """Applies the plan's changes to a message, first waiting for the body if it is to be patched.

        Returns the head to send, and the new body or None if the body stays. A replaced body is discarded.
        """
        head = source.head or []
        old_body = new_body = None
        change = plan.decide_body_change(possible=has_body)
        if change == "patch":
            source.widen_window(MAX_PATCHED_BODY)
            alarm = self._new_alarm()
            deadline = self._link.now() + MAX_HOLDBACK_S
            while source.receiving and len(source.data) <= MAX_PATCHED_BODY and not alarm.is_due(deadline):
                yield
            old_body = bytes(source.data) if source.ended else None
        if change is not None:
            new_body = plan.make_new_body(old_body, to_fields(head).get(b"content-encoding", b""))
        if new_body is not None:
            source.discard()
        return _lowercase_names(plan.make_new_headers(head, new_body)), new_body

    def _let_finish(self, server: Stream) -> Steps:
        """Discards the response that the caller will not get, gives the server a short time to finish it, and
        then cancels the server's stream. Marks the call as answered by the relay.
        """
        server.discard()
        alarm = self._new_alarm()
        deadline = self._link.now() + MAX_HOLDBACK_S
        while server.receiving and not alarm.is_due(deadline):
            yield
        self.answers_itself = True
        self._cancel_server()

    def _cancel_server(self) -> None:
        """Resets the stream to the server with CANCEL, if there is one, and wakes the call."""
        if self.server is not None:
            self.server.reset(Code.CANCEL)
            self._wake(self)  # The request's task may be waiting for the server's window.

    def _forward(self, source: Stream, sink: Stream, head: Headers | None) -> Steps:
        """Copies `head`, data and trailers from `source` to `sink`, until the sink is finished or reset.

        Raises `_Abort` if the source is reset before its end.
        """
        if head is not None:
            sink.send_headers(head, end=source.ended and not source.data and source.trailers is None)
        while not sink.finished and sink.reset_code is None:
            if source.data or (source.ended and source.trailers is None):
                source.consume(sink.send_data(source.data, end=source.ended and source.trailers is None))
            if source.data:
                self.blocked.append(sink)
            elif source.trailers is not None:
                sink.send_headers(source.trailers, end=True)
            elif source.reset_code is not None and not source.ended:
                raise _Abort(source.reset_code)
            if not sink.finished:
                yield

    def _send(self, sink: Stream, head: Headers, body: bytes) -> Steps:
        """Sends a complete message on `sink`, yielding while flow control blocks the body."""
        sink.send_headers(head, end=not body)
        unsent = bytearray(body)
        while unsent and sink.reset_code is None:
            del unsent[: sink.send_data(unsent, end=True)]
            if unsent:
                self.blocked.append(sink)
                yield

    def _new_alarm(self) -> Alarm:
        """Returns a new alarm that wakes this call, and adds the alarm to the call's list."""
        self._alarms.append(Alarm(self._link, lambda: self._wake(self)))
        return self._alarms[-1]


def _discard(stream: Stream) -> Steps:
    """Drops the stream's body, and yields until the peer has ended the stream."""
    stream.discard()
    while not stream.ended:
        yield


def _lowercase_names(headers: Headers) -> Headers:
    """Returns the headers with lower-case names, as HTTP/2 requires.

    A header that is already in lower case keeps its tuple, whose type says whether it may be indexed.
    """
    return [header if header[0].islower() else (header[0].lower(), header[1]) for header in headers]
