"""A student's progress, copied links and the filter, in a real browser."""

import json
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from faultlab_course.cli.learn import progress
from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import get_challenge
from faultlab_course.topics import find_matches

from tests.support.local_player import running_player
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser, new_page
from tests.unit.operator.http.pages_lab import Lab, serving
from tests.unit.operator.http.sandbox_student import SandboxStudent

STORED_BY_0_6_0 = {
    "faultlab-course:lesson:cap": "done",
    "faultlab-course:exercise:raft-vote": "done",
    "faultlab-course:challenge:figure-8": "done",
    "faultlab-course:draft:raft-commit": "# zwölf\r\nreturn 12",
    "faultlab-course-token": "of an earlier server",
}
DONE = "[...document.querySelectorAll(':is(.chapters, .exercises) .done a')].map((link) => link.hash).sort()"
MATCHES = "[...document.querySelectorAll('.matches a')].map((link) => link.hash.replace(/.*=/, ''))"
TICK = "document.querySelector('.challenge-tabs [aria-current] b').textContent"

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]


async def reload(page: Browser) -> None:
    page.loaded.clear()
    await page.send("Page.reload")
    await page.loaded.wait()


async def check_the_filter(page: Browser, topic: str) -> None:
    await SandboxStudent(page).sees(".filter")
    await page.run("document.querySelector('.filter input').select()")
    await page.send("Input.insertText", text=topic)
    expected = [lesson.name for lesson in find_matches(topic).lessons]
    assert expected
    await page.until(f"{MATCHES}.join() === {json.dumps(','.join(expected))}")
    assert not await page.run("document.querySelector('.chapters').checkVisibility()")


async def test_progress_of_the_last_release_and_the_place_in_a_lesson_reach_another_port(
    chromium: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    student = SandboxStudent(chromium)
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path))
    progress.mark_done("lessons", "saga")
    with (
        running_player("learn", "--web", home=tmp_path) as (first, _),
        running_player("learn", "--web", home=tmp_path) as (second, _),
    ):
        # An old token loses nothing, and reads nothing.
        await chromium.open(first.partition("?")[0])
        await chromium.run(f"Object.assign(localStorage, {json.dumps(STORED_BY_0_6_0)}), 0")
        await reload(chromium)
        assert_mentions(await student.sees(".unsaved"), "token", "faultlab learn --web", absent="`")
        assert await chromium.run(DONE) == ["#exercise=raft-vote", "#lesson=cap"]

        await chromium.open(f"{first}#lesson=quorums&quorums=w3r1")
        await student.answers(2, 0)
        await student.watches()
        await student.answers(4, 1)
        await student.presses("[data-step='4'] .onward")
        explanation = await student.sees(".explanation.wrong")
        await student.sees("[data-step='2'] .wrong[aria-pressed='true']")
        await reload(chromium)
        assert await student.sees(".explanation") == explanation
        place = tmp_path / "progress" / "places" / "quorums"
        await until(lambda: json.loads(place.read_text())["step"] == 5, ignoring=FileNotFoundError)

        await chromium.open(second)
        assert "step 5" in await student.sees(".chapters .begun")
        assert await chromium.run(DONE) == ["#exercise=raft-vote", "#lesson=cap", "#lesson=saga"]
        for key in ("faultlab-course:draft:raft-commit", "faultlab-course:challenge:figure-8"):
            assert await chromium.run(f"localStorage.getItem('{key}')") == STORED_BY_0_6_0[key].removeprefix(
                "done"
            )
        await student.presses(".chapters .begun a")
        assert await student.sees(".explanation") == explanation
        await student.presses("[data-step='5'] .onward")
        await student.presses("[data-step='6'] .buttons .primary")
        await student.presses("[data-step='6'] .onward")
        await until(lambda: progress.read_done("lessons") == {"cap", "quorums", "saga"})
        await reload(chromium)
        await student.sees(".finished")
        await student.presses(".again")
        await student.waits_for("document.querySelectorAll('[data-step]').length === 2")
        await until(lambda: place.read_text() == "")

        # The browser's copy does not undo a reset in the terminal.
        progress.reset()
        await chromium.open(first)
        await student.sees(".chapters")
        assert await chromium.run(DONE) == []

        progress.mark_done("lessons", "saga")
        await reload(chromium)
        await chromium.run("window.confirm = () => true")
        await student.presses(".reset button")
        await until(lambda: not progress.read_done("lessons"))


async def test_a_fresh_profile_filters_and_takes_a_lesson_without_the_token(
    chromium: Browser, chromium_port: int
) -> None:
    with running_player("learn", "quorums", "--web", "--seed", "7") as (printed, _):
        await chromium.open(printed)
        copied = await SandboxStudent(chromium).sees(".handout code")
        assert urlsplit(copied).query == ""
        async with new_page(chromium_port) as page:
            student = SandboxStudent(page)
            await page.open(copied)
            await student.answers(2, 0)
            assert "seed 7" in await student.sees("[data-step='3'] > .hint")
            await student.presses(".crumbs a")
            for topic in ("Redlock", "fencing tokens"):
                await check_the_filter(page, topic)
            assert page.complaints == []


async def test_the_labs_page_filters_and_simulates_without_the_token(lab: Lab, chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    async with serving(lab, headers={}) as (session, _):
        address = (await session.get("/")).url
        await chromium.open(f"{address}?learn")
        await check_the_filter(chromium, "Redlock")
        await student.presses(".matches a")
        await student.answers(2, 0)
        await student.presses("[data-step='3'] .primary")
        steps = await student.watches()
        await student.sees(".mechanism")
        await reload(chromium)
        assert await student.sees(".caption > :last-child") == steps[-1]
        await student.opens(f"{address}learn/index.html#sandbox=paxos")
        await student.does("step")
    assert chromium.complaints == []


async def test_a_challenge_is_ticked_only_if_the_students_own_action_solves_it(chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    *actions, last = get_challenge("no-majority", "raft").solution_actions
    with running_player("sandbox", "no-majority") as (printed, _):

        async def open_run(*done: str, replay: bool = False) -> None:
            start = Start(system="raft", challenge="no-majority", actions=done, replay=replay)
            await chromium.open("about:blank")
            await student.opens(printed.partition("#")[0] + link(start))

        # The last action of a replay, and an action after a link that is solved already.
        await open_run(*actions, replay=True)
        await student.does(last)
        await student.sees(".task .solved")
        assert await chromium.run(TICK) == "1"
        await open_run(*actions, last)
        await student.does("crash node-2")
        assert await chromium.run(TICK) == "1"

        # This is what a reload before the last step opens.
        await open_run(*actions)
        await student.does(last)
        assert await chromium.run(TICK) == "✓"
