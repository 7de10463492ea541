"""*Learn* on the lab's page, in a real browser. The lesson's routes are real, but its live run is staged."""

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from unittest.mock import Mock

import msgspec
import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab_course import catalogue, play
from faultlab_course.experiments import run_experiment
from faultlab_course.http.lessons import CourseHandlers, Played, Progress

from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.example_lab import PREFIX, ExampleLab
from tests.unit.operator.http.student import Student

LESSON = "leader-cut-off"

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(CHROMIUM is None, reason="needs chromium"),
    pytest.mark.timeout(900),
]


@dataclass
class StagedRuns:
    address: str = ""
    started: list[dict[str, str]] = field(default_factory=list)
    """The settings of each run."""
    judged: bool = False

    async def start(self, request: web.Request) -> web.Response:
        if request.query.get("session") != "key":
            raise web.HTTPForbidden(text="no token\n")
        self.started.append(dict(pair.split("=") for pair in request.query.getall("set")))
        return web.json_response({"uid": str(len(self.started) - 1)}, status=201)

    async def result(self, request: web.Request) -> web.Response:
        if not self.judged:
            return web.Response(status=202, body=msgspec.json.encode(Progress("Fault", 12_000, 40_000)))
        lesson = catalogue.load(LESSON)
        settings = lesson.resolve(self.started[int(request.match_info["uid"])])
        run = msgspec.structs.replace(
            run_experiment(lesson.build_experiment(settings), 1, settings), origin="live"
        )
        return web.Response(body=msgspec.json.encode(Played(run, play.build_outcome(lesson, run))))


@pytest_asyncio.fixture
async def runs() -> AsyncIterator[StagedRuns]:
    staged, lessons, app = StagedRuns(), CourseHandlers(Mock(), Mock(), Mock()), web.Application()
    course = f"{PREFIX}/v1/course"
    app.add_routes(ExampleLab().routes())
    app.router.add_get(course, lessons.get_contents)
    app.router.add_get(course + "/{name}", lessons.get_opening)
    app.router.add_post(course + "/{name}/comparison", lessons.compare_runs)
    app.router.add_post(course + "/{name}/live", staged.start)
    app.router.add_get(course + "/{name}/live/{uid}", staged.result)
    async with TestServer(app) as server:
        staged.address = str(server.make_url(f"{PREFIX}/"))
        yield staged


async def check_the_state(student: Student, chromium: Browser) -> None:
    """Goes back to the election. What has changed there is framed, and a screen reader hears of it."""
    await chromium.run(
        "[...document.querySelectorAll('.log button')].find(each => /has a majority/.test(each.textContent))"
        ".click()"
    )
    assert await student.sees(".mechanism .value.is-changed") == "leader (changed)"
    assert await student.sees(".mechanism .entry.is-changed") == "t2 no-op, dashed (changed)"
    assert "(RequestVote): has 2, needs 2" in await student.sees(".mechanism .quorum")
    frame = "getComputedStyle(document.querySelector('.mechanism .is-changed')).boxShadow"
    assert await chromium.run(frame) != "none"


async def check_the_task(student: Student, chromium: Browser) -> None:
    """Checks that the task's answer is hidden until the student opens it by keyboard, and is never taken for
    markup.
    """
    visible = "document.querySelector('.to-work-out').innerText"
    assert "How many may fail?" in await chromium.run(visible)
    assert "Two" not in await chromium.run(visible)
    await student.presses(".to-work-out summary")
    assert "<b>Two</b>." in await chromium.run(visible)


async def test_a_lesson_runs_live_with_the_pages_token_and_diagram(
    runs: StagedRuns, chromium: Browser, monkeypatch: pytest.MonkeyPatch
) -> None:
    student, lesson = Student(chromium), catalogue.load(LESSON)
    ending = msgspec.structs.replace(lesson.ending, task="How many may fail?", answer="<b>Two</b>.")
    lesson, load = msgspec.structs.replace(lesson, ending=ending), catalogue.load
    monkeypatch.setattr(catalogue, "load", lambda name: lesson if name == LESSON else load(name))
    await chromium.open(f"{runs.address}#token=secret")
    assert await student.sees(".ways a[href='?learn']") == "Learn"
    await chromium.open(f"{runs.address}?learn#lesson={LESSON}")
    await student.answers(2, 0)
    assert runs.started == []

    await student.presses("[data-step='3'] .primary")
    await student.waits_for(
        "document.querySelector('.busy')?.textContent.startsWith('Fault: 12 s of about 40')"
    )
    await student.sees(".meanwhile .topology .member")
    runs.judged = True
    await student.watches()
    await check_the_state(student, chromium)
    assert "in your lab" in await student.sees("[data-step='3'] > .hint")
    await student.finishes()
    exercise, sandbox, scenario, reading = await chromium.run(
        "[...document.querySelectorAll('.ending a')].map((link) => link.getAttribute('href'))"
    )
    assert exercise == "manual/learn/index.html#exercise=raft-vote"
    assert sandbox.startswith("learn/index.html#sandbox=raft&")
    assert scenario == "manual/reference/scenarios.html#raft-leader-partition"
    assert reading == "https://raft.github.io/raft.pdf"
    assert await student.sees(".ending code") == "faultlab exercise raft-vote"
    await check_the_task(student, chromium)
    assert [lesson.resolve(settings) for settings in runs.started] == [
        lesson.resolve(),
        lesson.get_comparison_settings(),
    ]
    assert chromium.complaints == []
