"""Polls the members of one ExistingSystem for their status and their leader."""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

import aiohttp

from faultlab.contract.addresses import format_host_port
from faultlab.contract.member import MemberStatus
from faultlab.text import format_error
from faultlab_operator.systems.existing import redis, tls
from faultlab_operator.systems.existing.etcd import EtcdClient
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.protocol_detection import answers_as_tls, check_port
from faultlab_operator.systems.existing.resource import MAX_MEMBERS, ExistingSystemSpec
from faultlab_operator.systems.existing.selection import ExternalPod
from faultlab_operator.systems.existing.server_status import Login, ServerStatus

if TYPE_CHECKING:
    from faultlab_operator.systems.existing.postgres import PostgresClient

VERIFY_TIMEOUT_S: Final = 4.0
"""The timeout of a member's first check."""
MAX_REMEMBERED_LEADERS: Final = 2 * MAX_MEMBERS
"""How many replication groups' leaders are remembered. The oldest are forgotten."""


class ExternalStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """The status of a server whose program may differ from its protocol: Valkey speaks `redis`."""

    program: str
    part: str | None = None
    """The member's shard, in a store that has shards."""
    shards: int | None = None
    """The number of shards that it knows; None in a store that has none."""

    @property
    def shard(self) -> str | None:
        """The shard that the server belongs to, or None if the store has no shards."""
        return self.part

    def positions(self) -> dict[str, int]:
        """Returns the applied index by log. In a store with shards, each shard has its own log."""
        if self.shards is None:
            return super().positions()
        return {self.part: self.applied_index or 0} if self.part else {}

    def urgent_fields(self) -> tuple[object, ...]:
        """Returns the fields whose changes are reported at once, adding the shard and the shard count."""
        return *super().urgent_fields(), self.part, self.shards

    @property
    def software(self) -> str:
        """The server's program and version, such as `redis 7.2.11`."""
        return f"{self.program} {self.version}"


def _create_postgres_client(
    spec: ExistingSystemSpec, login: Login | None, trust: tls.TlsTrust | None
) -> PostgresClient:
    """Imports psycopg on first use, and returns a client for the spec's port and database."""
    # Imported late: psycopg takes 10 MB, and most operators never see a PostgreSQL.
    from faultlab_operator.systems.existing.postgres import PostgresClient

    return PostgresClient(spec.client_port, spec.database_name, login, trust)


class StatusPoller:
    """Polls the members of one ExistingSystem in their own protocol.

    Pass `fetch_status` to the members hub, and set `pods` whenever the pods have changed.
    """

    def __init__(
        self,
        http: aiohttp.ClientSession,
        spec: ExistingSystemSpec,
        login: Login | None,
        ca: str | None = None,
    ) -> None:
        self.spec = spec
        self.pods: Mapping[str, ExternalPod] = {}
        self.refusals: dict[str, Unsuitable] = {}
        """The members that refused the last poll, for example after a password change, by name."""
        self._http = http
        self._login = login
        self._trust = tls.TlsTrust(ca, spec.tls.server_name) if spec.tls and ca else None
        self._etcd = EtcdClient(http, spec.client_port, login, self._trust)
        self._postgres = (
            _create_postgres_client(spec, login, self._trust) if spec.speaks == "postgres" else None
        )
        self._leaders: dict[str, str] = {}

    async def verify(self, pod: ExternalPod) -> None:
        """Checks that a new member is what the manifest says, before it is polled regularly.

        Raises Unsuitable if it is not, or does not answer.
        """
        assert pod.address is not None, "it runs"
        try:
            async with asyncio.timeout(VERIFY_TIMEOUT_S):
                await self._check_port(pod.name, pod.address)
                await self.fetch_status(pod.name, pod.address)
                if self.spec.speaks == "etcd":
                    await self._etcd.check_login(pod.name, pod.address)
        except (OSError, TimeoutError, aiohttp.ClientError) as error:
            if self._trust is not None and self.spec.speaks != "postgres":
                port = self.spec.client_port
                at = f"{pod.name} at {format_host_port(pod.address, port)}"
                await tls.check_refusal(at, self._trust, pod.address, port)
            raise Unsuitable("NoAnswer", self._explain_no_answer(pod, error)) from error

    async def _check_port(self, name: str, address: str) -> None:
        """Raises Unsuitable if the port does not speak the expected protocol or TLS, and OSError if nobody
        listens.
        """
        port = self.spec.client_port
        if self._trust is None or self.spec.speaks == "postgres":  # PostgreSQL begins without TLS.
            await check_port(self._http, self.spec.speaks, name, address, port)
        elif not await answers_as_tls(address, port):
            (await asyncio.open_connection(address, port))[1].close()  # Raises if nobody listens at all.
            raise tls.make_no_tls_error(f"{name} at {format_host_port(address, port)}")

    async def fetch_status(self, name: str, address: str) -> MemberStatus:
        """Polls the member's current status.

        Raises MemberUnreachable or OSError. An Unsuitable is also kept in `refusals`, until a poll ends in
        another way.
        """
        refusal = None
        try:
            server_status = await self._query_server(name, address)
        except Unsuitable as problem:
            refusal = problem
            raise
        finally:
            if refusal is None:
                self.refusals.pop(name, None)
            else:
                self.refusals[name] = refusal
        pod = self.pods.get(name)
        return ExternalStatus(
            program=server_status.program,
            system=self.spec.speaks,
            member=name,
            version=server_status.version,
            role=server_status.role,
            term=server_status.term,
            leader=self.spec.leader or self._resolve_leader(name, server_status),
            ready=server_status.ready,
            started_at=pod.started_at if pod is not None else "",
            applied_index=server_status.applied_index,
            part=server_status.shard.name if server_status.shard else None,
            shards=server_status.shard.total if server_status.shard else None,
        )

    async def _query_server(self, name: str, address: str) -> ServerStatus:
        """Fetches a server's status as etcd, PostgreSQL or Redis.

        A connection error is raised as the TLS problem that explains it, or else as OSError.
        """
        try:
            if self.spec.speaks == "etcd":
                return await self._etcd.fetch_status(name, address)
            if self._postgres is not None:
                return await self._postgres.fetch_status(name, address)
            return await redis.fetch_status(name, address, self.spec.client_port, self._login, self._trust)
        except (OSError, aiohttp.ClientError) as error:
            at = f"{name} at {format_host_port(address, self.spec.client_port)}"
            if problem := tls.diagnose_tls_error(at, self._trust, error):
                raise problem from error
            if not isinstance(error, aiohttp.ClientError):
                raise
            raise OSError(format_error(error)) from error

    def _resolve_leader(self, name: str, server_status: ServerStatus) -> str | None:
        """Returns the name of the member's leader; None until that leader has been polled.

        If the member itself leads, remembers it as the leader of its group.
        """
        if server_status.leads:
            self._leaders.pop(server_status.group, None)
            self._leaders[server_status.group] = name
            while len(self._leaders) > MAX_REMEMBERED_LEADERS:
                del self._leaders[next(iter(self._leaders))]
            return name
        return self._leaders.get(server_status.group)

    def _explain_no_answer(self, pod: ExternalPod, error: Exception) -> str:
        """Returns why a pod does not answer: its own problem, not being Ready, or advice on `spec.port`."""
        assert pod.address is not None
        port = self.spec.client_port
        message = (
            f"{pod.name}: nobody answers at {format_host_port(pod.address, port)} ({_describe_error(error)})"
        )
        if pod.problem:
            return pod.problem
        if not pod.ready:
            return f"{message}; its pod is not Ready yet"
        declared = f"; its containers name {', '.join(pod.ports)}" if pod.ports else ""
        return f"{message}: set spec.port to the port that clients of {self.spec.speaks} use{declared}"


def _describe_error(error: Exception) -> str:
    """Returns `connection refused`, or else the error's message, or its type's name if it has none."""
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    return format_error(error)
