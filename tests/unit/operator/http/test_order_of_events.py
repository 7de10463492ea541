"""A click on an event shows what happened before it, after it and concurrently."""

import asyncio
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.clocks import Stamp
from faultlab.contract.run import RunEvent
from faultlab.sim.diagram import Headline, render
from faultlab.sim.trace import TraceEvent
from faultlab.systems.raft.simulation.trace_format import FORMATTER
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.report.page import render_report

from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.example_lab import PREFIX, serving_example
from tests.unit.operator.judge.sample import sample

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]

STAMPS = {
    "cause": Stamp("a'", 1, {"a'": 1}),
    "chosen": Stamp("b", 3, {"a'": 2, "b": 1}),
    "elsewhere": Stamp("a'", 3, {"a'": 3}),
    "effect": Stamp("a'", 5, {"a'": 4, "b": 2}),
}
CLICK = "[...document.querySelectorAll('button.event')].find(each => each.textContent === 'chosen')"


async def _sides(chromium: Browser) -> list[str]:
    last_words = (
        "[...document.querySelectorAll('section.%s button')].map(b => b.lastChild.textContent).join()"
    )
    return [await chromium.run(last_words % side) for side in ("before", "concurrent", "after")]


async def test_on_the_page_in_a_report_and_in_the_diagram(chromium: Browser, tmp_path: Path) -> None:
    expected = ["cause", "elsewhere", "effect"]
    async with serving_example() as lab:
        lab.changes = [
            {
                "type": "mark",
                "atMs": lab.until_ms,
                "event": "Step",
                "message": name,
                "clocks": msgspec.to_builtins(stamp),
            }
            for name, stamp in STAMPS.items()
        ]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until(f"!!{CLICK}")
        await chromium.run(f"{CLICK}.click()")
        assert await _sides(chromium) == expected

    events = [RunEvent(1, "", "member", "Step", name, 0, clocks=stamp) for name, stamp in STAMPS.items()]
    verdict = await asyncio.to_thread(judge_directory, sample().write(tmp_path))
    (tmp_path / "report.html").write_text(render_report(replace(load_run(tmp_path), events=events), verdict))
    await chromium.open((tmp_path / "report.html").as_uri())
    await chromium.run(f"{CLICK}.click()")
    assert await _sides(chromium) == expected

    trace = [TraceEvent(at_ns=0, kind="started", member=member) for member in ("a'", "b")]
    trace += [
        TraceEvent(at_ns=10**6 * nth, kind="told", member=stamp.host, text=name, clocks=stamp)
        for nth, (name, stamp) in enumerate(STAMPS.items(), 1)
    ]
    (tmp_path / "diagram.html").write_text(render(Headline("Run", "ok", {}), trace, FORMATTER))
    await chromium.open((tmp_path / "diagram.html").as_uri())
    box = await chromium.run("document.querySelector('canvas').getBoundingClientRect().toJSON()")
    # The event is in the middle of the run, which begins right of the names, and on the second lane.
    x, y = box["left"] + box["width"] / 2 + 27, box["top"] + 122
    for kind in ("mousePressed", "mouseReleased"):
        await chromium.send("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)
    assert await _sides(chromium) == expected
