"""The course on the built site, in a real browser with the real Pyodide."""

from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from faultlab_course import catalogue, exercises, play, recordings
from faultlab_course.experiments import run_experiment
from faultlab_course.run import Run, Value

from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.student import LEARN, Site, Student, serving_site
from tests.unit.operator.http.web_ui.test_accessibility import AXE, VIOLATIONS, wide

LESSON = "leader-cut-off"
COUNT_CALLS = """
window.Worker = class extends Worker {
  constructor(...values) {
    super(...values);
    window.unanswered = 1;
    this.addEventListener("message", () => window.unanswered--);
  }
  postMessage(call) { window.unanswered++; super.postMessage(call); }
};
"""
"""The worker answers once when it has loaded, and once to each call."""
RUN_IS_IN_VIEW = "document.querySelector('.scene svg')?.getBoundingClientRect().bottom <= innerHeight"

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


def native_run(name: str, settings: dict[str, Value] | None = None, seed: int | None = None) -> Run:
    lesson = catalogue.load(name)
    if lesson.simulated is None:
        return recordings.load(lesson, lesson.resolve(settings))
    return run_experiment(lesson.build_experiment(settings), seed or lesson.seed, lesson.resolve(settings))


async def take(student: Student, name: str, run: Run, answer: int) -> None:
    """Takes a lesson from the prediction to the end. The browser must show what Python computes here."""
    assert await student.watches() == [step.text for step in run.steps]
    expected = "".join(play.build_outcome(catalogue.load(name), run).predictions[answer].paragraphs)
    assert await student.finishes() == expected.replace("`", "").replace("**", "")


async def test_a_teachers_link_is_taken_to_its_end_on_a_phone(site: Site, chromium: Browser) -> None:
    student, lesson = Student(chromium), catalogue.load(LESSON)
    control = play.build_opening(lesson).controls[0]
    settings: dict[str, Value] = {control.name: control.options[1].spelled}
    link = f"{site.address}#lesson={LESSON}&{control.name}={settings[control.name]}&seed=7"
    await wide(chromium, 390)

    # The question needs no Pyodide, and its absence is said plainly.
    site.withheld = {"pyodide.asm.wasm"}
    site.python_flows.clear()
    await chromium.open(link)
    assert await student.sees("legend") == play.build_opening(lesson, settings).question
    site.python_flows.set()
    await student.answers(2, 1)
    assert "The simulator did not load" in await student.sees(".problem[role=alert]")

    site.withheld = set()
    await student.presses("[data-step='3'] .primary")
    await take(student, LESSON, native_run(LESSON, settings, 7), 1)
    await student.waits_for("document.querySelectorAll('.both .picture svg').length === 2")
    assert await chromium.run("document.documentElement.scrollWidth <= innerWidth")

    await student.presses(".settings summary")
    await chromium.run("document.querySelector('.settings input').select()")
    await chromium.send("Input.insertText", text="8")
    assert await student.sees(".handout code") == link.replace("seed=7", "seed=8")

    await student.presses(".crumbs a")
    assert lesson.title in await student.sees(".path .done")
    await chromium.run("window.confirm = () => true")
    await student.presses(".reset button")
    await student.waits_for("!document.querySelector('.done')")
    await chromium.run("document.querySelector('.filter input').focus()")
    await chromium.send("Input.insertText", text="Redlock")
    assert await student.sees(".matches a span") == catalogue.load("distributed-lock").title
    assert [complaint for complaint in chromium.complaints if "pyodide.asm.wasm" not in complaint] == []

    for wrong, message in {
        "lesson=<b>x</b>": "There is no lesson “<b>x</b>”.",
        f"lesson={LESSON}&colour=red": "This lesson has no setting “colour”.",
        "exercise=none": "There is no exercise “none”.",
    }.items():
        await chromium.run(f"document.querySelector('.problem')?.remove(); location.hash = '{wrong}'")
        assert message in await student.sees(".problem")


async def test_the_first_path_is_taken_from_the_list(site: Site, chromium: Browser) -> None:
    student, path = Student(chromium), play.build_contents().first_path
    await chromium.send("Page.addScriptToEvaluateOnNewDocument", source=COUNT_CALLS)
    await chromium.open(site.address)
    await student.presses(".path .primary")
    for number, name in enumerate(path):
        await student.waits_for(
            f"document.querySelector('.crumbs')?.textContent.includes(', {number + 1} of')"
        )
        assert await student.sees("h1") == catalogue.load(name).title
        # A student reads for longer than the simulator runs.
        await student.waits_for("window.unanswered === 0")
        await student.answers(2, number % 3)
        if number == 0:
            await student.waits_for(RUN_IS_IN_VIEW)
        await take(student, name, native_run(name), number % 3)
        assert not await chromium.run("!!document.querySelector('.busy')")
        assert ("first path" in await student.sees(".finished strong")) == (name == path[-1])
        await student.presses(".finished a" if name != path[-1] else ".crumbs a")
    assert f"{len(path)} of {len(path)} done" in await student.sees(".path h2")
    assert chromium.complaints == []


@pytest.mark.soak
@pytest.mark.skipif(not AXE.exists(), reason="needs axe: make page-check")
async def test_axe_finds_no_violation_in_lesson_list_or_exercise(site: Site, chromium: Browser) -> None:
    student = Student(chromium)
    await chromium.open(f"{site.address}#lesson={LESSON}")
    await student.answers(2, 0)
    await student.watches()
    await student.finishes()
    await chromium.run("document.querySelectorAll('details').forEach(each => each.open = true)")
    await chromium.run(AXE.read_text())
    for link, complete in ((None, ".finished"), (".crumbs a", ".path"), (".exercises a", ".exercise")):
        if link:
            await student.presses(link)
        await student.sees(complete)
        for scheme in ("light", "dark"):
            await chromium.send(
                "Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}]
            )
            assert await chromium.run(VIOLATIONS % "") == [], (complete, scheme)


@pytest.mark.soak
async def test_opened_as_a_file_it_names_the_command_that_serves_it(chromium: Browser) -> None:
    await chromium.open((LEARN / "index.html").as_uri())
    assert await Student(chromium).sees(".command code") == "faultlab learn --web"


@pytest.mark.soak
async def test_an_exercise_is_solved_after_code_that_never_returns(site: Site, chromium: Browser) -> None:
    student, exercise = Student(chromium), exercises.list_exercises()[0]

    async def run(code: str) -> None:
        await student.sees(".exercise")
        await chromium.run("document.querySelector('textarea').select()")
        await chromium.send("Input.insertText", text=code)
        await student.presses(".exercise .primary")

    await chromium.open(f"{site.address}#exercise={exercise.name}")
    await run(f"while True:\n    pass\n{exercise.stub}")
    assert "Line 1" in await student.sees(".outcome.error")
    # Python cannot interrupt this one, so the worker has to go.
    await run(f"sum(range(10**15))\n{exercise.stub}")
    await student.presses(".exercise .primary + button:not([hidden])")
    assert "stopped" in await student.sees(".outcome.error")
    await run(exercise.solution)
    await student.sees(".outcome.passed")
    await student.presses(".crumbs a")
    assert exercise.title in await student.sees(".exercises .done")
    assert chromium.complaints == []
