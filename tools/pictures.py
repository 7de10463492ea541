"""Makes the manual's pictures in docs/images/ from real runs; `make pictures` runs this. Needs Chromium.

Run it on a quiet machine, and compare the sentences beside each picture with what it now shows.
With the argument `sandbox` it makes only that picture, which needs the site (`make docs`) but no run.
With `examples` it makes only the README's three pictures of the example manifests, and with `raft`,
`locks` or `sharding` one of them. Those need no site.
"""

import argparse
import asyncio
import base64
import io
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path

import yaml
from PIL import Image

from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import get_challenge

from tests.unit.operator.http.browser import CHROMIUM, Browser, browser
from tests.unit.operator.http.student import LEARN, TIMEOUT_S, serving_site

ROOT = Path(__file__).resolve().parents[1]
IMAGES = ROOT / "docs" / "images"
FAULTLAB = str(Path(sys.executable).with_name("faultlab"))
DEMO = "raft-leader-partition"
SLIDER = "document.querySelector('[type=range]')"
FRAMES = 48
FRAME_MS = 250
LAST_FRAME_MS = 2000
LAPTOP = (1366, 768)
CALM_S = 15
"""How long a chart shows the undisturbed load, before and after what it is about."""


def faultlab(work: Path, *arguments: str, exits: int = 0) -> str:
    """Runs the command in a world of its own, and returns what it prints."""
    environment = os.environ | {"FAULTLAB_HOME": str(work / "home")}
    ended = subprocess.run([FAULTLAB, *arguments], cwd=work, env=environment, capture_output=True, text=True)
    if ended.returncode != exits:
        sys.exit(
            f"faultlab {' '.join(arguments)} exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}"
        )
    return ended.stdout


async def visit(page: Browser, address: str, ready: str, width: int, height: int = 900) -> None:
    """Opens the address in a window of that size, and waits for an element that matches `ready`."""
    size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
    await page.send("Emulation.setDeviceMetricsOverride", **size)
    await page.send("Emulation.setScrollbarsHidden", hidden=True)
    await page.open(address)
    await page.until(f"!!document.querySelector({json.dumps(ready)})", TIMEOUT_S)


async def log_in(page: Browser, link: str) -> str:
    """Opens the link with the token, and returns the page's address."""
    await page.open("about:blank")
    await visit(page, link, "h1", 1200)
    return link.partition("#")[0]


async def take_screenshot(page: Browser, selector: str = "") -> Image.Image:
    """Takes a screenshot of the element that matches `selector`, or of the window if it is empty."""
    await page.run("new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn)))")
    options = {}
    if selector:
        box = await page.run(
            f"document.querySelector({json.dumps(selector)}).getBoundingClientRect().toJSON()"
        )
        clip = {"x": box["x"], "y": box["y"], "width": box["width"], "height": box["height"], "scale": 1}
        options = {"clip": clip, "captureBeyondViewport": True}
    shot = await page.send("Page.captureScreenshot", **options)
    return Image.open(io.BytesIO(base64.b64decode(shot["data"]))).convert("RGB")


async def seek(page: Browser, share: float) -> None:
    """Stops the replay at that share of its length."""
    await page.run(f"""{{
        const slider = {SLIDER}, button = document.querySelector('.play');
        slider.value = Number(slider.min) + {share} * (slider.max - slider.min);
        slider.dispatchEvent(new Event('input'));
        if (button.innerText === 'Pause') button.click();
    }}""")
    # The timeline is drawn later than the members.
    await page.until("document.querySelector('.play').innerText === 'Play'")


async def show_the_demo(page: Browser, work: Path, address: str) -> None:
    runs = await page.run(
        "fetch(`v1/runs?session=${localStorage['faultlab-session']}`).then(answer => answer.json())"
    )
    (uid,) = (run["uid"] for run in runs["runs"] if run["name"] == DEMO)
    await visit(page, (work / "demo" / "report.html").as_uri(), ".member", 1100, 1000)
    (await take_screenshot(page)).save(IMAGES / "report.png", optimize=True)

    await visit(page, f"{address}?run={uid}", ".member", 1200, 900)
    await page.until(f"{SLIDER}.max > 100", 60)
    # The replay starts by itself, and would undo a seek that came before that.
    await page.until("document.querySelector('.play').innerText === 'Pause'", 60)
    await seek(page, 0.6)
    (await take_screenshot(page)).save(IMAGES / "page.png", optimize=True)

    frames = []
    for number in range(FRAMES):
        await seek(page, 0.3 + 0.6 * number / (FRAMES - 1))
        frames.append(await take_screenshot(page))
    durations = [FRAME_MS] * (FRAMES - 1) + [LAST_FRAME_MS]
    # One palette for all frames lets the file hold only what changes between them.
    palette = frames[FRAMES // 2].quantize(128)
    first, *rest = (frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame in frames)
    first.save(IMAGES / "failover.gif", save_all=True, append_images=rest, duration=durations, loop=0)


async def take_all(work: Path, address: str) -> None:
    async with browser(work / "chromium") as page:
        await show_the_demo(page, work, await log_in(page, address))
        await visit(page, (work / "shards" / "report.html").as_uri(), ".heat-told", 1100)
        (await take_screenshot(page, ".card:has(.heat-told)")).save(IMAGES / "sharding.png", optimize=True)
        (diagram,) = (work / "simulation").rglob("diagram.html")
        await visit(page, diagram.as_uri(), "h1", 1400, 720)
        (await take_screenshot(page)).save(IMAGES / "diagram.png", optimize=True)


async def show_the_sandbox(work: Path) -> None:
    """Figure 8, at the step in which a leader without the acknowledged write is elected."""
    challenge = get_challenge("figure-8", "raft")
    *actions, last = (action for move in challenge.solution[:-1] for action in move.actions)
    assert last == "step"
    start = Start(system="raft", challenge=challenge.name, actions=tuple(actions))
    async with serving_site() as site, browser(work / "chromium-for-the-sandbox") as page:
        await page.send(
            "Emulation.setEmulatedMedia", features=[{"name": "prefers-reduced-motion", "value": "reduce"}]
        )
        await visit(page, site.address + link(start), ".who", 1366, 800)
        # Only a step that is taken on the page marks what it has changed.
        await page.run("document.querySelector('.step').click()")
        await page.until("!!document.querySelector('.solved')")
        (await take_screenshot(page)).save(IMAGES / "sandbox.png", optimize=True)


def apply(work: Path, manifest: str) -> None:
    faultlab(work, "apply", "-f", str(ROOT / manifest))


async def wait_for_text(page: Browser, selector: str, text: str) -> None:
    """Waits until an element that matches `selector`, in the page or in its frame, contains `text`."""
    await page.until(
        "[document, frames[0]?.document].some(part => [...part?.querySelectorAll("
        f"{json.dumps(selector)}) ?? []].some(element => element.innerText.includes({json.dumps(text)})))",
        TIMEOUT_S,
    )


async def wait_for_load(page: Browser, address: str, name: str) -> str:
    """Opens the lab's page for that system, lets its load run for a while, and returns Locust's address."""
    await visit(page, f"{address}?system={name}", ".system", *LAPTOP)
    locust: str = await page.until(
        "fetch('v1/lab').then(answer => answer.json())"
        ".then(lab => lab.loads?.find(load => load.phase === 'running')?.page)",
        TIMEOUT_S,
    )
    await asyncio.sleep(CALM_S)
    return locust


async def show_the_failover(page: Browser, work: Path, address: str) -> None:
    locust = await wait_for_load(page, address, "my-raft")
    await visit(page, f"{locust}?tab=faults", "iframe", *LAPTOP)
    await asyncio.sleep(CALM_S)
    apply(work, "chaos/faults/raft-partition.yaml")
    await wait_for_text(page, ".events li", "Healed")
    await asyncio.sleep(CALM_S / 2)


async def show_the_paused_holder(page: Browser, work: Path, address: str) -> None:
    await wait_for_load(page, address, "my-locks")
    apply(work, "chaos/faults/locks-pause-holder.yaml")
    await wait_for_text(page, "[data-lock=redlock]", "accepted")
    await wait_for_text(page, "[data-lock=etcd]", "refused")
    await asyncio.sleep(CALM_S / 3)


async def show_the_hot_spot(page: Browser, work: Path, address: str) -> None:
    await wait_for_load(page, address, "my-shards")
    apply(work, "examples/sharding-hot-key.yaml")
    await wait_for_text(page, ".status", "Overloaded")
    await asyncio.sleep(CALM_S / 2)
    store, *_ = yaml.safe_load_all((ROOT / "examples" / "sharding.yaml").read_text())
    store["spec"]["mitigator"]["mode"] = "act"
    (work / "act.json").write_text(json.dumps(store))
    apply(work, str(work / "act.json"))
    await wait_for_text(page, ".mitigation", "caches")
    await asyncio.sleep(CALM_S)


EXAMPLES: dict[str, tuple[str, Callable[[Browser, Path, str], Awaitable[None]]]] = {
    "raft": ("locust-failover.png", show_the_failover),
    "locks": ("locks.png", show_the_paused_holder),
    "sharding": ("hot-spot.png", show_the_hot_spot),
}
"""By the name of a manifest in examples/: its picture, and what brings the browser there."""


async def take_examples(work: Path, names: Iterable[str]) -> None:
    """Takes each picture in a new world, so that it shows nothing of the one before."""
    for name in names:
        picture, show = EXAMPLES[name]
        try:
            address = json.loads(faultlab(work, "up", "-o", "json"))["page"]
            apply(work, f"examples/{name}.yaml")
            async with browser(work / f"chromium-for-{name}") as page:
                await show(page, work, await log_in(page, address))
                (await take_screenshot(page)).save(IMAGES / picture, optimize=True)
        finally:
            faultlab(work, "down", "--purge")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="?", choices=["sandbox", "examples", *EXAMPLES])
    options = parser.parse_args()
    if CHROMIUM is None or (options.only in (None, "sandbox") and not LEARN.is_dir()):
        sys.exit("The pictures need Chromium on the PATH, and the site: make docs.")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        work = Path(folder)
        if options.only in (None, "sandbox"):
            asyncio.run(show_the_sandbox(work))
        if options.only != "sandbox":
            asyncio.run(take_examples(work, [options.only] if options.only in EXAMPLES else EXAMPLES))
        if options.only:
            return
        broken = ("--break-rule", "electStale", "--first-seed", "16", "--jobs", "1", "--out", "simulation")
        faultlab(work, "sim", "raft", *broken, exits=1)
        try:
            address = json.loads(faultlab(work, "up", "-o", "json"))["page"]
            faultlab(work, "run", DEMO, "--out", "demo")
            faultlab(work, "run", "sequential-ids", "--out", "shards")
            asyncio.run(take_all(work, address))
        finally:
            faultlab(work, "down", "--purge")


if __name__ == "__main__":
    main()
