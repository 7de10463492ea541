"""Asks PostgreSQL servers who is the primary, with one read-only query that needs no privilege.

Labels are not trusted: Patroni and CloudNativePG set them some time after a promotion, and an old primary
may go on without them. Timelines are not reported as terms, because a later one deposes nobody.
"""

import asyncio
import os
import socket
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final, NamedTuple

import psycopg

from faultlab.contract.addresses import format_host_port
from faultlab.linux_calls import memfd_create
from faultlab_operator.systems.existing import tls
from faultlab_operator.systems.existing.problem import Reason, Unsuitable
from faultlab_operator.systems.existing.server_status import Login, ServerStatus

SESSION_IDLE_S: Final = 0.5
"""How long an unused session is kept.

A session costs the server a process, so it is kept between the fast polls of a run. It is not kept longer,
because a smart shutdown waits for every session.
"""

_STATUS_QUERY: Final = """
SELECT pg_is_in_recovery(),
       split_part(current_setting('server_version'), ' ', 1),
       (SELECT system_identifier::text FROM pg_control_system()),
       CASE WHEN pg_is_in_recovery() THEN (SELECT received_tli FROM pg_stat_wal_receiver)
            ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END,
       EXISTS (SELECT FROM pg_stat_wal_receiver WHERE coalesce(status, 'streaming') = 'streaming'),
       EXISTS (SELECT FROM pg_stat_replication),
       (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
        - '0/0')::bigint
"""

_REFUSALS: Final[dict[str, tuple[Reason, str]]] = {
    "no password supplied": (
        "PasswordMissing",
        "asks for a password: write spec.credentials: {secretName: NAME}, a Secret with the keys username "
        "and password",
    ),
    "authentication failed": (
        "PasswordWrong",
        "rejects the username and password of spec.credentials: put the right ones into that Secret",
    ),
    "pg_hba.conf": (
        "NotPermitted",
        "does not admit the lab: allow its user from the cluster's pods in pg_hba.conf",
    ),
    'FATAL:  database "': ("NoDatabase", "has no such database: write one of its own in spec.database"),
    'FATAL:  role "': ("NoUser", "does not know the user, or forbids its login: see spec.credentials"),
    "permission denied for database": (
        "NotPermitted",
        "does not let the user of spec.credentials connect: grant it CONNECT, or write another spec.database",
    ),
}
"""Maps a fragment of libpq's error, which has no code, to a reason and a message with advice."""

_Session = psycopg.AsyncConnection[tuple[Any, ...]]


class StatusRow(NamedTuple):
    """The row that a server returns for `_STATUS_QUERY`."""

    in_recovery: bool
    version: str
    cluster: str
    """The system identifier, which replicas inherit."""
    timeline: int | None
    """The timeline. A replica reports it only to users with the role pg_read_all_stats."""
    receives: bool
    """Whether the server streams WAL from a primary."""
    sends: bool
    """Whether a replica streams WAL from this server."""
    position: int | None
    """The WAL position in bytes: replayed on a replica, written on a primary."""


class PostgresClient:
    """A client for the servers of one cluster."""

    def __init__(self, port: int, database: str, login: Login | None, trust: tls.TlsTrust | None) -> None:
        self._port = port
        self._database = database
        self._login = login or Login("postgres", "")
        self._trust = trust
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._idle_sessions: dict[str, tuple[_Session, asyncio.TimerHandle]] = {}
        """The unused sessions by address, each with the timer that closes it."""
        self._followed_timelines: dict[str, int] = {}
        """The latest timeline whose primary had a replica, by cluster."""

    async def fetch_status(self, name: str, address: str) -> ServerStatus:
        """Asks a PostgreSQL server for its version and whether it is the primary.

        Raises Unsuitable for a problem that the user can fix, such as a refused login, and otherwise OSError.
        """
        try:
            async with self._locks[name]:
                return self.to_status(await self._fetch_row(address))
        except psycopg.Error as error:
            raise self._translate_error(
                f"{name} at {format_host_port(address, self._port)}", error
            ) from error

    def to_status(self, row: StatusRow) -> ServerStatus:
        """Converts a row to a status.

        A replica that does not report its timeline is taken to follow the latest primary that has had a
        replica.
        """
        leads = not row.in_recovery
        timeline = row.timeline
        if leads and row.sends and timeline:
            self._followed_timelines[row.cluster] = max(
                timeline, self._followed_timelines.get(row.cluster, 0)
            )
        linked = leads or row.receives
        return ServerStatus(
            program="postgres",
            version=row.version,
            role="primary" if leads else "replica",
            leads=leads,
            group=f"{row.cluster}/{timeline or self._followed_timelines.get(row.cluster)}" if linked else "",
            ready=linked,
            applied_index=row.position,
        )

    async def _fetch_row(self, address: str) -> StatusRow:
        """Runs the status query on an idle or a new session.

        If it is cancelled, it breaks the session at once.
        """
        session = self._take_idle_session(address) or await self._connect(address)
        query_task = asyncio.create_task(self._query(address, session))
        query_task.add_done_callback(lambda done: done.cancelled() or done.exception())
        try:
            return await asyncio.shield(query_task)
        except asyncio.CancelledError:
            # psycopg would answer a cancellation by waiting for the server, which may be paused. A broken
            # socket ends the query at once.
            with suppress(OSError, psycopg.Error), socket.socket(fileno=os.dup(session.fileno())) as broken:
                broken.shutdown(socket.SHUT_RDWR)
            raise

    async def _query(self, address: str, session: _Session) -> StatusRow:
        """Runs the status query, and keeps the session for reuse for `SESSION_IDLE_S`.

        Closes it on an error.
        """
        try:
            (row,) = await (await session.execute(_STATUS_QUERY)).fetchall()
        except BaseException:
            await session.close()
            raise
        self._close_idle_session(address)
        self._idle_sessions[address] = (
            session,
            asyncio.get_running_loop().call_later(SESSION_IDLE_S, self._close_idle_session, address),
        )
        return StatusRow(*row)

    def _take_idle_session(self, address: str) -> _Session | None:
        """Removes and returns the address's idle session, cancelling its timer; None if there is none."""
        if address not in self._idle_sessions:
            return None
        session, timer = self._idle_sessions.pop(address)
        timer.cancel()
        return session

    def _close_idle_session(self, address: str) -> None:
        """Closes and drops the session kept for the address, if there is one."""
        if session := self._take_idle_session(address):
            session.pgconn.finish()

    async def _connect(self, address: str) -> _Session:
        """Opens an autocommit session at the address, with the cluster's login, database and TLS settings."""
        with _prepare_tls_settings(self._trust, address) as settings:
            return await psycopg.AsyncConnection.connect(
                psycopg.conninfo.make_conninfo("", **settings),
                hostaddr=address,
                port=self._port,
                dbname=self._database,
                user=self._login.name,
                password=self._login.password,
                application_name="faultlab-operator",
                gssencmode="disable",
                client_encoding="UTF8",
                autocommit=True,
                prepare_threshold=None,
            )

    def _translate_error(self, at: str, error: psycopg.Error) -> Exception:
        """Returns an Unsuitable with advice for an error that the user can fix, and otherwise an OSError."""
        text = str(error)
        detail = text.strip().partition("\n")[0].rpartition(" failed: ")[2]
        if self._trust is not None:
            if "does not match host name" in text:
                return tls.make_wrong_name_error(at, self._trust)
            if "certificate verify failed" in text:
                return tls.make_untrusted_error(at, "libpq gives no reason")
            if "does not support SSL" in text:
                return tls.make_no_tls_error(at)
        if "requires a valid client certificate" in text:
            return Unsuitable(
                "ClientCertificate",
                f"{at} asks for a client certificate, and the lab has none: let its user log in with a "
                "password in pg_hba.conf",
            )
        for fragment, (reason, advice) in _REFUSALS.items():
            if fragment in text:
                return Unsuitable(reason, f"{at} {advice} ({detail})")
        if isinstance(error, psycopg.errors.InsufficientPrivilege):
            return Unsuitable("NotPermitted", f"{at} refuses the lab's query: grant the right ({detail})")
        return OSError(detail)


@contextmanager
def _prepare_tls_settings(trust: tls.TlsTrust | None, address: str) -> Iterator[dict[str, str]]:
    """Yields libpq's TLS settings; with a CA, they verify the server against a temporary in-memory file.

    Without a CA, TLS is used if the server offers it, and nothing is verified.
    """
    if trust is None:
        yield {"host": address, "sslmode": "prefer"}
        return
    # libpq takes a CA only as a file, and the operator's file system is read-only.
    with os.fdopen(memfd_create("ca"), "w") as file:
        file.write(trust.ca)
        file.flush()
        path = f"/proc/self/fd/{file.fileno()}"
        yield {"host": trust.server_name or address, "sslmode": "verify-full", "sslrootcert": path}
