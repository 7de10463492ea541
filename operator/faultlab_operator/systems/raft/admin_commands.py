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

_decode_membership = msgspec.json.Decoder(MembershipReply).decode
_decode_transfer = msgspec.json.Decoder(TransferReply).decode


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
    body = await _post(http, f"{admin_url}/membership", token, msgspec.json.encode(request), timeout_s)
    try:
        return _decode_membership(body)
    except msgspec.DecodeError as error:
        raise MemberUnreachable(f"{admin_url}/membership: unreadable answer: {error}") from error


async def transfer_leadership(
    http: aiohttp.ClientSession, admin_url: str, token: str, to: str | None, timeout_s: float
) -> str | None:
    """Asks the leader at `admin_url` to transfer leadership to the member `to`, or to the best one.

    Returns the new leader, if known. Raises MemberRefused if the transfer failed, or MemberUnreachable.
    """
    body = await _post(
        http, f"{admin_url}/transfer", token, msgspec.json.encode(TransferRequest(to)), timeout_s
    )
    try:
        return _decode_transfer(body).leader
    except msgspec.DecodeError as error:
        raise MemberUnreachable(f"{admin_url}/transfer: unreadable answer: {error}") from error


async def _post(http: aiohttp.ClientSession, url: str, token: str, body: bytes, timeout_s: float) -> bytes:
    """Posts JSON with the token, and returns the reply's body.

    Raises MemberRefused for an error status, and MemberUnreachable if there is no answer.
    """
    headers = {KEY_HEADER: token, "Content-Type": "application/json"}
    timeout = aiohttp.ClientTimeout(total=timeout_s)
    try:
        async with http.post(url, data=body, headers=headers, timeout=timeout) as response:
            reply = await response.read()
            if response.status >= _MIN_ERROR_STATUS:
                raise _to_refusal_error(url, response.status, reply)
            return reply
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
