"""Records the ready endpoints of the load's Service, from its EndpointSlices."""

import asyncio
import time
from collections.abc import Iterable, Mapping
from typing import Any, Final

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.errors import KubeError
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.runs.pod_records import EndpointsChange, EndpointsRecord

SERVICE_LABEL: Final = "kubernetes.io/service-name"
INTERVAL_S: Final = 0.25
MAX_GAP_NS: Final = 3 * NS_PER_S
"""Between readings that are further apart, a pod may have left and come back unseen."""
MAX_CHANGES: Final = 20_000
"""The recording ends after this many changes."""


class EndpointsLog:
    """Turns readings into changes. Pure."""

    def __init__(self, service: str) -> None:
        self.service = service
        self.error = ""
        self._changes: list[EndpointsChange] = []
        self._ready: set[str] = set()
        self._read_ns = 0

    def add(self, time_ns: int, slices: Iterable[Mapping[str, Any]]) -> None:
        """Records a change if the Service's ready or draining endpoints differ from the last reading.

        A long gap between readings is recorded as unknown, and nothing is recorded after MAX_CHANGES.
        `time_ns` is the wall time.
        """
        if len(self._changes) >= MAX_CHANGES:
            return
        if self._changes and time_ns - self._read_ns > MAX_GAP_NS:
            self._changes.append(EndpointsChange(self._read_ns, None))
        ready, draining = _read_endpoints(slices)
        last = self._changes[-1] if self._changes else None
        if last is None or (last.ready, last.draining, self._ready) != (len(ready), len(draining), ready):
            left = tuple(sorted(self._ready - ready))
            joined = tuple(sorted(ready - self._ready))
            self._changes.append(EndpointsChange(time_ns, len(ready), len(draining), left, joined))
        self._ready = ready
        self._read_ns = time_ns

    def to_record(self) -> EndpointsRecord:
        """Returns the changes so far, and marks the endpoints as unknown after the last reading."""
        end = [EndpointsChange(self._read_ns, None)] if self._changes else []
        return EndpointsRecord(self.service, (*self._changes, *end), self.error)


def _read_endpoints(slices: Iterable[Mapping[str, Any]]) -> tuple[set[str], set[str]]:
    """Returns the ready endpoints, and the others that may still get connections.

    Endpoints are identified by their pods' names, because a pod is in a slice for each address family, and
    can be in two while it is moved between them.
    """
    ready = set[str]()
    draining = set[str]()
    for endpoint_slice in slices:
        for endpoint in endpoint_slice.get("endpoints") or ():
            name = (endpoint.get("targetRef") or {}).get("name") or ",".join(endpoint.get("addresses") or ())
            conditions = endpoint.get("conditions") or {}
            # The API says to take an unknown state for ready.
            is_listed = conditions.get("ready") is not False
            # With `publishNotReadyAddresses` all are listed as ready, and only `serving` has the pod's state.
            if is_listed and conditions.get("serving") is not False and not conditions.get("terminating"):
                ready.add(name)
            elif is_listed or (conditions.get("serving") and conditions.get("terminating")):
                draining.add(name)
    return ready, draining - ready


class EndpointsSampler:
    """Reads in the background from `start` until `close`."""

    def __init__(self, kube: KubeClient, namespace: str) -> None:
        self._kube = kube
        self._namespace = namespace
        self._log: EndpointsLog | None = None
        self._task: asyncio.Task[None] | None = None

    def start(self, service: str) -> None:
        """Starts a background task that polls which endpoints of this Service are ready.

        Later calls do nothing.
        """
        if self._log is None:
            self._log = EndpointsLog(service)
            self._task = asyncio.create_task(self._read_forever(self._log))

    def close(self) -> None:
        """Stops reading the EndpointSlices. What was recorded remains available."""
        if self._task is not None:
            self._task.cancel()

    def to_record(self) -> EndpointsRecord | None:
        """Returns the changes so far, or None if the sampler was never started."""
        return None if self._log is None else self._log.to_record()

    async def _read_forever(self, log: EndpointsLog) -> None:
        """Adds the Service's EndpointSlices to the log every INTERVAL_S, or notes the API's error."""
        while True:
            try:
                slices = await self._kube.list("EndpointSlice", self._namespace, {SERVICE_LABEL: log.service})
            except KubeError as error:
                log.error = str(error)
            else:
                log.add(time.time_ns(), slices)
            await asyncio.sleep(INTERVAL_S)
