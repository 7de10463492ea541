"""Reads the log of one container instance through the API server, across broken connections and restarts."""

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from faultlab_operator.common.times import format_wall_ns
from faultlab_operator.errors import KubeError
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.runs.diagnostics import WithheldReason
from faultlab_operator.scenario.diagnostics.log_buffer import MAX_LINE_BYTES, LogBuffer, parse_timestamp
from faultlab_operator.scenario.diagnostics.tracked_pod import TrackedPod

log = logging.getLogger(__name__)

MAX_STREAMS: Final = 32
"""Further containers of a run are polled. Each stream takes one of a node's few inotify instances."""
MAX_BURST_BYTES: Final = 1 << 20
MAX_BYTES_PER_S: Final = 256 << 10
"""A container that writes more is sampled: its stream is closed, and later resumes at its newest lines."""
MAX_FINAL_ATTEMPTS: Final = 3
TAIL_LINES: Final = 1000
SAMPLE_LINES: Final = 100
BATCH_INTERVAL_S: Final = 0.1
RETRY_INTERVAL_S: Final = 2.0


@dataclass
class ReaderContext:
    """The state that the readers of one run share."""

    kube: KubeClient
    since_ns: int
    is_permitted: Callable[[TrackedPod], bool]
    buffer: LogBuffer = field(default_factory=LogBuffer)
    streaming: set[LogReader] = field(default_factory=set)
    flooding: set[LogReader] = field(default_factory=set)


class LogReader:
    """Reads one container instance's log into `raw`. API errors end up in `problem`, and are never raised."""

    def __init__(self, context: ReaderContext, pod: TrackedPod, container: str, instance: int) -> None:
        self.pod = pod
        self.container = container
        self.instance = instance
        self.raw = context.buffer.create_log()
        self.problem: WithheldReason | None = "unavailable"
        self.is_complete = False
        """No line is missing after the last one that was read."""
        self.pod_changed = asyncio.Event()
        self._context = context
        self._last_line = b""
        self._last_ns = context.since_ns
        self._is_resuming = False
        self._has_seen_last_line = False

    async def follow(self) -> None:
        """Streams the log into `raw` until the instance ends or access is forbidden, then reads the rest.

        Reconnects after a broken connection, and polls if MAX_STREAMS are already open.
        """
        context = self._context
        while self._is_running() and self.problem != "forbidden":
            self.pod_changed.clear()
            if len(context.streaming) < MAX_STREAMS:
                context.streaming.add(self)
            try:
                follow = self in context.streaming
                if await self._read(follow=follow) and follow:
                    self.is_complete = True
            finally:
                context.streaming.discard(self)
            with suppress(TimeoutError):
                # The more containers flood, the longer each pauses, which bounds their total rate.
                factor = len(context.flooding) if self in context.flooding else 1
                async with asyncio.timeout(RETRY_INTERVAL_S * factor):
                    await self.pod_changed.wait()
        await self.read_rest()

    async def read_rest(self) -> None:
        """Reads up to the present end of the log, if the kubelet still has it, and then sets `is_complete`.

        Gives up after MAX_FINAL_ATTEMPTS.
        """
        for _ in range(MAX_FINAL_ATTEMPTS):
            if self._is_available() and await self._read(follow=False):
                self.is_complete = True
                break
        self._context.flooding.discard(self)

    def _count_successors(self) -> int:
        """Returns how often the container has restarted since this instance; 0 for the current instance."""
        return self.pod.count_restarts(self.container) - self.instance

    def _is_running(self) -> bool:
        """Returns whether this instance is the container's current one and is still running."""
        is_current = not self.pod.is_gone and self._count_successors() == 0
        return is_current and self.pod.is_in_state(self.container, "running")

    def _is_available(self) -> bool:
        """Returns whether the kubelet can still serve this instance's log, and access was not forbidden."""
        # During a back-off, a kubelet returns the latest instance for `previous`.
        reach = 0 if self.pod.is_in_state(self.container, "waiting") else 1
        return not self.pod.is_gone and self.problem != "forbidden" and self._count_successors() <= reach

    async def _read(self, *, follow: bool) -> bool:
        """Makes one request, and returns whether it reached the end of the log.

        Returns False without consent or after an API error, and a 403 also sets `problem`.
        """
        if not self._check_consent():
            return False
        try:
            if not await self._receive(follow=follow):
                return False
        except KubeError as error:
            log.debug("cannot read the log of %s: %s", self.pod.name, error)
            if error.status == 403:
                self.problem = "forbidden"
            return False
        self._context.flooding.discard(self)
        return True

    def _check_consent(self) -> bool:
        """Returns whether the pod's log may be read. If not, sets `problem` to `noConsent`."""
        if self._context.is_permitted(self.pod):
            return True
        self.problem = "noConsent"
        return False

    def _build_query(self, *, follow: bool) -> dict[str, str]:
        """Returns the parameters of a log request that resumes this instance at its last known time."""
        # The API takes whole seconds, so the response overlaps what was read before.
        since = format_wall_ns(self._last_ns).partition(".")[0] + "Z"
        query = {"container": self.container, "timestamps": "true", "sinceTime": since}
        if follow:
            query["follow"] = "true"
        if self._count_successors():
            query["previous"] = "true"
        if self in self._context.flooding:
            query["tailLines"] = str(SAMPLE_LINES)
        elif self._last_line:
            query["tailLines"] = str(TAIL_LINES)
        return query

    async def _receive(self, *, follow: bool) -> bool:
        """Reads the container's log through one request, and returns whether it was read to its end.

        Stops early if consent is withdrawn or the log exceeds its rate limit.
        """
        successors = self._count_successors()
        self._is_resuming = True
        self._has_seen_last_line = not self._last_line
        allowance = float(MAX_BURST_BYTES)
        checked_at = time.monotonic()
        partial = b""
        query = self._build_query(follow=follow)
        async with self._context.kube.open_log(self.pod.namespace, self.pod.name, query) as chunks:
            if not await self._verify_source(successors):
                return False
            async for chunk in chunks:
                if not self._check_consent():
                    return False
                lines, newline, partial = (partial + chunk).rpartition(b"\n")
                partial = partial[:MAX_LINE_BYTES]
                self._add(lines + newline)
                now = time.monotonic()
                allowance = min(MAX_BURST_BYTES, allowance + (now - checked_at) * MAX_BYTES_PER_S)
                allowance -= len(chunk)
                checked_at = now
                if allowance < 0:
                    self._context.flooding.add(self)
                    self.is_complete = False
                    return False
                await asyncio.sleep(BATCH_INTERVAL_S if follow else 0)
        if partial and parse_timestamp(partial) is None:
            # A kubelet reports a late error, such as a lack of inotify instances, in the body.
            return False
        if partial:
            self._add(partial + b"\n")
        self.problem = None
        return True

    async def _verify_source(self, successors: int) -> bool:
        """Refreshes the pod, and returns whether neither pod nor instance has been replaced.

        A log is requested by name alone. A replaced pod is marked as gone.
        """
        fields = f"metadata.name={self.pod.name}"
        for manifest in await self._context.kube.list("Pod", self.pod.namespace, fields=fields):
            if manifest["metadata"]["uid"] != self.pod.uid:
                self.pod.is_gone = True
                return False
            self.pod.update(manifest)
        return self._count_successors() == successors

    def _add(self, lines: bytes) -> None:
        """Appends the lines that are new to the buffer, clears `problem`, and remembers where to resume."""
        if self._is_resuming:
            lines = self._skip_known(lines)
        if not lines:
            return
        self.problem = None
        self.is_complete = False
        self._context.buffer.append(self.raw, lines)
        last_line = lines[lines.rfind(b"\n", 0, -1) + 1 : -1]
        if (time_ns := parse_timestamp(last_line)) is not None:
            self._last_line = last_line[:MAX_LINE_BYTES]
            self._last_ns = time_ns

    def _skip_known(self, lines: bytes) -> bytes:
        """Drops the lines that were read before or predate the run. Marks a cut if there is no overlap."""
        start = 0
        while start < len(lines):
            end = lines.index(b"\n", start)
            line = lines[start:end][:MAX_LINE_BYTES]
            time_ns = parse_timestamp(line) or 0
            if line == self._last_line:
                self._has_seen_last_line = True
            elif time_ns > self._last_ns or (time_ns == self._last_ns and self._has_seen_last_line):
                self._is_resuming = False
                self.raw.cut_after |= not self._has_seen_last_line
                break
            start = end + 1
        return lines[start:]
