"""Serves past runs to browsers. Each replay is built in a child process, to keep the operator's loop free."""

import asyncio
from collections import OrderedDict
from pathlib import Path
from typing import Final

from aiohttp import web

from faultlab.contract.run_files import RUN_FILE
from faultlab.contract.web_ui import Difference, Differences
from faultlab_operator.http.artifacts import is_name
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.http.web_ui.child import TIMEOUT_S, ChildFailed, run_module
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.replay.proofs import read_proofs
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.store import RunStore, StoredRun

MAX_CONCURRENT_BUILDS: Final = 2
MAX_CACHE_BYTES: Final = 32 * 1024**2
"""The size limit of the replay cache."""


class ReplayHandlers:
    """Serves the replays, proofs and differences of past runs."""

    def __init__(self, store: RunStore) -> None:
        self._store = store
        self._build_slots = asyncio.Semaphore(MAX_CONCURRENT_BUILDS)
        self._cache: OrderedDict[tuple[Path, int], bytes] = OrderedDict()
        """The replays, keyed by the run's directory and its size."""

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of `replay`, `proofs` and `differences` below `/v1/runs/UID`."""
        return [
            web.get("/v1/runs/{uid}/replay", self.get_replay),
            web.get("/v1/runs/{uid}/proofs", self.get_proofs),
            web.get("/v1/runs/{uid}/differences", self.get_differences),
        ]

    async def get_replay(self, request: web.Request) -> web.Response:
        """Serves the replay of the run with the path's uid, as JSON."""
        run = await self._find(request.match_info["uid"])
        return web.Response(body=await self._build_replay(run), content_type="application/json")

    async def get_proofs(self, request: web.Request) -> web.Response:
        """Serves the run's proofs as JSON, or 422 if its files cannot be read."""
        run = await self._find(request.match_info["uid"])
        try:
            run_proofs = await asyncio.to_thread(read_proofs, run.path)
        except RecordError as error:
            raise web.HTTPUnprocessableEntity(text=f"the run cannot be read: {error}\n") from error
        return make_json_response(run_proofs)

    async def get_differences(self, request: web.Request) -> web.Response:
        """Serves the settings in which the run differs from the run that the query's `from` names."""
        runs = await self._find(request.query.get("from", "")), await self._find(request.match_info["uid"])
        try:
            changes = await asyncio.to_thread(_compare_settings, *(run.path for run in runs))
        except RecordError as error:
            raise web.HTTPUnprocessableEntity(text=f"the run cannot be read: {error}\n") from error
        return make_json_response(changes)

    async def _find(self, uid: str) -> StoredRun:
        """Looks up a finished run in the artifact store by its uid.

        Raises HTTPNotFound if there is no such run, or HTTPConflict if it is still running.
        """
        run = await asyncio.to_thread(self._store.find_by_uid, uid) if is_name(uid) else None
        if run is None:
            raise web.HTTPNotFound(
                text=f"there is no run {uid[:100]!r} here (any more): /v1/runs lists those that are kept\n"
            )
        if not (run.path / RUN_FILE).exists():
            raise web.HTTPConflict(
                text="the run is still in progress: /v1/lab/stream has its live and past events\n"
            )
        return run

    async def _build_replay(self, run: StoredRun) -> bytes:
        """Returns the cached replay or builds it; raises HTTPException on failure."""
        cache_key = run.path, run.size
        async with self._build_slots:
            replay = self._cache.get(cache_key)
            if replay is None:
                replay = self._cache[cache_key] = await _build_replay(run.path)
            self._cache.move_to_end(cache_key)
            while sum(map(len, self._cache.values())) > MAX_CACHE_BYTES and len(self._cache) > 1:
                self._cache.popitem(last=False)
            return replay


def _compare_settings(before: Path, after: Path) -> Differences:
    """Returns the settings that differ between the verdicts in two runs' directories."""
    # Imported late to keep the report renderer out of start-up.
    from faultlab_operator.report.comparison import compare_settings
    from faultlab_operator.report.side_by_side import get_settings

    verdicts = read_verdict(before), read_verdict(after)
    changes = compare_settings(*(None if verdict is None else get_settings(verdict) for verdict in verdicts))
    return Differences(tuple(Difference(change.name, change.before, change.after) for change in changes))


async def _build_replay(directory: Path) -> bytes:
    """Returns a run's replay as JSON, built in a child process. Raises 503 on a timeout, 422 on a failure."""
    try:
        return await run_module("faultlab_operator.replay.playback", str(directory))
    except TimeoutError as error:
        raise web.HTTPServiceUnavailable(
            text=f"the replay was not ready within {TIMEOUT_S:.0f} s; the run's files are at artifacts/\n"
        ) from error
    except ChildFailed as error:
        raise web.HTTPUnprocessableEntity(text=f"the run cannot be replayed: {error}\n") from error
