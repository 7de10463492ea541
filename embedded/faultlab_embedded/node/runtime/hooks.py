"""A container's postStart and preStop hooks."""

import asyncio

import aiohttp

from faultlab_embedded.node.runtime import probes
from faultlab_embedded.node.runtime.launch import StartFailed

POST_START_TIMEOUT_S = 24 * 3600.0
"""The postStart timeout. The kubelet sets no limit; the hook ends with its container."""


async def run(name: str, target: probes.ProbeTarget, timeout_s: float) -> str:
    """Runs the container's hook of that name, if it has one. Returns why it failed, or "" on success."""
    hook = (target.container.get("lifecycle") or {}).get(name) or {}
    try:
        async with asyncio.timeout(timeout_s):
            if action := hook.get("exec"):
                code, output = await target.execute(list(action["command"]), timeout_s)
                return f"command exited with {code}: {output.strip()}" if code else ""
            if action := hook.get("httpGet"):
                await probes.fetch_http_status(
                    action, target, timeout_s
                )  # As in the kubelet, any status will do.
            elif action := hook.get("sleep"):
                await asyncio.sleep(action.get("seconds", 0))
    except TimeoutError:
        return f"not done within {timeout_s:g} s"
    except (OSError, ValueError, StartFailed, aiohttp.ClientError) as error:
        return str(error) or type(error).__name__
    return ""
