"""Simulated clients: each runs one operation at a time, and retries where that is safe.

A client with a session numbers its writes, and retries a write under the same number until it gets a reply or
runs out of attempts. A client without a session retries a write only after a definite refusal. Reads are
always retried. The history has one invocation and one completion for all attempts, so a write that was
applied twice shows up as a count that is too high, or as a duplicate in a list.

Some runs have transactions, on two keys that are always written and read together.

Lists appear in the history as counters: RPUSH returns the length, as INCR would, and a read of the list is
recorded as its length.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Any, Protocol

import msgspec

from faultlab.history.events import Event, EventType
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind
from faultlab.sim.loop import Loop
from faultlab.sim.trace import TraceRecorder
from faultlab.systems.raft.kv.commands import COMMANDS, prepare, prepare_transaction

from .options import ClientOptions

Submit = Callable[[str, Kind, bytes, "Attempt"], bool]
"""Delivers (machine, kind, command, reply slot) to a member; returns False if the machine has no process."""

_DEFINITE = ("-NOTLEADER", "-BUSY", "-MOVED")
"""Error codes after which nothing happened."""
_READS = frozenset(name for name, spec in COMMANDS.items() if spec.kind is Kind.READ)


class ClientRequest(msgspec.Struct, frozen=True):
    """One operation, both as a RESP command and in the history's form."""

    name: str
    args: tuple[bytes, ...]
    f: str
    """The operation's name in the history; empty for opening a session, which is not recorded."""
    key: str
    value: Any = None
    queued: tuple[tuple[bytes, ...], ...] = ()
    """The commands of the transaction, if this is an EXEC."""

    @property
    def is_read(self) -> bool:
        return self.name in _READS


class Attempt:
    """One attempt at a request. Serves as the `Slot` that receives the reply."""

    __slots__ = ("_client", "_machine", "_number")

    def __init__(self, client: Client, number: int, machine: str) -> None:
        self._client = client
        self._number = number
        self._machine = machine

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Sends the reply to the client over the simulated network."""
        del member, term
        self._client.deliver_reply(self._number, self._machine, result)


class Client:
    """One simulated client."""

    def __init__(self, pool: ClientPool, number: int, session: bool) -> None:
        self._pool = pool
        self._number = number
        self._uses_session = session
        self._session: int | None = None
        self._process = number
        self._last_write = 0
        self._request: ClientRequest | None = None
        self._attempt = 0
        """Numbers this client's attempts, so that late replies to earlier ones are ignored."""
        self._attempts_made = 0
        self._uncertain = False
        """Whether an attempt at the current request may have taken effect."""
        self._preferred_machine = ""
        self._sent_to = ""

    def begin(self) -> None:
        """Draws the next operation, records its invocation and sends it; a client that lacks its session
        opens one instead. Does nothing while a request is in flight or once all operations have started.
        """
        pool = self._pool
        if self._request is not None:
            return
        if self._uses_session and self._session is None:
            ttl = b"%d" % pool.options.session_ttl_ms
            self._start(ClientRequest("SESSION", (b"OPEN", b"TTL", ttl), "", ""))
            return
        request = pool.next_request(self._number)
        if request is None:
            return
        pool.record(self._process, "invoke", request, request.value)
        if not request.is_read:
            self._last_write += 1
        self._start(request)

    def _start(self, request: ClientRequest) -> None:
        """Makes the request the current operation, resets the retry state, and sends the first attempt."""
        self._request = request
        self._attempts_made = 0
        self._uncertain = False
        self._send()

    def _send(self) -> None:
        """Sends an attempt at the current request to the preferred or a random machine, and starts its
        timeout.
        """
        pool = self._pool
        request = self._request
        assert request is not None
        self._attempts_made += 1
        self._attempt += 1
        wanders = pool.rng.random() < pool.options.wander
        machine = pool.choose_machine() if wanders or not self._preferred_machine else self._preferred_machine
        self._sent_to = machine
        number = self._attempt
        delay_ns = pool.delay_ns()
        pool.loop.after(delay_ns, self._deliver, number, machine, request)
        pool.loop.after(pool.options.patience_ns, self._on_timeout, number)

    def _deliver(self, number: int, machine: str, request: ClientRequest) -> None:
        """Encodes the request and submits it to the machine, now that it has crossed the network.

        A write in a session is wrapped in a REQ. A machine without a process yields a NOTLEADER error.
        """
        pool = self._pool
        name = request.name
        args = [request.name.encode(), *request.args]
        kind = COMMANDS[name].kind
        if self._session is not None and kind is Kind.WRITE and request.f:
            name = "REQ"
            args = [b"REQ", b"%d" % self._session, b"%d" % self._last_write, *args]
        if request.queued:
            queued = [_encode_command(words) for words in request.queued]
            command = prepare_transaction(COMMANDS[name], args, "", queued, [])
        else:
            command = prepare(COMMANDS[name], args)
        assert isinstance(command, bytes), command
        if not pool.submit(machine, kind, command, Attempt(self, number, machine)):
            pool.loop.after(pool.delay_ns(), self._handle_result, number, "-NOTLEADER nobody listens there")

    def deliver_reply(self, number: int, machine: str, result: Result) -> None:
        """Delivers a member's reply after a network delay, unless it belongs to an earlier attempt."""
        del machine
        if number == self._attempt:
            self._pool.loop.after(self._pool.delay_ns(), self._handle_result, number, result)

    def _on_timeout(self, number: int) -> None:
        """Gives attempt `number` a TIMEOUT error as its result, unless the attempt has already ended."""
        self._handle_result(number, "-TIMEOUT no answer")

    def _handle_result(self, number: int, result: Result) -> None:
        """Completes the operation with an attempt's result, stores a newly opened session, or handles an
        error. A success makes its machine the preferred one. The result of an earlier attempt is ignored.
        """
        request = self._request
        if number != self._attempt or request is None:
            return
        self._attempt += 1
        if isinstance(result, str) and result.startswith("-"):
            self._handle_error(request, result)
            return
        self._preferred_machine = self._sent_to
        if not request.f:
            assert isinstance(result, int)
            self._session = result
            self._finish()
        else:
            self._pool.check_reply(self._number, request, result)
            self._complete(
                request,
                "fail" if request.f == "cas" and result == 0 else "ok",
                _to_history_value(request, result),
            )

    def _handle_error(self, request: ClientRequest, error: str) -> None:
        """Retries the request after a pause if that is safe and attempts are left.

        Otherwise records "fail", or "info" if a write may have taken effect. Follows a redirect, and drops an
        expired or stale session without a retry.
        """
        self._preferred_machine = _parse_redirect(error) or ""
        if error.startswith(("-SESSIONEXPIRED", "-SESSIONSTALE")):
            self._session = None
            self._pool.reach_mark("session expired")
            self._complete(request, "info" if self._uncertain else "fail", None, error)
            return
        if error.startswith("-BUSY"):
            self._pool.reach_mark("new command refused" if "this command" in error else "busy")
        is_definite = error.startswith(_DEFINITE) or request.is_read
        if not is_definite:
            self._uncertain = True
        can_retry = is_definite or self._session is not None or not request.f
        if can_retry and (self._attempts_made < self._pool.options.attempts or not request.f):
            if self._uncertain:
                self._pool.reach_mark("write retried by a session")
            self._pool.loop.after(self._pool.pause_ns(self._attempts_made), self._retry, self._attempt)
        else:
            self._complete(request, "info" if self._uncertain else "fail", None, error)

    def _retry(self, number: int) -> None:
        """Sends the current request again, unless the client has moved past attempt `number`."""
        if number == self._attempt and self._request is not None:
            self._send()

    def _complete(
        self, request: ClientRequest, outcome: EventType, value: Any, error: str | None = None
    ) -> None:
        """Records and counts the operation's outcome, and ends the request.

        After an unknown outcome the client continues as a new process.
        """
        pool = self._pool
        pool.record(self._process, outcome, request, value, error)
        if outcome == "info":
            self._process = pool.allocate_process()
        pool.count_completion(succeeded=error is None)
        self._finish()

    def _finish(self) -> None:
        """Clears the current request, and schedules the next operation after a random think time."""
        pool = self._pool
        self._request = None
        pool.loop.after(pool.draw_think_ns(), self.begin)


class ClientPool:
    """All clients of a run, and the history of their operations."""

    def __init__(
        self,
        loop: Loop,
        rng: Random,
        options: ClientOptions,
        delay_ns: int,
        span_ns: int,
        machines: Callable[[], Sequence[str]],
        submit: Submit,
        recorder: TraceRecorder,
        listener: ClientListener,
    ) -> None:
        """Creates the clients, which `start` sets going.

        `span_ns` is the approximate time over which operations start. `machines` returns the clients'
        targets.
        """
        self.loop = loop
        self.rng = rng
        self.options = options
        self.submit = submit
        self.history: list[Event] = []
        self.transactions = options.transactions
        """The share of future operations that are transactions."""
        self.completions = 0
        """The number of operations that got a reply other than an error."""
        self._delay_ns = delay_ns
        self._think_ns = 0.6 * span_ns * options.count / max(1, options.operations)
        self._machines = machines
        self._recorder = recorder
        self._listener = listener
        self._remaining = options.operations
        self._burst_remaining = 0
        self._started = 0
        self._last_seen: dict[tuple[int, str], str] = {}
        sessions = round(options.sessions * options.count)
        self._clients = [Client(self, number, number < sessions) for number in range(options.count)]
        self._processes = options.count

    def start(self) -> None:
        """Starts the clients, staggered."""
        for client in self._clients:
            self.loop.after(self.draw_think_ns(), client.begin)

    def add_operations(self, operations: int) -> None:
        """Adds operations, and runs them and all remaining ones without delay."""
        self._remaining += operations
        self.start_burst(self._remaining)

    def start_burst(self, operations: int) -> None:
        """Wakes all clients, and shortens the think time to about one network delay for the next
        `operations`.
        """
        self._burst_remaining = operations
        for client in self._clients:
            self.loop.after(self.draw_think_ns(), client.begin)

    @property
    def remaining(self) -> int:
        """The number of operations that have not started yet."""
        return self._remaining

    @property
    def operations(self) -> int:
        """The number of operations started."""
        return self._started

    # The clients' interface.

    def next_request(self, client: int) -> ClientRequest | None:
        """Draws the client's next operation, and counts it as started; returns None once all operations have
        started.
        """
        if self._remaining <= 0:
            return None
        self._remaining -= 1
        self._burst_remaining -= self._burst_remaining > 0
        self._started += 1
        rng = self.rng
        options = self.options
        if self.transactions and rng.random() < self.transactions:
            return _make_transaction(rng.random() < options.reads, self._make_value(), options.session_ttl_ms)
        number = rng.randrange(options.keys)
        reads = rng.random() < options.reads
        family = rng.randrange(3)
        if family == 0:
            return _draw_register_request(
                f"r{number}", reads, rng, self._make_value(), self._last_seen.get((client, f"r{number}"))
            )
        if family == 1:
            name, f = ("GET", "get") if reads else ("INCR", "incr")
            return ClientRequest(name, (b"c%d" % number,), f, f"c{number}")
        key = b"l%d" % number
        if reads:
            return ClientRequest("LRANGE", (key, b"0", b"-1"), "get", key.decode())
        return ClientRequest("RPUSH", (key, self._make_value().encode()), "incr", key.decode())

    def _make_value(self) -> str:
        """Returns a unique value."""
        return f"v{self._started}".ljust(self.options.value_bytes, ".")

    def check_reply(self, client: int, request: ClientRequest, result: Result) -> None:
        """Remembers the value of a GET for later CAS operations, and reports a list with a
        duplicate value."""
        if request.name == "GET" and isinstance(result, bytes):
            self._last_seen[(client, request.key)] = result.decode()
        elif (
            request.name == "LRANGE"
            and isinstance(result, list)
            and len(result) != len(dict.fromkeys(map(str, result)))
        ):
            self._listener.report_violation(
                "", f"session exactly-once: the list {request.key} has a value twice: {result}"
            )

    def record(
        self, process: int, kind: EventType, request: ClientRequest, value: Any, error: str | None = None
    ) -> None:
        """Appends an event to the history and to the trace."""
        key = request.key or None
        self.history.append(Event(process, kind, request.f, key, value, self.loop.now, error=error))
        self._recorder.record(
            "invoke" if kind == "invoke" else "complete",
            number=process,
            text=f"{kind} {request.f} {request.key} {value if error is None else error}",
        )

    def count_completion(self, *, succeeded: bool) -> None:
        """Counts a finished operation if it got a reply other than an error."""
        self.completions += succeeded

    def allocate_process(self) -> int:
        """Returns a new process number for a client whose last operation has an unknown outcome."""
        self._processes += 1
        return self._processes - 1

    def reach_mark(self, mark: str) -> None:
        """Reports a coverage mark that a client has reached."""
        self._listener.on_client_mark(mark)

    def choose_machine(self) -> str:
        """Returns a random machine to send a request to."""
        return self.rng.choice(self._machines())

    def delay_ns(self) -> int:
        """Returns a one-way delay between a client and a member."""
        return int(self._delay_ns * self.rng.uniform(0.5, 1.5))

    def pause_ns(self, tries: int) -> int:
        """Returns a random delay before a retry, which doubles with each of the first six `tries`."""
        return int(self._delay_ns * self.rng.uniform(1, 2) * (1 << min(tries, 6)))

    def draw_think_ns(self) -> int:
        """Returns a random think time before a client's next operation; about one network delay during a
        burst.
        """
        mean_ns = self._delay_ns if self._burst_remaining else self._think_ns
        return int(mean_ns * self.rng.uniform(0.2, 1.8))


class ClientListener(Protocol):
    """Receives the clients' observations."""

    def report_violation(self, member: str, violation: str) -> None:
        """Reports a violated invariant."""
        ...

    def on_client_mark(self, what: str) -> None:
        """Reports a coverage mark that a client has reached."""
        ...


def _draw_register_request(
    key: str, reads: bool, rng: Random, value: str, last_seen: str | None
) -> ClientRequest:
    """Returns a GET, a SET or sometimes a CAS from the value that the client last saw."""
    if reads:
        return ClientRequest("GET", (key.encode(),), "get", key)
    if last_seen is not None and rng.random() < 0.4:
        return ClientRequest(
            "CAS", (key.encode(), last_seen.encode(), value.encode()), "cas", key, [last_seen, value]
        )
    return ClientRequest("SET", (key.encode(), value.encode()), "set", key, value)


def _make_transaction(reads: bool, value: str, ttl_ms: int) -> ClientRequest:
    """Returns a transaction that reads or writes both transaction keys.

    A write also sets a third key, which expires after a quarter of `ttl_ms`.
    """
    keys = ("t0", "t1")
    if reads:
        queued = tuple((b"GET", key.encode()) for key in keys)
        return ClientRequest("EXEC", (), "mget", "", list(keys), queued)
    sets = [(b"SET", key.encode(), value.encode()) for key in keys]
    # No client reads this key, but all members must expire it at the same entry.
    expiring = (b"SET", b"p" + value[:3].encode(), value.encode(), b"PX", b"%d" % max(1, ttl_ms // 4))
    return ClientRequest("EXEC", (), "mset", "", dict.fromkeys(keys, value), (sets[0], expiring, sets[1]))


def _encode_command(words: tuple[bytes, ...]) -> bytes:
    """Returns the log encoding of a client command's words, which must be valid."""
    command = prepare(COMMANDS[words[0].decode()], list(words))
    assert isinstance(command, bytes), command
    return command


def _parse_redirect(error: str) -> str | None:
    """Returns the host in a MOVED error; None for any other error."""
    if not error.startswith("-MOVED"):
        return None
    return error.rpartition(" ")[2].partition(":")[0]


def _to_history_value(request: ClientRequest, result: Result) -> Any:
    """Converts a reply into the value that the history records: a list's length for LRANGE, decoded text for
    other reads, and "OK" for a set. An empty list or a missing value becomes None.
    """
    if request.name == "LRANGE":
        assert isinstance(result, list)
        return str(len(result)) if result else None
    if request.f == "mget":
        assert isinstance(result, list)
        return [value.decode() if isinstance(value, bytes) else None for value in result]
    if request.f == "get":
        return result.decode() if isinstance(result, bytes) else None
    if request.f in ("set", "mset"):
        return "OK"
    return result
