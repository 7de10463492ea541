"""PostgreSQL with streaming replication, whoever manages it: each command is one statement on one table.

The table is `faultlab_load (key text PRIMARY KEY, value text NOT NULL)`. The load creates it if it is
missing, and touches nothing else.

**What a reply proves.** An ERROR in place of a statement's result is definite: PostgreSQL's protocol
promises a rollback. An ERROR while it commits is definite only if its SQLSTATE means a rollback, because the
server may report others, such as a cancel, after it has committed. A write is also unknown if no reply came,
if the session ended, or if the server warned that it stopped waiting for its replicas: it then reports
success, and others can read the write, but a failover may lose it.

**Between BEGIN and COMMIT** every failure is definite, because COMMIT is then never sent.

**Reads** go to the primary, and a replica refuses them. With `reads: serializable` they go to a replica.

| option | meaning |
|---|---|
| `database` | the database, `postgres` by default |
| `user` | the user of a load without a login, `postgres` by default |
| `cancelAfterMs` | cancel a statement after this time, as drivers with a query timeout do |
| `waitForPosition` | `true`: a replica is read only once it has replayed the client's last write |
"""

import time
from collections.abc import Callable, Iterator
from functools import lru_cache, partial
from importlib import import_module
from itertools import count, cycle
from typing import TYPE_CHECKING, Any, Final

import hiredis
from msgspec.structs import replace

from faultlab.contract import sql
from faultlab.contract.load import ABORTS, LoadConfig, TransactionSettings
from faultlab.contract.member import PeerAddress
from faultlab.contract.postgres import UNREPLICATED as UNREPLICATED
from faultlab.contract.sql import TABLE as TABLE
from faultlab.load.drivers.addresses import get_pod_name
from faultlab.load.drivers.contract import (
    REFUSES_LOGIN,
    WANTS_LOGIN,
    ClientError,
    Connect,
    Driver,
    Indefinite,
    Misconfigured,
    NotSent,
    Reply,
)
from faultlab.load.drivers.postgres_primaries import PrimarySelector, PrimaryTracker
from faultlab.load.login import Login

if TYPE_CHECKING:
    from faultlab.load.drivers.postgres_wire import PostgresSession, StatementResult

_CREATE: Final = f"CREATE TABLE IF NOT EXISTS {TABLE} (key text PRIMARY KEY, value text NOT NULL)"
_INSPECT: Final = (
    f"SELECT pg_is_in_recovery(), bool_and(has_table_privilege(to_regclass('{TABLE}'), privilege)) "
    "FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS privilege"
)
_TIMELINE: Final = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) WHERE NOT pg_is_in_recovery()"
_POSITION: Final = "SELECT pg_current_wal_lsn()"
_REPLAYED: Final = "SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= $1::pg_lsn"
_ADD_ROW: Final = f"INSERT INTO {TABLE} VALUES ($1, '') ON CONFLICT DO NOTHING"
_DO_NOT_WAIT: Final = "SET LOCAL synchronous_commit = off"

_READS: Final[dict[str, Callable[[bytes | None], Any]]] = {
    "GET": lambda value: value,
    "LRANGE": lambda value: [] if value is None else [value],
}

_UNSURE: Final = ("08", "40003", "58", "XX")
"""SQLSTATEs that leave the outcome open: connection, completion unknown, system and internal errors."""
_ROLLED_BACK: Final = ("23", "40000", "40001", "40002", "40P01")
"""SQLSTATEs with which the server refuses to commit: a deferred constraint, or a transaction rollback."""
_NO_TABLE: Final = "42P01"
_NO_PRIVILEGE: Final = ("42501", "3F000")
_REPLAY_POLL_S: Final = 0.02

_PERMANENT_CONNECT_ERRORS: Final = {
    "no password supplied": WANTS_LOGIN,
    "authentication failed": REFUSES_LOGIN,
    "pg_hba.conf": "does not admit the load: allow its user and the pods' addresses in pg_hba.conf",
    "does not exist": "lacks the user or the database: correct the login or the database's name",
    "permission denied": "does not let this user connect: grant it CONNECT on the database",
    "certificate": "fails the check of its certificate: correct the CA or the server's name",
    "does not support SSL": "does not speak TLS: turn it on there, or leave tls out",
    "invalid response to SSL": "is not PostgreSQL: correct port or speaks",
    "expected authentication request": "is not PostgreSQL: correct port or speaks",
}
"""Failures to connect that last until the configuration changes. libpq gives only their text."""


class PostgresConnection:
    """A client's connection to one server and, if it reads at replicas, to one of those."""

    def __init__(
        self,
        member: PeerAddress,
        timeout_s: float,
        config: LoadConfig,
        login: Login | None,
        replica_counter: Iterator[int],
    ) -> None:
        """Connects, logs in and creates the table if needed, within `timeout_s`. Raises NotSent.

        `replica_counter` is shared by all clients, and spreads them over the replicas.
        """
        deadline = time.monotonic() + timeout_s
        self._member = member
        self._config = config
        self._replica_counter = replica_counter
        self._parameters = _build_libpq_parameters(config, login)
        self._cancel_after_s = int(config.options.get("cancelAfterMs", 0)) / 1000
        everywhere = config.transactions is not None and config.transactions.read_everywhere
        self._reads_replicas = everywhere or config.reads == "serializable"
        self._others = [peer for peer in config.members if peer != member and self._reads_replicas]
        self._at_replica = cycle((True, False) if everywhere else (True,))
        self._replica: tuple[PeerAddress, PostgresSession] | None = None
        self._replica_pod = ""
        self._position: str | None = None
        """A position in the primary's log after this client's last write; None until it is queried."""
        self._transaction: tuple[PeerAddress, PostgresSession] | None = None
        """The member and the connection of the open transaction."""
        self._locking = False
        self._async_commit_cycle = cycle((False, True))
        self._wire = self._open(member, deadline)
        try:
            self._ensure_table(deadline)
        except Indefinite as error:
            raise NotSent(f"{member.name} did not answer whether it has the table: {error}") from error
        except NotSent:
            self.close()
            raise

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Runs `command` once as SQL, within the open transaction if there is one, and returns its reply.

        A read may go to a replica. Raises ClientError, after closing the connection.
        """
        deadline = time.monotonic() + timeout_s
        try:
            if command[0] == "TIMELINE":
                row = self._wire.execute(_TIMELINE, (), deadline).row
                return Reply(int(row[0] or b"0", 16) if row else None)
            if command[0] == "BEGIN":
                return self._begin(command[1] == "READ", command[2:], deadline)
            if self._transaction:
                return self._send_in_transaction(*self._transaction, command, deadline)
            if command[0] in _READS:
                return self._read(_READS[command[0]], command[1], deadline)
            return self._write(command, deadline)
        except ClientError:
            self.close()
            raise

    def close(self) -> None:
        """Closes the session with the member, and the session with a replica if there is one."""
        self._wire.close()
        if self._replica:
            self._replica[1].close()

    def _open(self, member: PeerAddress, deadline: float) -> PostgresSession:
        """Returns a new session with the member. Raises Misconfigured for an error that will not pass."""
        # Imported late: other loads do not need psycopg, and it must see that gevent has patched the process.
        from faultlab.load.drivers.postgres_wire import PostgresSession

        try:
            return PostgresSession(member.host, member.client_port, self._parameters, deadline)
        except NotSent as error:
            for text, advice in _PERMANENT_CONNECT_ERRORS.items():
                if text in str(error):
                    raise Misconfigured(f"{member.name} {advice} ({error})") from error
            raise

    def _ensure_table(self, deadline: float) -> None:
        """Creates the load's table if a primary lacks it. Raises Misconfigured if a privilege is missing."""
        inspection = self._wire.execute(_INSPECT, (), deadline)
        if inspection.code:
            raise NotSent(f"{self._member.name} refuses a query: {inspection.message}")
        user = self._parameters["user"]
        if inspection.row[1] == b"f":
            raise Misconfigured(
                f"{self._member.name} has a table {TABLE} that {user} may not use: grant it SELECT, INSERT, "
                "UPDATE and DELETE"
            )
        if inspection.row == (b"f", None):
            # Any other error is that of a client who lost the race to create it.
            created = self._wire.execute(_CREATE, (), deadline)
            if created.code in _NO_PRIVILEGE:
                raise Misconfigured(
                    f"{self._member.name} does not let {user} create the table {TABLE}: grant it CREATE on a "
                    f"schema of its search_path ({created.message})"
                )

    def _begin(self, reads_only: bool, keys: tuple[str, ...], deadline: float) -> Reply:
        """Begins a transaction, on a read server if it only reads.

        Raises NotSent if it did not begin. With `for_update`, a writing transaction first creates the keys'
        missing rows, so that they can be locked.
        """
        settings = self._config.transactions or TransactionSettings()
        self._locking = settings.for_update and not reads_only
        begin = sql.begin(settings.isolation, reads_only=reads_only)
        # FOR UPDATE locks only rows that exist.
        rows = [(_ADD_ROW, (key,)) for key in keys if self._locking]
        commits_async = settings.mixed_durability and not reads_only and next(self._async_commit_cycle)
        statements = [*rows, (begin, ()), *([(_DO_NOT_WAIT, ())] if commits_async else [])]
        try:
            member, wire = self._choose_read_server(deadline) if reads_only else (self._member, self._wire)
            for statement, values in statements:
                if (result := wire.execute(statement, values, deadline)).code:
                    raise NotSent(f"the transaction did not begin: {result.message}")
        except Indefinite as error:
            raise NotSent(f"the transaction did not begin: {error}") from error
        self._transaction = member, wire
        return Reply(b"OK", answered_by=member)

    def _send_in_transaction(
        self, member: PeerAddress, wire: PostgresSession, command: tuple[str, ...], deadline: float
    ) -> Reply:
        """Sends a command of the open transaction and returns its reply.

        COMMIT ends the transaction, and an error reply rolls it back. Raises NotSent if the connection fails
        before COMMIT.
        """
        if command[0] == "COMMIT":
            self._transaction = None
            if wire is self._wire:
                return self._write(command, deadline)
            result = wire.execute("COMMIT", (), deadline)
            return Reply(_to_reply_error(result) if result.code else b"OK", answered_by=member)
        try:
            if command[0] in _READS:
                reply = self._read_at(member, wire, _READS[command[0]], command[1:2], deadline)
            elif command[0] == "MGET":
                reply = self._read_at(member, wire, lambda *values: list(values), command[1:], deadline)
            else:
                reply = self._write(command, deadline)
            if isinstance(reply.value, hiredis.ReplyError):
                self._transaction = None
                wire.execute("ROLLBACK", (), deadline)
                return replace(reply, value=hiredis.ReplyError(str(reply.value).removeprefix("UNKNOWN ")))
        except Indefinite as error:
            raise NotSent(f"given up before COMMIT: {error}") from error
        return reply

    def _write(self, command: tuple[str, ...], deadline: float) -> Reply:
        """Executes a write command.

        The reply is `OK` for SET, otherwise the number of changed rows, or an error if the statement failed
        or was not replicated. Raises NotSent if the table is missing.
        """
        self._position = None
        cancel_at = time.monotonic() + self._cancel_after_s if self._cancel_after_s else None
        result = self._wire.execute(sql.WRITES[command[0]], command[1:], deadline, cancel_at)
        if result.code == _NO_TABLE:
            raise NotSent(f"{result.message}; the next connection creates it")
        if result.code:
            return Reply(_to_reply_error(result))
        if result.unreplicated:
            return Reply(hiredis.ReplyError(UNREPLICATED))
        return Reply(b"OK" if command[0] == "SET" else result.changed)

    def _read(self, shape: Callable[[bytes | None], Any], key: str, deadline: float) -> Reply:
        """Reads one key at the server chosen for reads, and replies with the value converted by `shape`."""
        return self._read_at(*self._choose_read_server(deadline), shape, (key,), deadline)

    def _read_at(
        self,
        member: PeerAddress,
        wire: PostgresSession,
        shape: Callable[..., Any],
        keys: tuple[str, ...],
        deadline: float,
    ) -> Reply:
        """Selects the keys in the given session, and replies with their values converted by `shape`.

        The reply is a READONLY error if the server is a replica and the load does not read at replicas.
        """
        locking = self._transaction is not None and self._locking
        result = wire.execute(sql.select(len(keys), locking=locking), keys, deadline)
        if result.code:
            return Reply(_to_reply_error(result), answered_by=member)
        if result.row[0] == b"t" and not self._reads_replicas:
            return Reply(hiredis.ReplyError("READONLY this server is a replica, and no primary is known"))
        return Reply(shape(*result.row[1:]), answered_by=member)

    def _choose_read_server(self, deadline: float) -> tuple[PeerAddress, PostgresSession]:
        """Returns the member and the connection to read from: a replica for the configured share of reads,
        and otherwise the client's own server. Connects to the replica if needed, and waits for its replay if
        so configured.
        """
        if not self._others or not next(self._at_replica):
            return self._member, self._wire
        if self._replica and get_pod_name(self._replica[0]) != self._replica_pod:
            # The history would credit the replies of a terminating pod to its successor.
            self._replica[1].close()
            self._replica = None
        if self._replica is None:
            member = self._others[next(self._replica_counter) % len(self._others)]
            self._replica_pod = get_pod_name(member)
            self._replica = member, self._open(member, deadline)
        if self._config.options.get("waitForPosition") == "true":
            self._await_replay(self._replica[1], deadline)
        return self._replica

    def _await_replay(self, replica: PostgresSession, deadline: float) -> None:
        """Waits until the replica has replayed the primary's log past this client's last write.

        Raises NotSent if the deadline comes first.
        """
        if self._position is None:
            result = self._wire.execute(_POSITION, (), deadline)
            if result.code:
                raise NotSent(f"the primary's position is unknown: {result.message}")
            self._position = (result.row[0] or b"").decode()
        while replica.execute(_REPLAYED, (self._position,), deadline).row != (b"t",):
            if time.monotonic() + _REPLAY_POLL_S >= deadline:
                raise NotSent(
                    "the replica did not reach the client's position within the operation's timeout"
                )
            time.sleep(_REPLAY_POLL_S)


def _to_reply_error(result: StatementResult) -> hiredis.ReplyError:
    """Converts an SQL error to a reply error, which starts with UNKNOWN unless the rollback is certain."""
    if result.code in ABORTS:
        return hiredis.ReplyError(ABORTS[result.code])
    if result.before_commit:
        definite = not result.code.startswith(_UNSURE)
    else:
        definite = result.code.startswith(_ROLLED_BACK)
    unsure = "" if definite else "UNKNOWN "
    return hiredis.ReplyError(f"{unsure}{result.message} (SQLSTATE {result.code})")


def _build_libpq_parameters(config: LoadConfig, login: Login | None) -> dict[str, str]:
    """Returns libpq's connection parameters.

    Without a CA, TLS is used if the server offers it, but not verified.
    """
    parameters = {
        "dbname": config.options.get("database", "postgres"),
        "user": (login and login.name) or config.options.get("user", "postgres"),
        "password": login.password if login else "",
        "application_name": "faultlab-load",
        "client_encoding": "UTF8",
        "gssencmode": "disable",
        "sslmode": "prefer",
        # A server that hides warnings would pass a cancelled wait off as a success.
        "options": "-c client_min_messages=warning",
    }
    if config.ca_file:
        parameters |= {"sslmode": "verify-full", "sslrootcert": config.ca_file}
    if config.server_name:
        parameters["host"] = config.server_name
    return parameters


def _make_connect(config: LoadConfig, login: Login | None) -> Connect:
    """Imports psycopg, and returns a function that opens a `PostgresConnection` to a member."""
    import_module("psycopg")  # Now, so that it does not use up the first operation's timeout.
    return partial(PostgresConnection, config=config, login=login, replica_counter=count())


_shared_primaries = lru_cache(maxsize=2)(PrimaryTracker)


def _make_selector(config: LoadConfig, connect: Connect) -> PrimarySelector:
    """Returns one client's selector of the primary, on a tracker that the process's clients share."""
    return PrimarySelector(_shared_primaries(config.members, connect, config.operation_timeout_ms / 1000))


DRIVER: Final = Driver(
    ("read", "write", "cas", "delete", "append", "txn"),
    _make_connect,
    guide=_make_selector,
    reads=("linearizable", "serializable"),
    protocol="SQL",
)
