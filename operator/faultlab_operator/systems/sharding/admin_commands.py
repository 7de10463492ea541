"""Sends commands to the node that leads a store's directory."""

from typing import Final

import aiohttp
import msgspec

from faultlab.contract.member import KEY_HEADER
from faultlab.contract.sharding import SettingsReply, StoreSettings
from faultlab.text import format_error
from faultlab_operator.errors import MemberRefused, MemberUnreachable

TIMEOUT_S: Final = 5.0
"""The request waits only until the settings are in the directory's log."""
_STATUSES_WITH_REPLY: Final = (200, 202, 409)

_decode = msgspec.json.Decoder(SettingsReply).decode


async def send_settings(
    http: aiohttp.ClientSession, admin_url: str, token: str, settings: StoreSettings
) -> SettingsReply:
    """Sends the desired settings, and returns a reply that says whether they are applied.

    Raises MemberRefused if the token is not accepted, the settings are invalid or another node leads. Raises
    MemberUnreachable if there is no readable reply.
    """
    url = f"{admin_url}/settings"
    headers = {KEY_HEADER: token, "Content-Type": "application/json"}
    timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
    try:
        async with http.post(
            url, data=msgspec.json.encode(settings), headers=headers, timeout=timeout
        ) as response:
            body = await response.read()
            if response.status not in _STATUSES_WITH_REPLY:
                detail = body.decode(errors="replace")[:300].strip()
                raise MemberRefused(f"{url}: {detail or response.status}", response.status, None)
            reply = _decode(body)
    except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError) as error:
        raise MemberUnreachable(f"{url}: {format_error(error)}") from error
    if response.status == 409:
        raise MemberRefused(f"{url}: another node leads", response.status, reply.leader)
    return reply
