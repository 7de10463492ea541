"""Signs requests to an agent that a test has started."""

import time
from collections.abc import Callable
from typing import Any

from faultlab_chaos.contract.signing import CHALLENGE_HEADER, Response, Signer, Verifier

KEY = "a-key-for-tests-only"
NODE = "worker"


def make_verifier(node: str = NODE, now_s: Callable[[], float] = time.monotonic) -> Verifier:
    return Verifier(KEY.encode, node, now_s)


async def send_signed(
    http: Any,
    method: str,
    path: str,
    body: bytes = b"",
    signer: Signer | None = None,
    *,
    key: str = KEY,
    origin: str = "",
) -> Response:
    """Sends a request with aiohttp's session or test client."""

    async def transmit(headers: dict[str, str]) -> Response:
        async with http.request(method, origin + path, data=body, headers=headers) as reply:
            return Response(reply.status, await reply.read(), reply.headers[CHALLENGE_HEADER])

    return await (signer or Signer()).send(key, NODE, method, path, body, transmit)
