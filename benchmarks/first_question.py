"""How soon a lesson's first question is on the screen, on the site that `make docs` has built.

    python benchmarks/first_question.py --rounds 10

Each round opens another lesson of the first path by its link in Chromium, with the cache off and the network
slowed to 10 Mbit/s and 50 ms. It counts from the start of the navigation to the frame after the one that
paints the question. Expected: 1000 ms at most.
"""

import argparse
import asyncio
import itertools
import json
import runpy
import statistics
import tempfile
from pathlib import Path
from typing import Final

from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab.course import play
from faultlab_operator.http.manual import FOLDER, Manual

from common.arguments import file_argument

DRIVER: Final = Path(__file__).parents[1] / "tests/unit/operator/http/browser.py"
NETWORK: Final = {"offline": False, "latency": 50, "downloadThroughput": 1_250_000, "uploadThroughput": -1}
"""The emulated network. Latency is in milliseconds, and throughput in bytes a second."""
WATCH: Final = """
new MutationObserver((_, observer) => {
  if (!document.querySelector('.answers button')) return;
  observer.disconnect();
  requestAnimationFrame(() => requestAnimationFrame(() => { window.paintedMs = performance.now(); }));
}).observe(document, {subtree: true, childList: true});
"""


async def measure(rounds: int, home: Path) -> list[int]:
    """Milliseconds of each round."""
    driver = runpy.run_path(str(DRIVER))
    if not driver["CHROMIUM"] or not (FOLDER / "learn").is_dir():
        raise SystemExit("this needs Chromium, and the site: make docs")
    app, measured = web.Application(), []
    app.add_routes(Manual().routes())
    async with TestServer(app) as server, driver["browser"](home) as browser:
        await browser.send("Network.enable")
        await browser.send("Network.setCacheDisabled", cacheDisabled=True)
        await browser.send("Network.emulateNetworkConditions", **NETWORK)
        await browser.send("Page.addScriptToEvaluateOnNewDocument", source=WATCH)
        for name in itertools.islice(itertools.cycle(play.build_contents().first_path), rounds):
            # A link that differs only in its fragment would not load the page again.
            await browser.open("about:blank")
            await browser.open(f"{server.make_url('/manual/learn/index.html')}#lesson={name}")
            measured.append(round(await browser.until("window.paintedMs")))
            print(f"{name}: {measured[-1]} ms", flush=True)
    return measured


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=10, help="lessons that are opened")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    with tempfile.TemporaryDirectory() as folder:
        measured = asyncio.run(measure(options.rounds, Path(folder)))
    results = {
        "toScreenMs": {"median": statistics.median(measured), "max": max(measured), "n": len(measured)}
    }
    print(json.dumps(results, indent=1))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
