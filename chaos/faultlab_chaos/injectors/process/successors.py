"""Pauses what a runtime starts in place of a killed container, before it can serve.

The operator learns of a successor from the pod's status, long after its start. A runtime writes the state
file between creating a container's process and running its program, so a thread here watches for those files.
"""

import logging
import math
import threading
import time
from dataclasses import dataclass
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.errors import ChaosError
from faultlab_chaos.tracing.attachments import Attacher, Attachment

IDLE_POLL_S: Final = 0.05
"""The polling interval while every successor is paused."""
EXPECTING_POLL_S: Final = 0.01
"""The polling interval while a successor is expected.

Runtimes take longer than this between creating the state directory and writing the state file.
"""
STARTING_POLL_S: Final = 0.001
"""The polling interval while a successor is expected and some container is being created."""
CREATION_S: Final = 2.0
"""How long a directory without a running container counts as one that is being created."""

_log = logging.getLogger(__name__)


@dataclass(eq=False)
class Watch:
    """A request to pause the successors of one killed container."""

    name: str
    """The name that the container shares with its successors; see `ContainerFinder.read_name`."""
    attacher: Attacher
    until: float
    """The lease's expiry on the monotonic clock."""
    exit_hidden: bool = False
    attachment: Attachment | None = None

    @property
    def is_vacant(self) -> bool:
        """Whether no successor is paused at present."""
        return self.attachment is None or self.attachment.ended


class SuccessorWatcher:
    """Watches for the successors of killed containers, and pauses them.

    Its thread runs only while there is a watch. Call the methods from one other thread.
    """

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._lock = threading.Lock()
        self._wake = threading.Event()
        self._watches: list[Watch] = []
        self._running = False
        self._first_seen: dict[str, float] = {}
        self._settled: set[str] = set()
        """The containers that need no further check: they existed before, are paused, or match no watch."""

    def watch(self, name: str, attacher: Attacher, lease_ms: int) -> Watch:
        """Returns a new watch, which pauses every container of this name that is created in the next
        `lease_ms`. Starts the polling thread if needed, and takes ownership of `attacher`.
        """
        watch = Watch(name, attacher, time.monotonic() + lease_ms / 1000)
        with self._lock:
            if self._running:
                self._poll()  # Or a container that has just started would pass for its own successor.
            else:
                self._settled = self._finder.list_ids()
                threading.Thread(target=self._run, name="successors", daemon=True).start()
                self._running = True
            self._watches.append(watch)
        return watch

    def renew(self, watch: Watch, lease_ms: int, *, exit_hidden: bool) -> None:
        """Extends the lease of a watch and of its paused successor, and wakes the search if it is vacant."""
        with self._lock:
            watch.until = time.monotonic() + lease_ms / 1000
            watch.exit_hidden = exit_hidden
            if watch.attachment is not None:
                watch.attachment.renew(lease_ms)
            if watch.is_vacant:
                self._wake.set()

    def end(self, watch: Watch) -> None:
        """Ends a watch and closes its attacher.

        When this returns, the paused successor runs, and no other will be paused.
        """
        with self._lock:
            self._watches.remove(watch)
        if watch.attachment is not None:
            watch.attachment.end()
        watch.attacher.close()

    def _run(self) -> None:
        """Polls for successors in the watcher's thread until no watch is left. Logs errors and continues."""
        while True:
            with self._lock:
                if not self._watches:
                    self._running = False
                    return
                self._wake.clear()
                try:
                    interval_s = self._poll()
                except Exception:
                    _log.exception("the search for successors of killed containers failed")
                    interval_s = CREATION_S
            self._wake.wait(interval_s)

    def _poll(self) -> float:
        """Pauses new containers that match a watch, and returns the seconds until the next poll."""
        now = time.monotonic()
        listed = self._finder.list_ids()
        watches = [watch for watch in self._watches if watch.until > now]
        self._settled &= listed
        for container_id in listed - self._settled:
            name = self._finder.read_name(container_id)
            if name is None:
                continue
            matching = [watch for watch in watches if watch.name == name]
            container = self._finder.find_by_id(container_id) if matching else None
            if container is not None:
                for watch in matching:
                    _pause(watch, container)
            if container is not None or not matching:
                self._settled.add(container_id)
        self._first_seen = {
            pending_id: self._first_seen.get(pending_id, now) for pending_id in listed - self._settled
        }
        expecting = [watch for watch in watches if not watch.exit_hidden and watch.is_vacant]
        for watch in expecting:
            watch.attacher.prestart()
        if not expecting:
            return IDLE_POLL_S
        newest = max(self._first_seen.values(), default=-math.inf)
        return STARTING_POLL_S if now - newest < CREATION_S else EXPECTING_POLL_S


def _pause(watch: Watch, container: Container) -> None:
    """Pauses a successor until the watch expires, and releases the successor that the watch paused before.

    A failure is logged and not retried: the operator's own request for the container will report it.
    """
    lease_ms = int((watch.until - time.monotonic()) * 1000)
    earlier = watch.attachment
    try:
        watch.attachment = watch.attacher.attach(container, lease_ms, "pauseAtStart")
    except ChaosError as error:
        _log.warning("cannot pause the new container of %s: %s", watch.name, error)
        return
    _log.info("pausing process %d, the new container of %s", container.pid, watch.name)
    if earlier is not None:
        earlier.end()
