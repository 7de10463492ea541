"""How soon the sandbox and a lesson show their first picture, locally and on the static site.

    python benchmarks/first_picture.py --rounds 10

Each round opens another challenge of the sandbox, and another lesson of the first path, in a new page of a
running Chromium with an empty cache. A time ends with the frame after the one that paints the picture.

- Locally it counts from the start of `faultlab sandbox` or `faultlab learn --web`. Expected: 2000 ms at most.
- On the site, which `make docs` builds, it counts from the navigation, with the page's network slowed to
  10 Mbit/s and 50 ms. Expected: 1000 ms at most.
"""

import argparse
import asyncio
import json
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab_course import play
from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import load_challenges

from common.arguments import file_argument
from common.chromium import load_driver

SITE: Final = Path(__file__).parents[1] / "build" / "site"
NETWORK: Final = {"offline": False, "latency": 50, "downloadThroughput": 1_250_000, "uploadThroughput": -1}
"""The emulated network. Latency is in milliseconds, and throughput in bytes a second."""
WATCH: Final = """
new MutationObserver((_, observer) => {
  if (!document.querySelector('.sandbox .who, .situation svg')) return;
  observer.disconnect();
  requestAnimationFrame(() => requestAnimationFrame(() => { window.paintedAtMs = Date.now(); }));
}).observe(document, {subtree: true, childList: true});
"""


async def wait_for_picture(page: Any, address: str, began_s: float) -> int:
    """Opens the address, and returns the milliseconds from `began_s` until its picture is painted."""
    await page.send("Page.addScriptToEvaluateOnNewDocument", source=WATCH)
    await page.open(address)
    return round(await page.until("window.paintedAtMs") - 1000 * began_s)


async def measure_command(page: Any, faultlab: Path, *arguments: str) -> int:
    """Returns the milliseconds from the start of a command until its link shows a picture."""
    began_s = time.time()
    process = await asyncio.create_subprocess_exec(
        faultlab, *arguments, "--no-open", stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL
    )
    try:
        return await wait_for_picture(page, (await process.stdout.readline()).decode().strip(), began_s)
    finally:
        process.terminate()
        await process.wait()


async def measure_site(page: Any, address: str) -> int:
    """Returns the milliseconds from the navigation until the site shows a picture."""
    await page.send("Network.enable")
    await page.send("Network.emulateNetworkConditions", **NETWORK)
    return await wait_for_picture(page, address, time.time())


async def measure(rounds: int, faultlab: Path, home: Path) -> dict[str, list[int]]:
    """Returns the milliseconds of each round, by what was opened."""
    driver = load_driver()
    if not driver["CHROMIUM"] or not (SITE / "learn" / "stored.json").is_file():
        raise SystemExit("this needs Chromium, and the site: make docs")
    challenges = load_challenges()
    lessons = play.build_contents().first_path
    app = web.Application()
    measured = defaultdict(list)
    app.router.add_static("/manual", SITE)
    async with TestServer(app) as server:
        site = server.make_url("/manual/learn/index.html")
        with driver["chromium_process"](home) as port:
            for number in range(rounds):
                challenge = challenges[number % len(challenges)]
                lesson = lessons[number % len(lessons)]
                start = Start(system=challenge.system, challenge=challenge.name)
                for name, measure_one, arguments in (
                    ("localSandboxMs", measure_command, (faultlab, "sandbox", challenge.name)),
                    ("localLessonMs", measure_command, (faultlab, "learn", lesson, "--web")),
                    ("siteSandboxMs", measure_site, (f"{site}{link(start)}",)),
                    ("siteLessonMs", measure_site, (f"{site}#lesson={lesson}",)),
                ):
                    async with driver["new_page"](port) as page:
                        measured[name].append(await measure_one(page, *arguments))
                latest = {name: times[-1] for name, times in measured.items()}
                print(f"{challenge.name}, {lesson}: {json.dumps(latest)}", flush=True)
    return measured


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=10, help="challenges and lessons that are opened")
    parser.add_argument(
        "--faultlab",
        type=Path,
        default=Path(sys.executable).with_name("faultlab"),
        help="the command to time",
    )
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not options.faultlab.is_file():
        parser.error(f"there is no command {options.faultlab}")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        measured = asyncio.run(measure(options.rounds, options.faultlab.absolute(), Path(folder)))
    results = {
        name: {"median": statistics.median(times), "max": max(times), "n": len(times)}
        for name, times in measured.items()
    }
    print(json.dumps(results, indent=1))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
