"""Container probes. They are sent from the node's address, so a partition between pods never affects them."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass

import aiohttp

from faultlab_embedded.node.runtime.launch import StartFailed
from faultlab_kube.objects import Object

Execute = Callable[[list[str], float], Awaitable[tuple[int, str]]]
"""Runs a command in the container with a timeout. Returns (exit code, output), or raises TimeoutError."""
EAGER_PERIODS = 10
"""A container that has failed this many periodic probes is no longer probed eagerly between them."""
_EAGER_PAUSE_S = 0.04
_EAGER_SLOT_S = 0.02
"""Limits the node to 50 eager probes a second, however many pods start."""


@dataclass(frozen=True, slots=True)
class ProbeTiming:
    """A probe's intervals and thresholds; times are in seconds."""

    delay: float
    period: float
    timeout: float
    success: int
    failure: int

    @classmethod
    def from_probe(cls, probe: Object) -> ProbeTiming:
        """Reads a probe's timing, with Kubernetes' defaults for missing fields."""
        return cls(
            delay=float(probe.get("initialDelaySeconds") or 0),
            period=float(probe.get("periodSeconds") or 10),
            timeout=float(probe.get("timeoutSeconds") or 1),
            success=int(probe.get("successThreshold") or 1),
            failure=int(probe.get("failureThreshold") or 3),
        )


@dataclass(slots=True)
class ProbeStreak:
    """Counts a probe's consecutive successes and failures, and compares them with its thresholds."""

    timing: ProbeTiming
    _successes: int = 0
    _failures: int = 0

    def add(self, succeeded: bool) -> bool | None:
        """Records one attempt. Returns True or False while the matching threshold is reached, else None."""
        if succeeded:
            self._successes = self._successes + 1
            self._failures = 0
            return True if self._successes >= self.timing.success else None
        self._successes = 0
        self._failures = self._failures + 1
        return False if self._failures >= self.timing.failure else None


def resolve_port(container: Object, port: int | str) -> int:
    """Resolves a probe's port, looking up a name in the container's ports. Raises ValueError."""
    if isinstance(port, int) or str(port).isdigit():
        return int(port)
    for declared in container.get("ports") or ():
        if declared.get("name") == port:
            return int(declared["containerPort"])
    raise ValueError(f"port {port!r} is not a named port of container {container['name']!r}")


@dataclass(frozen=True, slots=True)
class ProbeTarget:
    """A running container, as probes and hooks reach it."""

    container: Object
    address: str
    http: aiohttp.ClientSession
    execute: Execute


async def run_probe_loop(
    probe: Object,
    target: ProbeTarget,
    on_failure: Callable[[str], None],
    eager_lock: asyncio.Lock | None = None,
    rest_s: float = 0.0,
) -> AsyncIterator[bool]:
    """Probes until cancelled, and yields success or failure whenever a threshold is reached.

    `on_failure` receives the reason for each failed attempt. With `eager_lock`, the first success need not
    wait for its period. That applies only to an HTTP probe with Kubernetes' shortest period, one second. The
    additional attempts never count as failures. After a success, the next attempt waits for at least
    `rest_s`.
    """
    timing = ProbeTiming.from_probe(probe)
    streak = ProbeStreak(timing)
    eager_periods = EAGER_PERIODS if timing.period == 1 and "httpGet" in probe else 0
    await asyncio.sleep(timing.delay)
    while True:
        succeeded, reason = await probe_once(probe, target)
        if not succeeded:
            on_failure(reason)
        if (result := streak.add(succeeded)) is not None:
            yield result
        eager_periods = 0 if succeeded else eager_periods - 1
        if eager_lock is not None and eager_periods > 0:
            await _await_success(probe, target, eager_lock, timing.period)
        else:
            await asyncio.sleep(max(timing.period, rest_s) if succeeded else timing.period)


async def _await_success(
    probe: Object, target: ProbeTarget, eager_lock: asyncio.Lock, timeout_s: float
) -> None:
    """Probes rapidly until the probe succeeds or the timeout expires."""
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            succeeded = False
            while not succeeded:
                await asyncio.sleep(_EAGER_PAUSE_S)
                async with eager_lock:
                    await asyncio.sleep(_EAGER_SLOT_S)
                succeeded, _ = await probe_once(probe, target)


async def probe_once(probe: Object, target: ProbeTarget) -> tuple[bool, str]:
    """Runs a probe once, within its timeout.

    Returns (whether it succeeded, a reason that only applies if it did not).
    """
    timeout = ProbeTiming.from_probe(probe).timeout
    try:
        if action := probe.get("httpGet"):
            status = await fetch_http_status(action, target, timeout)
            return 200 <= status < 400, f"HTTP probe failed with statuscode: {status}"
        if action := probe.get("tcpSocket"):
            return await _connect(action, target.container, target.address, timeout)
        if action := probe.get("exec"):
            code, output = await target.execute(list(action.get("command") or ()), timeout)
            return code == 0, output.strip() or f"command exited with {code}"
    except TimeoutError:
        return False, f"no answer within {timeout:g} s"
    except (OSError, ValueError, StartFailed, aiohttp.ClientError) as error:
        return False, str(error) or type(error).__name__
    return False, "the probe has no httpGet, tcpSocket or exec"


async def fetch_http_status(action: Object, target: ProbeTarget, timeout: float) -> int:
    """Sends an `httpGet` action and returns the response's status.

    Raises TimeoutError, ValueError, OSError or aiohttp.ClientError.
    """
    scheme = str(action.get("scheme") or "HTTP").lower()
    port = resolve_port(target.container, action["port"])
    path = "/" + str(action.get("path") or "/").lstrip("/")
    headers = {header["name"]: header["value"] for header in action.get("httpHeaders") or ()}
    headers.setdefault("User-Agent", "kube-probe/embedded")
    host = str(action.get("host") or target.address)
    url = f"{scheme}://{f'[{host}]' if ':' in host else host}:{port}{path}"
    limit = aiohttp.ClientTimeout(total=timeout)
    async with target.http.get(
        url, headers=headers, timeout=limit, ssl=False, allow_redirects=False
    ) as response:
        return response.status


async def _connect(action: Object, container: Object, address: str, timeout: float) -> tuple[bool, str]:
    """Runs a TCP probe by connecting and closing. Returns (True, ""), or raises if connecting fails."""
    port = resolve_port(container, action["port"])
    async with asyncio.timeout(timeout):
        _, writer = await asyncio.open_connection(action.get("host") or address, port)
    writer.close()
    with suppress(OSError):
        await writer.wait_closed()
    return True, ""
