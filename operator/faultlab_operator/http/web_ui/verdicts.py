"""Adds to the live lab's finished runs what only their verdict files have: the summary and the story."""

import asyncio
from collections.abc import Callable, Collection

from faultlab.contract.run import VerdictDocument
from faultlab.contract.web_ui import Run
from faultlab_operator.judge.verdict_file import find_verdict
from faultlab_operator.replay.view_model import add_verdict
from faultlab_operator.runs.store import RunStore


class VerdictCache:
    """Reads each run's verdict once, in a thread, and calls `on_read` when it has."""

    def __init__(self, store: RunStore, on_read: Callable[[], None]) -> None:
        self._store = store
        self._on_read = on_read
        self._reads: dict[str, asyncio.Task[VerdictDocument | None]] = {}
        self._completed: dict[str, tuple[Run, Run]] = {}
        """The (latest run passed in, the same run with its summary), by uid."""

    def add_summary(self, run: Run) -> Run:
        """Returns the run with its summary; unchanged until that is read, or if it has no verdict file.

        The first call for a judged run starts reading the file in the background.
        """
        if run.verdict is None:
            return run
        read = self._reads.get(run.id)
        if read is None:
            directory = self._store.get_run_path(run.namespace, run.name, run.id)
            read = self._reads[run.id] = asyncio.create_task(asyncio.to_thread(find_verdict, directory))
            read.add_done_callback(lambda _: self._on_read())
        if not read.done() or (verdict := read.result()) is None:
            return run
        cached = self._completed.get(run.id)
        if cached is None or cached[0] is not run:
            cached = self._completed[run.id] = run, add_verdict(run, verdict)
        return cached[1]

    def keep_only(self, ids: Collection[str]) -> None:
        """Forgets the runs that the lab no longer shows."""
        for uid in self._reads.keys() - ids:
            del self._reads[uid]
            self._completed.pop(uid, None)
