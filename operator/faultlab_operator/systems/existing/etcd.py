"""Reads an etcd server's status through its JSON gateway."""

import base64
from typing import Any, Final

import aiohttp
import msgspec

from faultlab.contract.addresses import format_host_port, format_url_host
from faultlab_operator.systems.existing.problem import Reason, Unsuitable
from faultlab_operator.systems.existing.server_status import Login, ServerStatus
from faultlab_operator.systems.existing.tls import TlsTrust, build_connect_options

MAX_REPLY_BYTES: Final = 64 * 1024
CLIENT_PORT: Final = 2379

_PROBE_KEY: Final = base64.b64encode(b"faultlab").decode()
"""The key that `check_login` reads. It need not exist."""

_REFUSALS: Final[dict[str, tuple[Reason, str]]] = {
    "user name is empty": (
        "PasswordMissing",
        "asks for a user: write spec.credentials: {secretName: NAME}, a Secret with the keys username and "
        "password",
    ),
    "invalid user ID or password": (
        "PasswordWrong",
        "rejects the username and password of spec.credentials: put the right ones into that Secret",
    ),
    "permission denied": (
        "NotPermitted",
        "denies its status to the user of spec.credentials: `etcdctl user grant-role NAME root`, or put "
        "another user into that Secret",
    ),
}
"""Maps a fragment of the server's error to a reason and a message with advice."""


class EtcdClient:
    """A client for one cluster. Its login token is valid at all members and is reused."""

    def __init__(
        self, http: aiohttp.ClientSession, port: int, login: Login | None, trust: TlsTrust | None = None
    ) -> None:
        self._trust = trust
        self._http = http
        self._port = port
        self._login = login
        self._token: str | None = None

    async def fetch_status(self, name: str, address: str) -> ServerStatus:
        """Asks an etcd server for its version, its term and whether it is the leader.

        Raises Unsuitable if the server is not what the manifest says, and OSError or aiohttp.ClientError if
        the request fails.
        """
        return parse_status(
            self._describe_server(name, address), await self._call(name, address, "maintenance/status", {})
        )

    async def check_login(self, name: str, address: str) -> None:
        """Checks that clients can read, because before 3.6 the status needs no login.

        Raises Unsuitable, OSError, aiohttp.ClientError.
        """
        await self._call(name, address, "kv/range", {"key": _PROBE_KEY, "serializable": True})

    async def _call(self, name: str, address: str, endpoint: str, body: dict[str, Any]) -> dict[str, Any]:
        """Calls a gateway endpoint and returns its response, logging in first if the server demands it.

        Raises Unsuitable for any status but 200.
        """
        status, reply = await self._post(address, endpoint, body)
        if self._login is not None and _has_error_text(reply, "user name is empty", "invalid auth token"):
            status, reply = await self._post(address, "auth/authenticate", self._login._asdict())
            if status == 200:
                self._token = str(reply.get("token"))
                status, reply = await self._post(address, endpoint, body)
        if status == 200:
            return reply
        at = self._describe_server(name, address)
        for fragment, (reason, advice) in _REFUSALS.items():
            if _has_error_text(reply, fragment):
                raise Unsuitable(reason, f"{at} {advice}")
        if status == 404:
            # The peer port also answers /version and nothing under /v3.
            peer = (
                ""
                if self._port == CLIENT_PORT
                else "; if this is its peer port, set spec.port to the client port"
            )
            raise Unsuitable(
                "NotSpoken",
                f"{at} does not serve etcd's JSON gateway, which the lab needs: start etcd (3.4 or later) "
                f"with --enable-grpc-gateway=true, or set that in its configuration file{peer}",
            )
        text = reply.get("message") or reply.get("error")
        raise Unsuitable(
            "NotSpoken",
            f"{at} answers {status}{f' ({text})' if text else ''} to the request /v3/{endpoint}: see its log",
        )

    async def _post(self, address: str, endpoint: str, body: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Posts to `/v3/ENDPOINT` with the login token, if any.

        Returns the HTTP status and the reply, which is empty unless it is a JSON object.
        """
        url = f"{'https' if self._trust else 'http'}://{format_url_host(address)}:{self._port}/v3/{endpoint}"
        options = build_connect_options(self._trust, address)
        headers = {"Authorization": self._token} if self._token is not None else {}
        async with self._http.post(
            url, json=body, headers=headers, allow_redirects=False, **options
        ) as response:
            try:
                reply = msgspec.json.decode(await read_limited(response, MAX_REPLY_BYTES))
            except msgspec.DecodeError:
                reply = None
            return response.status, reply if isinstance(reply, dict) else {}

    def _describe_server(self, name: str, address: str) -> str:
        """Returns `NAME at HOST:PORT`, for error messages."""
        return f"{name} at {format_host_port(address, self._port)}"


def parse_status(at: str, reply: dict[str, Any]) -> ServerStatus:
    """Parses the response to `maintenance/status`; the server is ready if it has a leader and no errors.

    `at` names the server in messages. Raises Unsuitable if the response is not etcd's.
    """
    try:
        member_id = reply["header"]["member_id"]
        leader = reply.get("leader", "0")
        leads = member_id == leader
        follower_role = "learner" if reply.get("isLearner") else "follower"
        return ServerStatus(
            program="etcd",
            version=reply["version"],
            role="leader" if leads else follower_role,
            leads=leads,
            group="" if leader == "0" else leader,
            ready=leader != "0" and not reply.get("errors"),
            applied_index=int(reply.get("raftAppliedIndex", 0)),
            term=int(reply["raftTerm"]),
        )
    except (KeyError, TypeError, ValueError) as error:
        raise Unsuitable("NotSpoken", f"{at} does not give its status as etcd does: {error!r}") from error


async def read_limited(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    """Reads at most `max_bytes` of an untrusted response body."""
    raw = b""
    while len(raw) < max_bytes and (chunk := await response.content.read(max_bytes - len(raw))):
        raw += chunk
    return raw


def _has_error_text(reply: dict[str, Any], *fragments: str) -> bool:
    """Returns whether the reply's `message` or `error` contains any of the fragments."""
    return any(fragment in str(reply.get("message") or reply.get("error")) for fragment in fragments)
