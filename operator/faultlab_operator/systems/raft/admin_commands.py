"""Sends commands to members: POSTs to the admin port, authenticated with the cluster's key."""

from typing import Final

import aiohttp
import msgspec

from faultlab.contract.member import (
    KEY_HEADER,
    MembershipReply,
    MembershipRequest,
    TransferReply,
    TransferRequest,
)
from faultlab.text import format_error
from faultlab_operator.errors import MemberRefused, MemberUnreachable

MAX_TIMEOUT_S: Final = 10.0
"""The limit for a command's timeout, however long the election timeout is."""
_MIN_ERROR_STATUS: Final = 300


def compute_command_timeout_s(election_timeout_s: float) -> float:
    """Returns how long to wait for a command. A leader gives up a transfer after 1.5 election timeouts."""
    return min(1.5 * election_timeout_s + 1.5, MAX_TIMEOUT_S)


class _ErrorBody(msgspec.Struct):
    """The optional body of a member's error response."""

    error: str = ""
    leader: str | None = None


async def change_membership(
    http: aiohttp.ClientSession, admin_url: str, token: str, request: MembershipRequest, timeout_s: float
) -> MembershipReply:
    """Sends the desired voters to the leader at `admin_url`, and returns its reply.

    Raises MemberRefused if another member leads, the token is not accepted or the request is invalid. Raises
    MemberUnreachable if there is no readable reply.
    """
    return await post_command(http, f"{admin_url}/membership", token, request, MembershipReply, timeout_s)


async def transfer_leadership(
    http: aiohttp.ClientSession, admin_url: str, token: str, to: str | None, timeout_s: float
) -> str | None:
    """Asks the leader at `admin_url` to transfer leadership to the member `to`, or to the best one.

    Returns the new leader, if known. Raises MemberRefused if the transfer failed, or MemberUnreachable.
    """
    url = f"{admin_url}/transfer"
    return (await post_command(http, url, token, TransferRequest(to), TransferReply, timeout_s)).leader


async def post_command[ReplyT](
    http: aiohttp.ClientSession,
    url: str,
    token: str,
    request: msgspec.Struct,
    reply: type[ReplyT],
    timeout_s: float,
) -> ReplyT:
    """Posts `request` as JSON with the token, and returns the answer as a `reply`.

    Raises MemberRefused for an error status, and MemberUnreachable if there is no readable answer.
    """
    headers = {KEY_HEADER: token, "Content-Type": "application/json"}
    timeout = aiohttp.ClientTimeout(total=timeout_s)
    try:
        async with http.post(
            url, data=msgspec.json.encode(request), headers=headers, timeout=timeout
        ) as response:
            body = await response.read()
        if response.status >= _MIN_ERROR_STATUS:
            raise _to_refusal_error(url, response.status, body)
        return msgspec.json.decode(body, type=reply)
    except msgspec.DecodeError as error:
        raise MemberUnreachable(f"{url}: unreadable answer: {error}") from error
    except (aiohttp.ClientError, OSError, TimeoutError) as error:
        raise MemberUnreachable(f"{url}: {format_error(error)}") from error


def _to_refusal_error(url: str, status: int, body: bytes) -> MemberRefused:
    """Converts a member's error response to a MemberRefused, with its reason and the leader that it names."""
    try:
        refusal = msgspec.json.decode(body, type=_ErrorBody)
    except msgspec.DecodeError:
        refusal = _ErrorBody(body.decode(errors="replace")[:300].strip())
    reason = refusal.error or ("another member leads" if refusal.leader else f"it answered {status}")
    return MemberRefused(f"{url}: {reason}", status, refusal.leader)
