"""How soon the sandbox shows what a click has done, on the site that `make docs` has built.

    python benchmarks/sandbox.py

Chromium opens each system, and then a Raft cluster after 800 actions and 100 s of simulated time. Each round
acts, steps, goes back, and jumps to a random earlier step and back to the end. A time counts from the click
to the end of the frame that paints its result. Expected: 100 ms at most.
"""

import argparse
import asyncio
import json
import statistics
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from random import Random
from typing import Any, Final

from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab_course.sandbox import Start, link

from common.arguments import file_argument
from common.chromium import load_driver

SITE: Final = Path(__file__).parents[1] / "build" / "site"
LOADS_WITHIN_S: Final = 600
MAX_ROUNDS: Final = 15
"""More would exceed the requests that a sandbox takes."""
THINKING_S: Final = 0.05
"""Between two clicks; nobody is faster."""
TIMED: Final = """
window.timed = (act) => new Promise((resolve) => {
  const began = performance.now();
  const painted = () => requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - began)));
  const observer = new MutationObserver(() => { observer.disconnect(); painted(); });
  observer.observe(document.querySelector('.sandbox'), { attributeFilter: ['data-position'] });
  act();
});
window.press = (selector) => timed(() => document.querySelector(selector).click());
window.seek = (share) => timed(() => {
  const slider = document.querySelector('.scrubber input');
  slider.value = Math.floor(share * slider.max);
  slider.dispatchEvent(new Event('input'));
});
"""


def long_session() -> Start:
    """Each round writes, cuts a member off until its timer runs out, and crashes and restarts another."""
    actions = []
    for number in range(80):
        one = f"node-{number % 5}"
        other = f"node-{(number + 2) % 5}"
        actions += [f"write {other}", "wait 100", f"isolate {one}", "wait 650", f"reconnect {one}"]
        actions += [f"crash {other}", "wait 200", f"restart {other}", "heal", "wait 300"]
    return Start(system="raft", actions=tuple(actions))


async def click_through(browser: Any, rounds: int, rng: Random) -> dict[str, list[float]]:
    """Milliseconds of each click, by its kind. The buttons act on the first member."""
    measured = defaultdict(list)
    for _ in range(rounds):
        for kind, script in (
            ("action", "press('[data-action^=write]')"),
            ("step", "press('.step')"),
            ("step", "press('.step')"),
            ("back", "press('.back')"),
            ("action", "press('[data-action^=crash]')"),
            ("step", "press('.step')"),
            ("action", "press('[data-action^=restart]')"),
            ("jump", f"seek({rng.uniform(0, 0.95)})"),
            ("jump", "seek(1)"),
        ):
            await asyncio.sleep(THINKING_S)
            measured[kind].append(await browser.run(script))
    return measured


async def measure(rounds: int, home: Path) -> dict[str, Any]:
    """Returns, for each session, the seconds until it had opened, and the times of each kind of click."""
    driver = load_driver()
    if not driver["CHROMIUM"] or not (SITE / "learn" / "stored.json").is_file():
        raise SystemExit("this needs Chromium, and the site: make docs")
    sessions = {name: Start(system=name) for name in ("raft", "quorum", "paxos")} | {"late": long_session()}
    app = web.Application()
    results = {}
    app.router.add_static("/manual", SITE)
    async with TestServer(app) as server, driver["browser"](home) as browser:
        await browser.send("Page.addScriptToEvaluateOnNewDocument", source=TIMED)
        for name, start in sessions.items():
            began = time.monotonic()
            await browser.run("document.querySelector('.sandbox')?.remove()")
            await browser.send(
                "Page.navigate", url=f"{server.make_url('/manual/learn/index.html')}{link(start)}"
            )
            await browser.until("!!document.querySelector('.who')", LOADS_WITHIN_S)
            result: dict[str, Any] = {"openedS": round(time.monotonic() - began, 1)}
            for kind, times in (await click_through(browser, rounds, Random(1))).items():
                result[f"{kind}Ms"] = {"median": round(statistics.median(times)), "max": round(max(times))}
            print(f"{name}: {json.dumps(result)}", flush=True)
            results[name] = result
    return results


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=6, help="of nine clicks, in each session")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if not 1 <= options.rounds <= MAX_ROUNDS:
        parser.error(f"--rounds must be from 1 to {MAX_ROUNDS}")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        results = asyncio.run(measure(options.rounds, Path(folder)))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
