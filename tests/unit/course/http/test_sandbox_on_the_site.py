"""The sandbox on the built site, in a real browser with the real Pyodide."""

import json
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import load_challenges
from faultlab_course.sandbox.engine import commands

from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.sandbox_student import POSITION, SandboxStudent
from tests.unit.operator.http.student import LEARN, Site, serving_site
from tests.unit.operator.http.web_ui.test_accessibility import AXE, VIOLATIONS, wide

VERDICT_IS_IN_VIEW = """(() => {
  scrollTo({ top: document.body.scrollHeight / 2, behavior: 'instant' });
  const { top, bottom, right } = document.querySelector('.badges').getBoundingClientRect();
  return scrollY > 500 && top >= 0 && bottom <= innerHeight && right <= innerWidth;
})()"""
STORY_AND_PICTURE_ARE_IN_VIEW = """(() => {
  scrollTo({ top: 0, behavior: 'instant' });
  const parts = [...document.querySelectorAll('.latest, .network')];
  return parts.every((part) => part.getBoundingClientRect().bottom <= 750);
})()"""
DIAGRAM_FITS = """(() => {
  const picture = document.querySelector('.network');
  return picture.firstChild.viewBox.baseVal.width === picture.clientWidth;
})()"""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(CHROMIUM is None, reason="needs chromium"),
    pytest.mark.skipif(not LEARN.is_dir(), reason="needs the site: make docs"),
    pytest.mark.timeout(900),
]


@pytest_asyncio.fixture
async def site() -> AsyncIterator[Site]:
    async with serving_site() as made:
        yield made


async def test_a_write_is_lost_on_a_phone_and_the_link_reproduces_it(site: Site, chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    await wide(chromium, 390)
    await chromium.open(site.address)
    await student.presses(".to-sandbox a")
    await student.sees(".who")
    await student.follows(".challenge-tabs a[href$='no-majority']")

    assert await chromium.run(STORY_AND_PICTURE_ARE_IN_VIEW)

    # A phone that is turned keeps the keyboard's focus.
    await student.presses("[data-member='node-0']")
    for width in (700, 390):
        await wide(chromium, width)
        await student.waits_for(DIAGRAM_FITS)
    assert await chromium.run("document.activeElement.dataset.member") == "node-0"

    # A message is dropped with the mouse, and the rest is done by keyboard.
    await student.does("write node-0")
    await student.clicks("[data-flight='node-0 node-1 entry 2']")
    assert await student.sees(".message-fields div:nth-child(3) dt") == "prevLogIndex"
    await student.moves_by_clicking("[data-action^='drop']")
    for key in ("c", "ArrowLeft", "i", "1", "t", "ArrowRight", "ArrowRight", "r", *["ArrowRight"] * 3):
        await student.types(key, moves=not key.isdigit())
    actions = ("write node-0", "drop node-0 node-1 1", "isolate node-0", "timeout node-1", "step", "step")
    actions += ("read node-1", "step", "step", "step")
    fragment = link(Start(system="raft", challenge="no-majority", actions=actions))
    await student.waits_for(f"location.hash === {json.dumps(fragment)}")
    assert await student.sees(".badges") == "✗ Not linearizable✗ 3 invariants brokenSolved"
    assert await student.sees(".challenge-tabs [aria-current] b") == "✓"
    assert await chromium.run(STORY_AND_PICTURE_ARE_IN_VIEW)
    assert await chromium.run(VERDICT_IS_IN_VIEW)
    assert await chromium.run("document.documentElement.scrollWidth <= innerWidth")

    await student.opens(f"{site.address}#sandbox=raft&do=<b>x</b>")
    assert_mentions(await student.sees(".problem"), "no action", "“<b>x</b>”")

    # The browser must show what Python computes here.
    await student.opens(site.address + fragment)
    native = commands.show(fragment)
    latest = [note.text for note in native.notes if note.position == native.position]
    assert (await student.sees(".latest")).strip() == " ".join(latest)
    await student.follows(".compare")
    assert_mentions(await student.sees(".difference"), "node-0 acknowledges")
    assert (await student.sees(".badges")).startswith("✓ Linearizable✓ Invariants hold")
    assert chromium.complaints == []


@pytest.mark.soak
async def test_each_challenge_is_solved_by_clicks_and_a_solution_plays(site: Site, chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    await student.opens(f"{site.address}#sandbox=raft&challenge=stale-leader")
    await student.follows(".solution")
    await student.clicks(".play")
    await student.sees(".task .solved")
    await student.waits_for("document.querySelector('.play').textContent === 'Play'")
    assert await chromium.run(f"{POSITION} === Number(document.querySelector('.scrubber input').max)")
    assert await student.sees(".challenge-tabs [aria-current] b") != "✓"

    for challenge in load_challenges():
        await student.opens(site.address + link(Start(system=challenge.system, challenge=challenge.name)))
        for action in challenge.solution_actions:
            await student.does(action)
        assert await student.sees(".challenge-tabs [aria-current] b") == "✓", challenge.name
    assert chromium.complaints == []


@pytest.mark.soak
@pytest.mark.skipif(not AXE.exists(), reason="needs axe: make page-check")
async def test_axe_finds_no_violation(site: Site, chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    starts = [Start(system="raft", actions=("crash node-1", "write node-0", "step"))]
    for system in ("raft", "quorum", "paxos"):
        last = [challenge for challenge in load_challenges() if challenge.system == system][-1]
        starts.append(Start(system=system, challenge=last.name, actions=last.solution_actions))
    for start in starts:
        await student.opens(site.address + link(start))
        await chromium.run(AXE.read_text())
        for width, scheme in ((1300, "light"), (390, "dark")):
            await wide(chromium, width)
            await chromium.send(
                "Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}]
            )
            assert await chromium.run(VIOLATIONS % "") == [], (start, width)


async def test_first_frames_are_shown_while_python_loads(site: Site, chromium: Browser) -> None:
    student = SandboxStudent(chromium)
    site.python_flows.clear()
    await chromium.open(f"{site.address}#lesson=leader-cut-off")
    await student.answers(2, 0)
    await student.watches()
    await student.opens(f"{site.address}#sandbox=paxos")
    await student.sees(".who")
    await student.opens(f"{site.address}#sandbox=raft&challenge=figure-8")
    assert_mentions(await student.sees(".engine-status"), "Loading")

    # A click waits for Python, and is not lost.
    await student.clicks(".step")
    site.python_flows.set()
    await student.waits_for(f"{POSITION} > 0")
    assert await chromium.run("document.querySelector('.engine-status').textContent") == ""
    assert chromium.complaints == []
