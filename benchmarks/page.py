"""How soon a change of leader is on the lab's page, and what it costs that many watch.

    python benchmarks/page.py --rounds 10 --viewers 50 --json results/benchmarks/page.json

A RaftCluster of five under load, whose leader is paused for three seconds again and again. Each election
counts from when the new leader won it, by its own clock, to when a stream has reported it and, where there is
Chromium, to when the page has painted it. Then the CPU time of the processes that serve the page, with no
viewers and with many. Expected: 500 ms at most, and less than 30 % of a core.
"""

import argparse
import asyncio
import json
import os
import statistics
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any, Final

import aiohttp

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.cluster.kube import Kube, connect
from faultlab_cli.world import lab

from common.arguments import file_argument
from common.chromium import load_driver

NAMESPACE: Final = "faultlab"
NAME: Final = "watched"
TIMEOUT_S: Final = 120.0
PAUSE_S: Final = 3
WATCH: Final = """
window.painted = {};
new MutationObserver(() => requestAnimationFrame(() => {
  const found = / leads in term (\\d+)/.exec(document.querySelector('.status')?.textContent ?? '');
  if (found) window.painted[found[1]] ??= Date.now();
})).observe(document.body, {subtree: true, childList: true, characterData: true});
"""


def manifests(rate: int) -> list[dict[str, Any]]:
    system = {"kind": "RaftCluster", "name": NAME}
    return [
        {
            "apiVersion": "faultlab.dev/v1alpha1",
            "kind": "RaftCluster",
            "metadata": {"name": NAME},
            "spec": {"replicas": 5},
        },
        {
            "apiVersion": "faultlab.dev/v1alpha1",
            "kind": "LoadTest",
            "metadata": {"name": NAME},
            "spec": {
                "system": system,
                "users": 10,
                "arrival": {"mode": "constantRate", "operationsPerSecond": rate},
                "record": False,
            },
        },
    ]


def pause(number: int) -> dict[str, Any]:
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "ProcessFault",
        "metadata": {"name": f"pause-{number}"},
        "spec": {
            "selector": {"system": {"kind": "RaftCluster", "name": NAME}},
            "target": {"role": "leader"},
            "action": "pause",
            "duration": f"{PAUSE_S}s",
        },
    }


async def changes(http: aiohttp.ClientSession, page: str) -> AsyncIterator[dict[str, Any]]:
    """Records the stream's events as they arrive."""
    async with http.get(f"{page}/v1/lab/stream") as answer:
        answer.raise_for_status()
        rest = b""
        async for data in answer.content.iter_any():
            *events, rest = (rest + data).split(b"\n\n")
            for event in events:
                for line in event.splitlines():
                    if line.startswith(b"data: "):
                        yield json.loads(line[6:])


class Elections:
    """Records, for each term, when its leader was elected and when the stream showed it as the leader."""

    def __init__(self) -> None:
        self.happened: dict[int, int] = {}
        self.seen: dict[int, float] = {}
        self._news = asyncio.Event()

    async def follow(self, http: aiohttp.ClientSession, page: str) -> None:
        """Runs forever, and retries while the lab is starting."""
        while True:
            with suppress(aiohttp.ClientError):
                async for change in changes(http, page):
                    self._on_change(change)
            await asyncio.sleep(0.5)

    def _on_change(self, change: dict[str, Any]) -> None:
        if change["type"] == "mark" and change["event"] == "LeaderElected":
            self.happened.setdefault(change["term"], change["atMs"])
        for system in change.get("systems", []) if change["type"] == "lab" else [change]:
            if system.get("type") == "system" and system.get("leader"):
                self.seen.setdefault(system["term"], time.time() * 1000)
        self._news.set()

    async def one_after(self, term: int) -> int:
        """The next term that has a leader known to all members."""
        async with asyncio.timeout(TIMEOUT_S):
            while max(self.seen, default=0) <= term:
                self._news.clear()
                await self._news.wait()
        return max(self.seen)


async def leader_changes(kube: Kube, page: str, rounds: int, folder: Path) -> dict[str, Any]:
    """Milliseconds from each election to the stream and to the screen."""
    elections = Elections()
    painted = {}
    async with AsyncExitStack() as held:
        http = await held.enter_async_context(
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=None))
        )
        following = asyncio.create_task(elections.follow(http, page))
        held.callback(following.cancel)
        term = await elections.one_after(0)
        driver = load_driver()
        browser = None
        if driver.get("CHROMIUM"):
            browser = await held.enter_async_context(driver["browser"](folder / "browser"))
            await browser.open(f"{page}/")
            await browser.run(WATCH)
        else:
            print("no Chromium: only the stream is measured", flush=True)
        first = term
        for number in range(rounds):
            await asyncio.to_thread(kube.apply, pause(number), NAMESPACE)
            term = await elections.one_after(term)
            await asyncio.sleep(PAUSE_S + 1)
            print(
                f"round {number + 1}: term {term}, told after {_after(elections, elections.seen, term)} ms",
                flush=True,
            )
        if browser is not None:
            painted = {
                int(painted_term): at for painted_term, at in (await browser.run("window.painted")).items()
            }
    terms = [term for term in sorted(elections.happened) if term > first]
    return {
        "toStreamMs": _summary([_after(elections, elections.seen, term) for term in terms]),
        "toScreenMs": _summary([_after(elections, painted, term) for term in terms]),
    }


def _after(elections: Elections, seen: dict[int, float], term: int) -> float | None:
    """Returns the milliseconds from a term's election until it was seen, or None if the next election came
    first.
    """
    both = term in seen and term in elections.happened
    return round(seen[term] - elections.happened[term], 1) if both else None


def _summary(measured: list[float | None]) -> dict[str, Any] | None:
    found = [delay for delay in measured if delay is not None]
    return {"median": statistics.median(found), "max": max(found), "n": len(found)} if found else None


async def crowd(page: str, viewers: int, world_pid: int, seconds: int) -> dict[str, Any]:
    """CPU time as fractions of a core: the operator's, which serves the stream, and the world's, which
    proxies it."""
    watched = {"operator": _operator(world_pid), "world": world_pid}
    results: dict[str, Any] = {"viewers": viewers, "seconds": seconds}
    async with aiohttp.ClientSession(
        timeout=aiohttp.ClientTimeout(total=None), connector=aiohttp.TCPConnector(limit=0)
    ) as http:
        for name, many in (("nobody", 0), ("one", 1), ("all", viewers)):
            got = [0] * many

            async def watch(number: int, got: list[int] = got) -> None:
                async with http.get(f"{page}/v1/lab/stream") as answer:
                    async for data in answer.content.iter_any():
                        got[number] += len(data)

            tasks = [asyncio.create_task(watch(number)) for number in range(many)]
            await asyncio.sleep(3)
            before = {program: _cpu_s(pid) for program, pid in watched.items()}
            began = time.monotonic()
            await asyncio.sleep(seconds)
            took = time.monotonic() - began
            results[name] = {
                program: round((_cpu_s(pid) - before[program]) / took, 3) for program, pid in watched.items()
            }
            if many:
                results[name]["kilobytesPerSecondEach"] = round(min(got) / took / 1000, 1)
            for task in tasks:
                task.cancel()
            with suppress(asyncio.CancelledError):
                await asyncio.gather(*tasks, return_exceptions=True)
            print(f"{many} viewers: {results[name]}", flush=True)
    results["costOfACore"] = round(
        sum(results["all"][program] - results["nobody"][program] for program in watched), 3
    )
    return results


def _operator(world_pid: int) -> int:
    """The operator's process of this world: of a program and what has started it, the one that works."""
    found = []
    for folder in Path("/proc").iterdir():
        with suppress(OSError):
            if folder.name.isdigit() and b"faultlab-operator" in (folder / "cmdline").read_bytes():
                parent = int(folder.name)
                while parent > 1 and parent != world_pid:
                    parent = int(_stat(parent)[1])
                if parent == world_pid:
                    found.append(int(folder.name))
    if not found:
        raise SystemExit("the operator's process was not found")
    return max(found, key=_cpu_s)


def _stat(process: int) -> list[str]:
    """Returns the fields of /proc/PID/stat from the state on, since the name may contain anything.

    See proc(5).
    """
    return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()


def _cpu_s(process: int) -> float:
    user, system = _stat(process)[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=10, help="changes of the leader")
    parser.add_argument("--viewers", type=int, default=50)
    parser.add_argument("--seconds", type=int, default=20, help="for which each crowd is measured")
    parser.add_argument("--rate", type=int, default=200, help="operations a second that are offered")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    end_descendants_with_me()
    with tempfile.TemporaryDirectory() as folder:
        os.environ["FAULTLAB_HOME"] = f"{folder}/home"
        with lab.keep_running() as info:
            kube = connect(Path(info.kubeconfig), None)
            for manifest in manifests(options.rate):
                kube.apply(manifest, NAMESPACE)
            page = info.pages_url
            results = asyncio.run(leader_changes(kube, page, options.rounds, Path(folder)))
            results["crowd"] = asyncio.run(crowd(page, options.viewers, info.world_pid, options.seconds))
    print(json.dumps(results, indent=1))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
