"""A connection to a PostgreSQL server on which every wait has a deadline.

psycopg's blocking interface has no timeout for a statement, and two seconds as the shortest for connecting.
Its interface to libpq has neither limit, and waits wherever the caller does: here in `select`, which gevent
makes cooperative. Deadlines are values of `time.monotonic()`.
"""

import select
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import psycopg
from psycopg import pq
from psycopg.conninfo import make_conninfo
from psycopg.pq.abc import PGcancelConn, PGconn, PGresult

from faultlab.contract.addresses import format_host_port
from faultlab.load.drivers.addresses import resolve_host
from faultlab.load.drivers.contract import Gone, Indefinite, NotSent, Unanswered


class StatementResult(NamedTuple):
    """The server's reply to one statement."""

    row: tuple[bytes | None, ...] = ()
    """The first row, as text; empty if there is none."""
    changed: int = 0
    """The number of rows that the statement changed."""
    code: str = ""
    """The SQLSTATE of an error; empty after a success."""
    message: str = ""
    unreplicated: bool = False
    """Whether the server warned that it committed without waiting for its replicas."""
    before_commit: bool = False
    """Whether the error certainly came before the server began to commit."""


class PostgresSession:
    """One session, in which each statement is a transaction of its own. Not for two users at once."""

    def __init__(self, host: str, port: int, parameters: Mapping[str, str], deadline: float) -> None:
        """Connects and logs in with libpq's `parameters`; raises NotSent."""
        host = resolve_host(host)
        address = format_host_port(host, port)
        try:
            # libpq would look the name up itself, and block all other clients meanwhile.
            addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except OSError as error:
            raise Gone(f"connect to {address}: {error}") from error
        settings = {"host": host, **parameters, "hostaddr": str(addresses[0][4][0]), "port": str(port)}
        self._unreplicated = False
        self._session: PGconn = pq.PGconn.connect_start(make_conninfo("", **settings).encode())
        try:
            self._establish(address, deadline)
        except NotSent:
            self.close()
            raise
        self._session.nonblocking = 1
        self._session.notice_handler = self._on_notice

    def execute(
        self, statement: str, values: Sequence[str], deadline: float, cancel_at: float | None = None
    ) -> StatementResult:
        """Sends the statement once, and asks the server to cancel it if it still runs at `cancel_at`.

        Raises Indefinite, and then the connection is closed."""
        self._unreplicated = False
        try:
            self._session.send_query_params(statement.encode(), [value.encode() for value in values])
            while self._session.flush():
                _wait(self._session.socket, select.POLLOUT, deadline)
            if cancel_at is not None and cancel_at < deadline:
                try:
                    self._receive(cancel_at)
                except TimeoutError:
                    self._cancel(deadline)
            return self._read_result(deadline, commits=statement == "COMMIT")
        except TimeoutError as error:
            self.close()
            raise Indefinite("no answer within the operation's timeout") from error
        except psycopg.OperationalError as error:
            self.close()
            raise Indefinite(_first_line(str(error))) from error

    def close(self) -> None:
        self._session.finish()

    def _establish(self, address: str, deadline: float) -> None:
        """Waits until the connection is ready.

        Raises Unanswered if the server accepts it and then is silent or hangs up, and NotSent for any other
        failure.
        """
        if self._session.status != pq.ConnStatus.BAD:
            try:
                _poll(self._session, self._session.connect_poll, deadline)
            except TimeoutError as error:
                if self._session.status == pq.ConnStatus.STARTED:
                    raise NotSent(f"connect to {address}: timed out") from error
                raise Unanswered(f"{address} does not answer as PostgreSQL does: timed out") from error
        if self._session.status != pq.ConnStatus.OK:
            reason = _first_line(
                self._session.error_message.decode(errors="replace").rpartition(" failed: ")[2]
            )
            if reason.startswith("server closed the connection"):
                raise Unanswered(f"{address} does not answer as PostgreSQL does: {reason}")
            raise NotSent(f"connect to {address}: {reason}")

    def _receive(self, deadline: float) -> None:
        """Reads from the socket until a result is ready. Raises TimeoutError at the deadline."""
        while self._session.is_busy():
            _wait(self._session.socket, select.POLLIN, deadline)
            self._session.consume_input()

    def _read_result(self, deadline: float, *, commits: bool) -> StatementResult:
        """Reads until the server is ready again. Unless the statement itself `commits`, an automatic commit
        comes after its result, and may add an error to it."""
        last = None
        before_commit = not commits
        self._receive(deadline)
        while (result := self._session.get_result()) is not None:
            last = result
            before_commit &= result.status == pq.ExecStatus.FATAL_ERROR
            self._receive(deadline)
        if last is None:
            raise psycopg.OperationalError("the server sent no result")
        if last.status != pq.ExecStatus.FATAL_ERROR:
            row = tuple(last.get_value(0, column) for column in range(last.nfields)) if last.ntuples else ()
            return StatementResult(row, last.command_tuples or 0, unreplicated=self._unreplicated)
        if last.error_field(pq.DiagnosticField.SEVERITY_NONLOCALIZED) != b"ERROR":
            raise psycopg.OperationalError(last.error_message.decode(errors="replace"))
        code, message = (
            (last.error_field(field) or b"").decode(errors="replace")
            for field in (pq.DiagnosticField.SQLSTATE, pq.DiagnosticField.MESSAGE_PRIMARY)
        )
        return StatementResult(code=code, message=message, before_commit=before_commit)

    def _cancel(self, deadline: float) -> None:
        """Asks the server to cancel the running statement, over a separate connection."""
        request = self._session.cancel_conn()
        try:
            request.start()
            _poll(request, request.poll, deadline)
        finally:
            request.finish()

    def _on_notice(self, notice: PGresult) -> None:
        """Notes any warning as a cancelled wait for replicas: that warning has no code, and its text is
        translated.
        """
        self._unreplicated |= notice.error_field(pq.DiagnosticField.SEVERITY_NONLOCALIZED) == b"WARNING"


def _poll(connection: PGconn | PGcancelConn, step: Callable[[], int], deadline: float) -> None:
    """Drives libpq until it has connected or failed."""
    state: int = pq.PollingStatus.WRITING
    while state in (pq.PollingStatus.READING, pq.PollingStatus.WRITING):
        _wait(
            connection.socket,
            select.POLLIN if state == pq.PollingStatus.READING else select.POLLOUT,
            deadline,
        )
        state = step()


def _wait(descriptor: int, event: int, deadline: float) -> None:
    """Waits for a poll event on the descriptor. Raises TimeoutError at the deadline."""
    waiting = select.poll()
    waiting.register(descriptor, event)
    if not waiting.poll(max(deadline - time.monotonic(), 0) * 1000):
        raise TimeoutError


def _first_line(message: str) -> str:
    return message.strip().partition("\n")[0]
