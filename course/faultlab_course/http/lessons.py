"""Serves the course in the web UI. Its documents are in `faultlab_course`; errors are plain text.

A lesson's settings are the parameter `set=NAME=VALUE`, repeated.

- `GET v1/course`: the `Contents`, or with `?topic=WORDS` the `Matches`.
- `GET v1/course/NAME`: the lesson's `Opening`.
- `GET v1/course/NAME/run[?seed=N]`: `Played`, with a simulated or recorded run.
- `POST v1/course/NAME/live`: starts the lesson's scenario, and returns `Started`.
- `GET v1/course/NAME/live/UID`: `Progress` (202) until that run is judged, and then `Played`.
- `POST v1/course/NAME/comparison` with a `Pair`: `SideBySide`. It changes nothing.
"""

import asyncio
import functools
import re
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import msgspec
from aiohttp import web

from faultlab.contract.run_files import VERDICT_FILE
from faultlab_course import catalogue, play, recordings, topics
from faultlab_course.documents import LessonOutcome
from faultlab_course.errors import CourseError
from faultlab_course.lesson import Lesson
from faultlab_course.real_runs.scenarios import adapt_to_lesson, build_lesson_manifest, is_run_of
from faultlab_course.run import MAX_SEED, Run, Value, format_setting_value
from faultlab_operator.common.times import NS_PER_MS, parse_wall_ns
from faultlab_operator.core import Key
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.errors import KubeError, NotFound
from faultlab_operator.http.artifacts import is_name
from faultlab_operator.http.web_ui.actions import Actions
from faultlab_operator.http.web_ui.child import TIMEOUT_S, ChildFailed, run_module
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.store import RunStore, StoredRun
from faultlab_operator.services import Services

MAX_PAIR_BYTES: Final = 64 * 1024
_MAX_CACHED_RUNS: Final = 32
"""The size of both caches: of started runs, and of runs that a child process has built."""
MAX_WAITING: Final = 16
"""The limit on requests that wait for a child process or use it. Further ones are refused."""
_THREAD: Final = ThreadPoolExecutor(1, "course")
"""Does the work that anybody may ask for, so that visitors cannot occupy the operator's own threads."""

_Handler = Callable[[web.Request], Awaitable[web.Response]]


class Played(msgspec.Struct, frozen=True):
    """A run, and the lesson's outcome for it."""

    run: Run
    outcome: LessonOutcome


class Started(msgspec.Struct, frozen=True):
    """The uid of a lesson's Scenario that was just created."""

    uid: str


class Progress(msgspec.Struct, frozen=True, rename="camel"):
    """The progress of a run that is not judged yet. The times are 0 until the operator has started it."""

    phase: str
    elapsed_ms: int = 0
    expected_ms: int = 0


class Measured(msgspec.Struct, frozen=True):
    """The settings and facts of a run, which are all that a comparison needs."""

    settings: dict[str, Value]
    facts: dict[str, Value]


class Pair(msgspec.Struct, frozen=True):
    """The two runs to compare."""

    run: Measured
    other: Measured


class CourseHandlers:
    """Serves the course."""

    def __init__(self, services: Services, store: RunStore, actions: Actions) -> None:
        self._services = services
        self._store = store
        self._actions = actions
        self._child_lock = asyncio.Lock()
        """Allows one child process at a time, since anybody who reaches the page may request a simulation."""
        self._waiting = 0
        self._contents = functools.cache(play.build_contents)
        """Cached, because reading every lesson blocks the operator's loop for a fifth of a second."""
        self._built: OrderedDict[tuple[str, ...], Run] = OrderedDict()
        self._started: OrderedDict[str, Key] = OrderedDict()
        """The Scenario's key by run uid, since a run has no directory at first."""

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes below `/v1/course`, whose handlers report errors as plain text."""
        return [
            web.get("/v1/course", _with_plain_errors(self.get_contents)),
            web.get("/v1/course/{name}", _with_plain_errors(self.get_opening)),
            web.get("/v1/course/{name}/run", _with_plain_errors(self.get_run)),
            web.post("/v1/course/{name}/live", _with_plain_errors(self.start_live_run)),
            web.get("/v1/course/{name}/live/{uid}", _with_plain_errors(self.get_live_result)),
            web.post("/v1/course/{name}/comparison", _with_plain_errors(self.compare_runs)),
        ]

    async def get_contents(self, request: web.Request) -> web.Response:
        """Serves the course's table of contents, or what it has on the query's topic."""
        if "topic" in request.query:
            return _make_json_response(await _run_in_thread(topics.find_matches, request.query["topic"]))
        return _make_json_response(await _run_in_thread(self._contents))

    async def get_opening(self, request: web.Request) -> web.Response:
        """Serves what a lesson shows before any run, for the requested settings."""
        lesson, settings = await _parse_lesson_request(request)
        return _make_json_response(await _run_in_thread(play.build_opening, lesson, settings))

    async def get_run(self, request: web.Request) -> web.Response:
        """Serves a lesson's recorded run, or simulates one with the query's seed, along with its outcome."""
        lesson, settings = await _parse_lesson_request(request)
        seed = request.query.get("seed", str(lesson.seed))
        if not re.fullmatch(r"[0-9]{1,10}", seed) or int(seed) > MAX_SEED:
            raise web.HTTPBadRequest(text=f"the seed is a number from 0 to {MAX_SEED}\n")
        if lesson.simulated is None:
            run = await _run_in_thread(recordings.load, lesson, settings)
        else:
            pairs = [f"{name}={format_setting_value(value)}" for name, value in settings.items()]
            run = await self._build_in_child("faultlab_course.experiments", lesson.name, seed, *pairs)
        return _make_json_response(Played(run, play.build_outcome(lesson, run)))

    async def start_live_run(self, request: web.Request) -> web.Response:
        """Starts the lesson's scenario on the cluster, and serves the run's uid."""
        lesson, settings = await _parse_lesson_request(request)
        manifest = await asyncio.to_thread(
            build_lesson_manifest, lesson.build_live_run(settings), self._get_library()
        )
        uid = await self._actions.start_scenario(manifest)
        self._started[uid] = get_object_key(manifest)
        _trim(self._started)
        return _make_json_response(Started(uid), status=201)

    async def get_live_result(self, request: web.Request) -> web.Response:
        """Serves a live run's steps and outcome, or 202 with its progress while it has no verdict.

        Raises CourseError if the run is not of this lesson and these settings.
        """
        lesson, settings = await _parse_lesson_request(request)
        uid = request.match_info["uid"]
        stored = await asyncio.to_thread(self._store.find_by_uid, uid) if is_name(uid) else None
        if stored is None or VERDICT_FILE not in stored.summary.files:
            return _make_json_response(await self._get_progress(uid, stored), status=202)
        manifest = await asyncio.to_thread(
            build_lesson_manifest, lesson.build_live_run(settings), self._get_library()
        )
        if not await asyncio.to_thread(lambda: is_run_of(read_record(stored.path), manifest)):
            raise CourseError(f"that is not a run of {lesson.name} with these settings")
        run = await self._build_in_child("faultlab_course.real_runs.stored", str(stored.path))
        run = adapt_to_lesson(run, lesson, settings)
        return _make_json_response(Played(run, play.build_outcome(lesson, run)))

    async def compare_runs(self, request: web.Request) -> web.Response:
        """Serves the lesson's side-by-side comparison of the two runs whose settings and facts are posted."""
        lesson, _ = await _parse_lesson_request(request)
        body = await request.clone(client_max_size=MAX_PAIR_BYTES).read()
        try:
            pair = msgspec.json.decode(body, type=Pair)
        except msgspec.DecodeError as error:
            raise web.HTTPBadRequest(text=f"that is not a pair of runs: {error}\n") from error
        run, other = (
            Run(origin="live", settings=measured.settings, facts=measured.facts, steps=())
            for measured in (pair.run, pair.other)
        )
        try:
            return _make_json_response(play.build_side_by_side(lesson, run, other))
        except (TypeError, ArithmeticError) as error:
            raise web.HTTPBadRequest(text="a fact of these runs is not of its declared type\n") from error

    async def _get_progress(self, uid: str, stored: StoredRun | None) -> Progress:
        """Returns the phase and elapsed time of a run without a verdict.

        Raises HTTPNotFound for an unknown run, and CourseError if the run will never have a verdict.
        """
        summary = stored.summary if stored else None
        key = Key("Scenario", summary.namespace, summary.name) if summary else self._started.get(uid)
        if key is None:
            raise web.HTTPNotFound(text=f"there is no run {uid[:100]!r} here (any more)\n")
        try:
            scenario = await self._services.kube.get(*key)
        except NotFound:
            scenario = None
        if scenario is None or scenario["metadata"]["uid"] != uid:
            raise CourseError("the run was deleted before it was judged. Run it again")
        status = scenario.get("status") or {}
        # The verdict may have been written since the directory was listed: the next request finds it.
        is_judged = stored is not None and (stored.path / VERDICT_FILE).exists()
        if status.get("phase") == "Done" and not is_judged:
            reason = next(iter(status.get("reasons") or ()), "no reason was given")
            raise CourseError(f"the run ended without a verdict, so it cannot show this lesson: {reason}")
        phase = status.get("phase") or "Pending"
        if summary is None:
            return Progress(phase)
        elapsed_ms = (time.time_ns() - parse_wall_ns(summary.started_at)) // NS_PER_MS
        return Progress(phase, max(elapsed_ms, 0), summary.expected_ms)

    async def _build_in_child(self, *command: str) -> Run:
        """Returns the run that a child process prints for `command` (module and arguments).

        Results are cached, and one child runs at a time. Raises HTTPServiceUnavailable if too many requests
        wait.
        """
        if command in self._built:
            return self._built[command]
        if self._waiting >= MAX_WAITING:
            raise web.HTTPServiceUnavailable(text="the lab is busy with other students' runs; try again\n")
        self._waiting += 1
        try:
            async with self._child_lock:
                if command not in self._built:
                    self._built[command] = msgspec.json.decode(await run_module(*command), type=Run)
                    _trim(self._built)
                return self._built[command]
        finally:
            self._waiting -= 1

    def _get_library(self) -> Path:
        """Returns the folder of the library's scenarios. Raises CourseError if none is configured."""
        folder = self._services.settings.scenarios_dir
        if folder is None:
            raise CourseError("this operator has no library of scenarios: FAULTLAB_SCENARIOS is not set")
        return folder


async def _run_in_thread[*Arguments, Result](
    function: Callable[[*Arguments], Result], *arguments: *Arguments
) -> Result:
    return await asyncio.get_running_loop().run_in_executor(_THREAD, function, *arguments)


async def _parse_lesson_request(request: web.Request) -> tuple[Lesson, dict[str, Value]]:
    """Returns the lesson in the request's path, and its settings resolved from the `set=NAME=VALUE` query.

    Raises HTTPNotFound for an unknown lesson, and HTTPBadRequest or CourseError for a bad setting.
    """
    name = request.match_info["name"]
    if name not in await _run_in_thread(catalogue.list_lesson_names):
        raise web.HTTPNotFound(text=f"there is no lesson {name[:60]!r}: GET v1/course lists them\n")
    lesson = await _run_in_thread(catalogue.load, name)
    given: dict[str, str] = {}
    for pair in request.query.getall("set", ()):
        setting, equals, value = pair.partition("=")
        if not equals:
            raise web.HTTPBadRequest(text=f"the setting {pair[:60]!r} is not NAME=VALUE\n")
        given[setting] = value
    return lesson, lesson.resolve(given)


def _with_plain_errors(handler: _Handler) -> _Handler:
    """Wraps a handler so that the errors a student can meet become plain-text HTTP errors."""

    async def handle(request: web.Request) -> web.Response:
        try:
            return await handler(request)
        except (CourseError, ChildFailed, RecordError) as error:
            raise web.HTTPUnprocessableEntity(text=f"{error}\n") from error
        except TimeoutError as error:
            text = f"the run was not ready within {TIMEOUT_S:.0f} s; try again\n"
            raise web.HTTPServiceUnavailable(text=text) from error
        except KubeError as error:
            raise web.HTTPServiceUnavailable(text=f"{error}; try again\n") from error

    return handle


def _trim(cache: OrderedDict[Any, Any]) -> None:
    """Drops the cache's oldest entries until at most `_MAX_CACHED_RUNS` remain."""
    while len(cache) > _MAX_CACHED_RUNS:
        cache.popitem(last=False)


def _make_json_response(document: msgspec.Struct, status: int = 200) -> web.Response:
    return web.Response(status=status, body=msgspec.json.encode(document), content_type="application/json")
