"""Collects the history of a pod that belongs to no LoadTest, while the pod runs."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from faultlab.history.clocks import identify_clock
from faultlab.history.collection import EXCERPT_BYTES, INTERVAL_S, CollectedHistory, Excerpt
from faultlab.history.gaps import Gap
from faultlab.history.limits import MAX_EVENT_BYTES
from faultlab.history.merge import Batches, encode_batch, merge_batches
from faultlab_operator.errors import MemberUnreachable, StorageError
from faultlab_operator.members.loads import LoadsHub, make_hub_name, translate_disk_errors

MAX_ANSWER_BYTES: Final = 2 * (EXCERPT_BYTES + MAX_EVENT_BYTES)
"""Twice the longest lines, which JSON encodes in Base64."""


class _Answer(msgspec.Struct, frozen=True):
    """A line of the journal: an excerpt, and its round trip on the monotonic clock of one operator."""

    sent_ns: int
    excerpt: Excerpt
    received_ns: int
    clock: str
    boot_ns: int
    """The wall time at which that clock showed 0. It relates the clocks of operators on different nodes."""


class PodHistory:
    """What one pod has recorded.

    Each answer goes into a journal, from which the next operator continues even if the pod is dead by then.
    """

    def __init__(self, hub: LoadsHub, namespace: str, pod: str, folder: Path, max_bytes: int) -> None:
        self.pod = pod
        self.histories: dict[int, CollectedHistory] = {}
        """One history for each pod that had this name, by its time zero. The current one is last."""
        self.journal = folder / f"{pod}.journal"
        self._hub = hub
        self._namespace = namespace
        self._max_bytes = max_bytes
        self._boot_ns = time.time_ns() - time.monotonic_ns()
        self._replay: asyncio.Task[None] | None = None

    async def collect_forever(self) -> None:
        """Collects until it is cancelled. A lasting problem is left for the last `catch_up` to report."""
        while True:
            with suppress(MemberUnreachable, StorageError):
                await self.catch_up()
            await asyncio.sleep(INTERVAL_S)

    async def restore(self) -> None:
        """Reads the journal of earlier operators, unless that has been done. Raises StorageError."""
        self._replay = self._replay or asyncio.create_task(asyncio.to_thread(self._replay_journal))
        await asyncio.shield(self._replay)

    async def catch_up(self) -> None:
        """Collects all that the pod has now. Raises MemberUnreachable and StorageError."""
        await self.restore()
        while sum(sum(history.offsets) for history in self.histories.values()) <= self._max_bytes:
            if not await self._ask():
                return
        raise StorageError(
            f"the history of {self.pod} is longer than {self._max_bytes} bytes: use a shorter run, or raise "
            "FAULTLAB_KEEP_BYTES"
        )

    @property
    def is_complete(self) -> bool:
        """Whether the current pod has closed its history, and all of it is here."""
        return any(history.is_complete for history in list(self.histories.values())[-1:])

    async def _ask(self) -> bool:
        """Asks for the next excerpt, stores it, and returns whether the pod may have more already."""
        offset = next(reversed(self.histories.values())).offsets[1] if self.histories else 0
        sent_ns = time.monotonic_ns()
        body = await self._hub.fetch_page(
            self._namespace,
            make_hub_name(self.pod),
            f"faultlab/excerpt?offset={offset}",
            max_bytes=MAX_ANSWER_BYTES,
        )
        received_ns = time.monotonic_ns()
        try:
            excerpt = msgspec.json.decode(body, type=Excerpt)
        except msgspec.DecodeError as error:
            raise MemberUnreachable(f"{self.pod} sent no excerpt of a history: {error}") from error
        answer = _Answer(sent_ns, excerpt, received_ns, identify_clock(), self._boot_ns)
        is_new_pod = excerpt.clock.start_ns not in self.histories
        with translate_disk_errors():
            self.journal.parent.mkdir(exist_ok=True)
            with self.journal.open("ab") as journal:
                # The newline comes first, and so ends any line that was torn.
                journal.write(b"\n" + msgspec.json.encode(answer))
            self._add(answer)
        return excerpt.has_backlog or is_new_pod

    def _replay_journal(self) -> None:
        """Adds the answers that earlier operators got. Raises StorageError."""
        with translate_disk_errors(), suppress(FileNotFoundError), self.journal.open("rb") as journal:
            for line in journal:
                with suppress(msgspec.DecodeError):
                    self._add(msgspec.json.decode(line, type=_Answer))

    def _add(self, answer: _Answer) -> None:
        """Adds an answer to the history of the pod that gave it."""
        start_ns = answer.excerpt.clock.start_ns
        if start_ns not in self.histories:
            paths = [self.journal.with_suffix(f".{start_ns}.{kind}") for kind in ("ordered", "late")]
            self.histories[start_ns] = CollectedHistory(paths)
        is_our_clock = answer.clock and answer.clock == identify_clock()
        later_ns = 0 if is_our_clock else answer.boot_ns - self._boot_ns
        self.histories[start_ns].add(answer.sent_ns + later_ns, answer.excerpt, answer.received_ns + later_ns)


def merge_pods(pods: list[PodHistory]) -> tuple[Iterator[bytes], int]:
    """Returns the pods' events so far as one history, and the wall time of its 0 in nanoseconds.

    Processes are renumbered, so that no two pods share one. Raises MemberUnreachable if no pod has answered,
    and the history raises msgspec.DecodeError.
    """
    starts_ns = [history.clock.estimate_start_ns() for pod in pods for history in pod.histories.values()]
    if not starts_ns:
        raise MemberUnreachable("no pod has handed over any of its history")
    start_ns = min(starts_ns)
    numbers: dict[tuple[Batches, int], int] = {}

    def renumber(batches: Batches) -> Batches:
        for batch in batches:
            for event in batch:
                if isinstance(event.process, int):
                    event.process = numbers.setdefault((batches, event.process), len(numbers))
            yield batch

    sources: list[Batches] = []
    for pod in pods:
        histories = list(pod.histories.values()) or [CollectedHistory(())]
        sources += [renumber(history.read(start_ns, Gap(pod.pod))) for history in histories]
    return map(encode_batch, merge_batches(sources)), time.time_ns() - time.monotonic_ns() + start_ns
