"""Asks whether a machine still answers for an address, whatever runs there."""

import asyncio
from typing import Final

PROBE_TIMEOUT_S: Final = 0.5


async def is_answering(address: str, port: int) -> bool:
    """Returns whether a TCP handshake gets any reply in time. A closed port replies too."""
    try:
        async with asyncio.timeout(PROBE_TIMEOUT_S):
            _, writer = await asyncio.open_connection(address, port)
    except ConnectionRefusedError:
        return True
    except OSError:
        return False
    writer.close()
    return True
