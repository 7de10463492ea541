"""A student takes a lesson under *Learn* on the lab's page, in a real browser and on real processes."""

import base64
import json
from pathlib import Path

import pytest

from tests.e2e.embedded_lab import EmbeddedLab
from tests.unit.operator.http.browser import CHROMIUM, Browser, browser
from tests.unit.operator.http.student import Student

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.embedded,
    pytest.mark.soak,
    pytest.mark.skipif(CHROMIUM is None, reason="needs chromium"),
]
LESSON = "leader-cut-off"


async def _save_screenshot(chromium: Browser, file: Path) -> None:
    """Saves a screenshot for a person to inspect, since no assertion checks the layout."""
    shot = await chromium.send("Page.captureScreenshot")
    file.write_bytes(base64.b64decode(shot["data"]))  # noqa: ASYNC240


@pytest.mark.timeout(900)
async def test_a_lesson_is_taken_live_to_its_end(own_lab: EmbeddedLab, tmp_path: Path) -> None:
    started = own_lab.faultlab("up")
    assert started.returncode == 0, started.stderr
    link = json.loads(own_lab.faultlab("status", "-o", "json").stdout)["page"]
    async with browser(tmp_path / "browser") as chromium:
        student = Student(chromium)
        try:
            await chromium.open(link)
            # A link that is not shown yet cannot take the focus.
            await student.waits_for("document.querySelector('.ways a')?.checkVisibility()")
            await student.presses(".ways a[href='?learn']")
            await student.presses(f"a[href^='#lesson={LESSON}']")
            await student.answers(2, 0)

            await student.presses("[data-step='3'] .primary")
            await student.sees("[data-step='3'] .meanwhile .topology .member")
            assert 6 <= len(await student.watches()) <= 30
            await _save_screenshot(chromium, tmp_path / "run.png")
            assert "in your lab, on real processes" in await student.sees("[data-step='3'] > .hint")
            await student.answers(4, 0)
            await student.sees("[data-step='4'] .answers .right")
            await student.presses("[data-step='4'] .onward")
            assert "not measured" not in await student.sees(".explanation")

            await student.presses("[data-step='5'] .onward")
            await student.presses("[data-step='6'] .buttons .primary")
            await student.sees("[data-step='6'] .meanwhile .topology .member")
            assert "not measured" not in await student.sees(".comparison")
            await student.sees(".comparison .differs")
            await _save_screenshot(chromium, tmp_path / "comparison.png")
            assert await chromium.run("document.querySelectorAll('.both .run-view').length") == 2
            await student.presses("[data-step='6'] .onward")
            assert "Lesson done" in await student.sees(".finished")
            assert chromium.complaints == []
        finally:
            await _save_screenshot(chromium, tmp_path / "last.png")
