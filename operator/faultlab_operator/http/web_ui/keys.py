"""Reads or writes one key at one member, as a client would."""

import asyncio
import base64
import shlex
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

import aiohttp
import msgspec

from faultlab.contract.addresses import format_url_host
from faultlab.contract.web_ui import Answer
from faultlab.text import format_error
from faultlab_operator.members.resp import MAX_REPLY_BYTES, ErrorReply, InvalidReply, Reply, send_commands

TIMEOUT_S: Final = 5.0
"""The request timeout. A member that is cut off usually reports that itself, sooner than this."""


class NoReply(Exception):
    """No usable reply arrived. A write may still have happened."""


class MemberAddress(NamedTuple):
    """The identity and address of one member."""

    namespace: str
    system: str
    member: str
    host: str
    port: int


class KeyRequest(NamedTuple):
    """A write, or a read if `value` is None."""

    key: str
    value: str | None = None

    @property
    def redis_command(self) -> tuple[str, ...]:
        """The request as a Redis command."""
        return ("GET", self.key) if self.value is None else ("SET", self.key, self.value)


class KeyClient(NamedTuple):
    """Sends requests in one protocol."""

    send: Callable[[aiohttp.ClientSession, MemberAddress, KeyRequest], Awaitable[Answer]]
    """Sends a request and returns the reply. Raises OSError, NoReply, InvalidReply or ClientError."""
    command: Callable[[MemberAddress, KeyRequest], tuple[str, ...]]
    """Builds the equivalent shell command."""


async def send_key_request(
    http: aiohttp.ClientSession, protocol: str, member: MemberAddress, request: KeyRequest
) -> Answer:
    """Reads or writes a key at a member, and returns the reply with its duration.

    A timeout or a connection error is not raised, but described in the answer's `error`.
    """
    began = time.monotonic()
    write_note = "nothing was written" if request.value is None else "it may have been written all the same"
    try:
        async with asyncio.timeout(TIMEOUT_S):
            reply = await KEY_CLIENTS[protocol].send(http, member, request)
    except TimeoutError:
        reply = Answer(error=f"no answer within {TIMEOUT_S:.0f} s: {write_note}")
    except ConnectionRefusedError:
        reply = Answer(error="connection refused; nothing was sent")
    except (OSError, NoReply, InvalidReply, aiohttp.ClientError) as error:
        reply = Answer(error=f"no answer ({format_error(error)}): {write_note}")
    took_ms = round((time.monotonic() - began) * 1000, 1)
    return msgspec.structs.replace(reply, member=reply.member or member.member, took_ms=took_ms)


def format_command(protocol: str, member: MemberAddress, request: KeyRequest) -> str:
    """Returns the shell command that is equivalent to the request."""
    return shlex.join(KEY_CLIENTS[protocol].command(member, request))


async def _send_to_redis(_http: aiohttp.ClientSession, member: MemberAddress, request: KeyRequest) -> Answer:
    """Sends the read or write to the member in the Redis protocol, and returns its answer."""
    (reply,) = await send_commands(member.host, member.port, request.redis_command)
    return _build_answer(reply)


async def _send_to_lab_store(
    _http: aiohttp.ClientSession, member: MemberAddress, request: KeyRequest
) -> Answer:
    """Sends a request to one of the lab's own stores, which also report who replied and in which term."""
    _, reply = await send_commands(member.host, member.port, ("CLIENT", "META", "ON"), request.redis_command)
    match reply:
        case [value, [str() | None as responder, int() | None as term, *_]]:
            return msgspec.structs.replace(_build_answer(value), member=responder or None, term=term)
    return _build_answer(reply)


def _build_answer(reply: Reply) -> Answer:
    """Converts a Redis reply to an answer with either an error or a value, which is None for nil."""
    if isinstance(reply, ErrorReply):
        return Answer(error=reply.message)
    return Answer(value=None if reply is None else str(reply))


async def _send_to_etcd(http: aiohttp.ClientSession, member: MemberAddress, request: KeyRequest) -> Answer:
    """Reads or writes the key through etcd's JSON gateway, and returns the answer with etcd's term.

    Raises NoReply if the response is not a JSON object.
    """
    body = {"key": _encode_base64(request.key)}
    if request.value is not None:
        body["value"] = _encode_base64(request.value)
    method = "range" if request.value is None else "put"
    url = f"http://{format_url_host(member.host)}:{member.port}/v3/kv/{method}"
    async with http.post(url, json=body, allow_redirects=False) as response:
        raw = b""
        while len(raw) <= MAX_REPLY_BYTES and (more := await response.content.read(MAX_REPLY_BYTES)):
            raw += more
        try:
            document = msgspec.json.decode(raw[: MAX_REPLY_BYTES + 1])
        except msgspec.DecodeError as error:
            raise NoReply("it does not speak etcd's protocol, or its answer is too long") from error
    if not isinstance(document, dict):
        raise NoReply("it does not speak etcd's protocol")
    if response.status != 200:
        return Answer(error=str(document.get("message") or document.get("error") or response.status))
    header = document.get("header") or {}
    term = int(header["raft_term"]) if str(header.get("raft_term", "")).isdecimal() else None
    if request.value is not None:
        return Answer(value="OK", term=term)
    kvs = document.get("kvs") or []
    value = base64.b64decode(kvs[0].get("value", "")).decode("utf-8", "backslashreplace") if kvs else None
    return Answer(value=value, term=term)


def _encode_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _build_connect_command(member: MemberAddress, request: KeyRequest) -> tuple[str, ...]:
    """Returns the `faultlab connect` command line that makes the same request at the same member."""
    return (
        "faultlab",
        "connect",
        member.system,
        "--member",
        member.member,
        "-n",
        member.namespace,
        *request.redis_command,
    )


def _build_exec_command(member: MemberAddress, *command: str) -> tuple[str, ...]:
    """Returns the `faultlab exec` command line that runs `command` in the member's pod."""
    return ("faultlab", "exec", member.member, "-n", member.namespace, "--", *command)


def _build_redis_cli_command(member: MemberAddress, request: KeyRequest) -> tuple[str, ...]:
    """Returns the command line that makes the same request with `redis-cli` in the member's pod."""
    return _build_exec_command(member, "redis-cli", "-p", str(member.port), *request.redis_command)


def _build_etcdctl_command(member: MemberAddress, request: KeyRequest) -> tuple[str, ...]:
    """Returns the command line that makes the same request with `etcdctl` in the member's pod."""
    words = ("get", request.key) if request.value is None else ("put", request.key, request.value)
    return _build_exec_command(member, "etcdctl", "--endpoints", f"127.0.0.1:{member.port}", *words)


KEY_CLIENTS: Final[Mapping[str, KeyClient]] = {
    "faultlab": KeyClient(_send_to_lab_store, _build_connect_command),
    "sharded": KeyClient(_send_to_lab_store, _build_connect_command),
    "hosted": KeyClient(_send_to_lab_store, _build_connect_command),
    "redis": KeyClient(_send_to_redis, _build_redis_cli_command),
    "redis-cluster": KeyClient(_send_to_redis, _build_redis_cli_command),
    "etcd": KeyClient(_send_to_etcd, _build_etcdctl_command),
}
"""The clients by the protocol in `System.protocol`. Systems with other protocols store no keys."""
