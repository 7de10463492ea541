"""Reads or writes one key at one member, as a client would."""

import asyncio
import base64
import contextlib
import shlex
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final, NamedTuple

import aiohttp
import hiredis
import msgspec

from faultlab.contract.addresses import url_host
from faultlab.contract.observatory import Answer

TIMEOUT_S: Final = 5.0
"""The request timeout. A member that is cut off usually reports that itself, sooner than this."""
LONGEST_ANSWER: Final = 64 * 1024
"""The size limit in bytes; a longer reply is rejected."""


class Unanswered(Exception):
    """No usable reply arrived. A write may still have happened."""


class Where(NamedTuple):
    """The identity and address of one member."""

    namespace: str
    system: str
    member: str
    host: str
    port: int


class Request(NamedTuple):
    """A write, or a read if `value` is None."""

    key: str
    value: str | None = None

    @property
    def words(self) -> tuple[str, ...]:
        """The request as a Redis command."""
        return ("GET", self.key) if self.value is None else ("SET", self.key, self.value)


class KeyClient(NamedTuple):
    """Sends requests in one protocol."""

    send: Callable[[aiohttp.ClientSession, Where, Request], Awaitable[Answer]]
    """Sends a request and returns the reply. Raises OSError, NoReply or aiohttp.ClientError."""
    command: Callable[[Where, Request], tuple[str, ...]]
    """Builds the equivalent shell command."""


async def answer_of(http: aiohttp.ClientSession, speaks: str, at: Where, request: Request) -> Answer:
    """Returns the member's reply, or the reason why there was none."""
    began = time.monotonic()
    write_note = "nothing was written" if request.value is None else "it may have been written all the same"
    try:
        async with asyncio.timeout(TIMEOUT_S):
            reply = await KEY_CLIENTS[speaks].send(http, at, request)
    except TimeoutError:
        reply = Answer(error=f"no answer within {TIMEOUT_S:.0f} s: {write_note}")
    except ConnectionRefusedError:
        reply = Answer(error="connection refused; nothing was sent")
    except (OSError, Unanswered, aiohttp.ClientError) as error:
        reply = Answer(error=f"no answer ({error or type(error).__name__}): {write_note}")
    took_ms = round((time.monotonic() - began) * 1000, 1)
    return msgspec.structs.replace(reply, member=reply.member or at.member, took_ms=took_ms)


def typed(speaks: str, at: Where, request: Request) -> str:
    """Returns the shell command that is equivalent to the request."""
    return shlex.join(KEY_CLIENTS[speaks].command(at, request))


async def _resp(at: Where, *commands: tuple[str, ...]) -> list[Any]:
    """Sends pipelined RESP commands, and returns their replies. Raises NoReply or OSError."""
    reader, writer = await asyncio.open_connection(at.host, at.port)
    try:
        parser = hiredis.Reader(replyError=hiredis.ReplyError)
        writer.write(b"".join(hiredis.pack_command(command) for command in commands))
        replies: list[Any] = []
        size = 0
        while len(replies) < len(commands):
            received = await reader.read(LONGEST_ANSWER)
            size += len(received)
            if not received or size > LONGEST_ANSWER:
                raise Unanswered("the connection was closed" if not received else "the answer is too long")
            parser.feed(received)
            while len(replies) < len(commands) and (reply := parser.gets()) is not False:
                replies.append(reply)
        return replies
    except hiredis.ProtocolError as error:
        raise Unanswered("it does not speak the Redis protocol") from error
    finally:
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()


async def _ask_redis(_http: aiohttp.ClientSession, at: Where, request: Request) -> Answer:
    (reply,) = await _resp(at, request.words)
    return _answer(reply)


async def _ask_own(_http: aiohttp.ClientSession, at: Where, request: Request) -> Answer:
    """Sends a request to one of the lab's own stores, which also report who replied and in which term."""
    _, reply = await _resp(at, ("CLIENT", "META", "ON"), request.words)
    if not (isinstance(reply, list) and len(reply) == 2 and isinstance(reply[1], list)):
        return _answer(reply)
    value, (responder, term, *_) = reply
    result = _answer(value)
    return msgspec.structs.replace(result, member=_to_text(responder) if responder else None, term=term)


def _answer(reply: Any) -> Answer:
    if isinstance(reply, hiredis.ReplyError):
        return Answer(error=str(reply))
    return Answer(value=None if reply is None else _to_text(reply))


def _to_text(value: Any) -> str:
    return value.decode("utf-8", "backslashreplace") if isinstance(value, bytes) else str(value)


async def _ask_etcd(http: aiohttp.ClientSession, at: Where, request: Request) -> Answer:
    body = {"key": _encode_base64(request.key)}
    if request.value is not None:
        body["value"] = _encode_base64(request.value)
    url = f"http://{url_host(at.host)}:{at.port}/v3/kv/{'range' if request.value is None else 'put'}"
    async with http.post(url, json=body, allow_redirects=False) as response:
        raw = b""
        while len(raw) <= LONGEST_ANSWER and (more := await response.content.read(LONGEST_ANSWER)):
            raw += more
        try:
            document = msgspec.json.decode(raw[: LONGEST_ANSWER + 1])
        except msgspec.DecodeError as error:
            raise Unanswered("it does not speak etcd's protocol, or its answer is too long") from error
    if not isinstance(document, dict):
        raise Unanswered("it does not speak etcd's protocol")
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


def _connect(at: Where, request: Request) -> tuple[str, ...]:
    return ("faultlab", "connect", at.system, "--member", at.member, "-n", at.namespace, *request.words)


def _within(at: Where, *command: str) -> tuple[str, ...]:
    return ("faultlab", "exec", at.member, "-n", at.namespace, "--", *command)


def _redis_cli(at: Where, request: Request) -> tuple[str, ...]:
    return _within(at, "redis-cli", "-p", str(at.port), *request.words)


def _etcdctl(at: Where, request: Request) -> tuple[str, ...]:
    words = ("get", request.key) if request.value is None else ("put", request.key, request.value)
    return _within(at, "etcdctl", "--endpoints", f"127.0.0.1:{at.port}", *words)


KEY_CLIENTS: Final[Mapping[str, KeyClient]] = {
    "faultlab": KeyClient(_ask_own, _connect),
    "sharded": KeyClient(_ask_own, _connect),
    "hosted": KeyClient(_ask_own, _connect),
    "redis": KeyClient(_ask_redis, _redis_cli),
    "redis-cluster": KeyClient(_ask_redis, _redis_cli),
    "etcd": KeyClient(_ask_etcd, _etcdctl),
}
"""The clients by the protocol in `System.speaks`. Systems with other protocols store no keys."""
