"""The player in a real browser, served by the command line and by the operator. Neither needs the site."""

import os

import pytest

from faultlab_course import catalogue, exercises
from faultlab_course.sandbox.engine import commands

from tests.support import ROOT
from tests.support.local_player import running_player
from tests.unit.course.http.test_course_on_the_site import native_run, take
from tests.unit.operator.http.browser import CHROMIUM, Browser, new_page
from tests.unit.operator.http.pages_lab import Lab, serving
from tests.unit.operator.http.sandbox_student import POSITION, SandboxStudent

LINK_OF_0_3_0 = "#sandbox=raft&members=3&pre_vote=false&do=isolate+node-0,write+node-0,wait+600"

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]


async def test_the_command_plays_a_released_link_and_keeps_its_token_out_of_links(
    chromium: Browser, chromium_port: int
) -> None:
    student = SandboxStudent(chromium)
    macos = os.environ | {"PYTHONPATH": str(ROOT / "tests/support/macos")}
    with running_player("sandbox", f"learn/index.html{LINK_OF_0_3_0}", environment=macos) as (link, _):
        without_token = link.partition("?")[0] + LINK_OF_0_3_0
        await chromium.open(link)
        await student.sees(".who")
        assert await chromium.run("location.href") == without_token
        assert await chromium.run(POSITION) == commands.show(LINK_OF_0_3_0).position
        await student.does("crash node-1")
        copied = await chromium.until("location.hash.includes('crash') && location.href")
        assert "token" not in copied
        async with new_page(chromium_port) as fresh_profile:
            await SandboxStudent(fresh_profile).opens(copied)
            assert await fresh_profile.run(POSITION) == await chromium.run(POSITION)
            await SandboxStudent(fresh_profile).does("step")
            assert fresh_profile.complaints == []
    assert chromium.complaints == []


async def test_the_sandboxs_actions_need_no_scrolling_on_a_laptop(chromium: Browser) -> None:
    await chromium.send(
        "Emulation.setDeviceMetricsOverride", width=1366, height=768, deviceScaleFactor=1, mobile=False
    )
    with running_player("sandbox") as (link, _):
        await chromium.open(link)
        await SandboxStudent(chromium).sees(".who")
        bottom = await chromium.run("document.querySelector('.tools').getBoundingClientRect().bottom")
        assert 0 < bottom <= await chromium.run("innerHeight")


async def test_the_command_plays_lessons_and_exercises(chromium: Browser) -> None:
    student, exercise = SandboxStudent(chromium), exercises.list_exercises()[0]

    async def run(code: str) -> None:
        await student.sees(".exercise")
        await chromium.run("document.querySelector('textarea').select()")
        await chromium.send("Input.insertText", text=code)
        await student.presses(".exercise .primary")

    with running_player("learn", "--web") as (link, _):
        await chromium.open(link)
        for name in ("stale-reads", "lost-update"):
            await student.presses(f".chapters a[href='#lesson={name}']")
            await student.answers(2, 0)
            await take(student, name, native_run(name), 0)
            await student.presses(".crumbs a")
        assert catalogue.load("lost-update").title in await chromium.until(
            "[...document.querySelectorAll('.done')].map((item) => item.textContent).join()"
        )

        await student.presses(".exercises a")
        await run(f"import time; time.sleep(600)\n{exercise.stub}")
        await student.presses(".exercise .primary + button:not([hidden])")
        assert "stopped" in await student.sees(".outcome.error")
        await run(exercise.solution)
        await student.sees(".outcome.passed")
    assert chromium.complaints == []


async def test_the_labs_page_leads_to_the_sandbox_and_back_to_the_lessons(
    lab: Lab, chromium: Browser
) -> None:
    student = SandboxStudent(chromium)
    async with serving(lab) as (session, _):
        async with session.get("/") as response:
            await chromium.open(str(response.url))
        await student.presses("nav a[href*='#sandbox=']")
        await student.sees(".who")
        await student.does("crash node-1")
        await student.presses("nav a[href='#']")
        await student.sees(".to-sandbox")
        assert await chromium.run("location.search") == "?learn"
        await student.presses(".to-sandbox a")
        await student.sees(".who")
