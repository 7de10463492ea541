"""The failover agent's PostgreSQL server, which runs in another container of the pod under `server.sh`.

They share the data directory and the run directory, which holds the server's socket and two files:

| file | the agent writes | the script |
|---|---|---|
| `order` | `create`, or `clone HOST PORT` | stops the server, does it, deletes the file, starts a standby |
| `lease` | a serial number, and a time in centiseconds | restarts a primary as a standby when it runs out |

Everything else is SQL. A replica streams through a slot whose name holds the leader's term, so that it gets
no log from a later term of the same server before its agent has stored that history.
"""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
import psycopg
from psycopg import sql
from psycopg.conninfo import make_conninfo

from faultlab.contract.member import PeerAddress
from faultlab.contract.postgres import FailoverAgentSettings, Progress
from faultlab.runtime.files import RealFiles, replace_file
from faultlab.systems.postgres.messages import Action, Clone, Create, Detach, Follow, History, Promote, Server

_OBSERVE: Final = """
SELECT NOT pg_is_in_recovery(),
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
            ELSE pg_current_wal_flush_lsn() END - '0/0',
       coalesce(pg_last_wal_receive_lsn() - '0/0', 0),
       current_setting('primary_conninfo') <> '',
       EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
       pg_is_in_recovery() AND EXISTS (
         SELECT FROM pg_stat_activity
         WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'),
       (SELECT age(xmin) - 1 FROM pg_authid WHERE rolname = 'faultlab')
"""
"""The last column counts transaction ids, which only writers take, since `server.sh` created that role."""
_DROP_SLOTS: Final = """
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
WHERE NOT active AND (slot_name <> ALL (%s::name[]) OR wal_status = 'lost')
"""
_CREATE_SLOTS: Final = """
SELECT pg_create_physical_replication_slot(name) FROM unnest(%s::name[]) AS name
WHERE name NOT IN (SELECT slot_name FROM pg_replication_slots)
"""
_SLOTS_EVERY_S: Final = 5.0


class LocalServer:
    """Observes the server and performs actions. One call at a time; they raise psycopg.Error and OSError."""

    def __init__(
        self,
        member: PeerAddress,
        members: Sequence[PeerAddress],
        data_dir: Path,
        settings: FailoverAgentSettings,
        password: bytes | None = None,
    ) -> None:
        """`password` is the members' key, with which replicas log in as `postgres`."""
        # As `server.sh` reads it. The driver cannot log in with a binary key, which only a user would supply.
        self._unverified_password = password.rstrip(b"\n") if password and password.isascii() else None
        self._member = member
        self._members = {peer.name: peer for peer in members}
        self._retry_s = settings.retry_ms / 1000
        self._run_dir = Path(settings.run_dir)
        self._data = data_dir / "postgres"
        self._history_file = self._data / "faultlab-history.json"
        """Stored in the server's own directory, so that a clone brings the history that fits it."""
        self._version_file = data_dir / "version"
        self._session: psycopg.AsyncConnection[Any] | None = None
        self._idle_since: tuple[int, float] | None = None
        self._slots_due = 0.0
        self._writes: int | None = None
        self._writes_at_promotion: int | None = None

    @property
    def empty(self) -> bool:
        """Whether the member has neither a data directory nor a new copy of one."""
        return not self._data.with_suffix(".new").exists() and not self._data.exists()

    @property
    def version(self) -> str:
        """The program's version, from the line `postgres (PostgreSQL) 18.6 ...`; empty before its start."""
        try:
            return self._version_file.read_text().split()[2]
        except OSError, IndexError:
            return ""

    def grant(self, seconds: float) -> None:
        """Writes the lease file, which lets the server be a primary for `seconds` from now.

        A negative time counts as 0.
        """
        _replace_text(self._run_dir / "lease", f"{time.monotonic_ns()} {int(max(seconds, 0) * 100)}\n")

    async def observe(self) -> Server | None:
        """Returns the server's state.

        On a primary, also reconciles the replication slots and the password when that is due. While the
        script carries out an order, closes the connection and returns None.
        """
        if (self._run_dir / "order").exists():
            await self.close()
            return None
        row = await (await self._execute(_OBSERVE)).fetchone()
        assert row is not None
        primary, lsn, received, attached, streaming, idle, self._writes = row
        history = self._read_history()
        if primary and time.monotonic() >= self._slots_due:
            await self._reconcile_slots(history)
        if primary and self._unverified_password is not None:
            await self._reconcile_password(self._unverified_password)
            self._unverified_password = None
        settled = self._is_settled(int(lsn), int(received), idle=idle and not attached)
        return Server(history, int(lsn), primary, attached, streaming, settled)

    def describe_progress(self, observed: Server) -> Progress:
        """Returns what the lab's page shows of the server's log: its number of writes, the term and leader of
        its last two sections, and a primary's writes at promotion. `observed` is the latest result of
        `observe`.
        """
        epochs = [None, None, *(f"{epoch.term}/{epoch.leader}" for epoch in observed.history)]
        return Progress(
            self._writes, epochs[-1], epochs[-2], self._writes_at_promotion if observed.primary else None
        )

    async def perform(self, action: Action) -> None:
        """Starts the failover agent's action on the PostgreSQL server, without waiting for it to take effect.
        Create and Clone are written as orders for the script, and the others are done over SQL.
        """
        self._idle_since = None
        match action:
            case Create():
                self._write_order("create")
            case Clone(leader):
                self._write_order(f"clone {self._members[leader].host} {self._members[leader].client_port}")
            case Detach():
                await self._configure(primary_conninfo="")
            case Follow(history):
                self._store_history(history)
                await self._configure(
                    primary_slot_name=self._slot_name(self._member.name, history),
                    primary_conninfo=self._build_conninfo(self._members[history[-1].leader]),
                )
            case Promote(history):
                self._writes_at_promotion = self._writes
                self._store_history(history)
                await self._reconcile_slots(history)
                await self._execute("SELECT pg_promote(wait => false) WHERE pg_is_in_recovery()")

    async def close(self) -> None:
        """Closes the agent's session with the server, if any. The server keeps running."""
        session = self._session
        self._session = None
        self._idle_since = None
        if session is not None:
            await session.close()

    def _is_settled(self, lsn: int, received: int, *, idle: bool) -> bool:
        """Returns whether an idle standby has replayed all that it can.

        Received log that is not replayed is either half a record, or will be read at the next retry.
        """
        if not idle or (self._idle_since and self._idle_since[0] != lsn):
            self._idle_since = None
            return False
        self._idle_since = self._idle_since or (lsn, time.monotonic())
        return received <= lsn or time.monotonic() - self._idle_since[1] > 2 * self._retry_s

    def _build_conninfo(self, leader: PeerAddress) -> str:
        """Returns the connection string with which this server replicates from the leader."""
        # Without the timeout, a connection attempt during a partition would outlast the partition.
        return make_conninfo(
            host=leader.host,
            port=leader.client_port,
            user="postgres",
            application_name=self._member.name,
            tcp_user_timeout=2000,
        )

    def _slot_name(self, member: str, history: History) -> str:
        """Returns the name of a member's replication slot in the latest term of the history."""
        return f"member_{list(self._members).index(member)}_term_{history[-1].term}"

    async def _reconcile_slots(self, history: History) -> None:
        """Creates the other members' replication slots for the latest term, and drops outdated slots."""
        slots = [self._slot_name(name, history) for name in self._members if name != self._member.name]
        await self._execute(_DROP_SLOTS, slots)
        await self._execute(_CREATE_SLOTS, slots)
        self._slots_due = time.monotonic() + _SLOTS_EVERY_S

    async def _reconcile_password(self, password: bytes) -> None:
        """Sets the password of `postgres` if the server refuses it, as it does after a change of the key.

        Setting it every time would count as a write.
        """
        try:
            login = await psycopg.AsyncConnection.connect(
                host="127.0.0.1", port=self._member.client_port, user="postgres", password=password.decode()
            )
        except psycopg.OperationalError:
            # No replica can log in to acknowledge this commit.
            cursor = await self._execute("SET synchronous_commit = local")
            # The server's log may quote a statement, so this one holds only a hash.
            verifier = cursor.connection.pgconn.encrypt_password(password, b"postgres", b"scram-sha-256")
            await self._execute(sql.SQL("ALTER ROLE postgres PASSWORD {}").format(verifier.decode()))
        else:
            await login.close()

    async def _configure(self, **settings: str) -> None:
        """Sets the server's settings with ALTER SYSTEM, and reloads its configuration."""
        for name, value in settings.items():
            await self._execute(sql.SQL("ALTER SYSTEM SET {} = {}").format(sql.Identifier(name), value))
        await self._execute("SELECT pg_reload_conf()")

    async def _execute(self, statement: str | sql.Composed, *values: object) -> psycopg.AsyncCursor[Any]:
        """Runs a statement on the local server, and first opens a session if none is open."""
        if self._session is None or self._session.closed:
            self._idle_since = None
            self._session = await psycopg.AsyncConnection.connect(
                host=str(self._run_dir),
                port=self._member.client_port,
                user="postgres",
                application_name="keeper",
                autocommit=True,
            )
        return await self._session.execute(statement, values or None)

    def _write_order(self, order: str) -> None:
        """Writes an order for `server.sh` to the `order` file, unless an order is there already."""
        if not (self._run_dir / "order").exists():
            _replace_text(self._run_dir / "order", f"{order}\n")

    def _read_history(self) -> History:
        """Returns the history of epochs from its file, or an empty history if there is no file."""
        try:
            return msgspec.json.decode(self._history_file.read_bytes(), type=History)
        except FileNotFoundError:
            return ()

    def _store_history(self, history: History) -> None:
        """Saves the history of epochs to its file, unless the file has that history already."""
        if history != self._read_history():
            store_json(self._history_file, history)


def store_json(path: Path, value: object) -> None:
    """Replaces a file by `value` as JSON, atomically and durably."""
    replace_file(RealFiles(), path, msgspec.json.encode(value))


def _replace_text(path: Path, text: str) -> None:
    """Replaces a file's content atomically through a temporary file, without syncing it."""
    temporary = path.with_suffix(".tmp")
    temporary.write_text(text)
    temporary.replace(path)
