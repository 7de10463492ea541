"""What a report draws in Chromium agrees with the run's history and events, to within a second.

The facts are computed here from the raw files, without the operator's code. The archive has `run.json`,
`events.ndjson` and `history.ndjson` of a real run of each system, which are judged again. `kill-web` is the
bookshop of the examples: both pods are killed for 4 s, then one is paused, and then killed and let restart.
"""

import json
import tarfile
from bisect import bisect_left
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import cache
from itertools import pairwise
from pathlib import Path
from statistics import fmean
from typing import Any

import pytest

from faultlab_operator.judge_run import judge_directory

from tests.unit.operator.http.browser import CHROMIUM, Browser

pytestmark = [
    pytest.mark.slow,
    pytest.mark.asyncio,
    pytest.mark.xdist_group("drawn_runs"),
    pytest.mark.skipif(CHROMIUM is None, reason="needs Chromium"),
]

READER = Path(__file__).with_name("report_reader.js").read_text()
SHARDED = ("celebrity-reads", "celebrity-reads-without-intervals")
RUNS = (
    *SHARDED, "raft-leader-partition", "lock-holder-pauses", "paxos-duelling-proposers", "quorum-sloppy",
    "multi-leader-site-cut-off", "byzantine-silent-primary", "postgres-async-failover",
    "saga-orchestrator-killed", "kill-web",
)  # fmt: skip
TOLERANCE_S = 1.0
CAPACITY = 80


class Facts:
    """A run's raw files. Times are seconds since the load began."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        record = json.loads((folder / "run.json").read_text())
        self.zero_ms = 1000 * datetime.fromisoformat(record["loadStartedAt"]).timestamp()
        self.actions = {fault["name"]: fault["action"] for fault in record["faults"]}
        self.history = [line | {"at": line["time"] / 1e9} for line in self._read("history.ndjson")]
        events = [line | {"at": line["timeNs"] / 1e9} for line in self._read("events.ndjson")]
        self.events = sorted(events, key=lambda event: event["at"])
        self.end = min(self.history[-1]["at"], self.find("PhaseChanged", "FinalRead")["at"])

    def _read(self, name: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in (self.folder / name).read_text().splitlines()]

    def find(self, type_: str, subject: str | None = None, after: float = 0.0) -> dict[str, Any]:
        """Returns the first such event after a time, or an empty dict."""
        later = (event for event in self.events if event["type"] == type_ and event["at"] > after)
        return next((event for event in later if subject in (None, event.get("subject"))), {})

    def list_times(self, type_: str, error: str = "") -> list[float]:
        lines = [line for line in self.history if line["type"] == type_]
        return [line["at"] for line in lines if (line.get("error") or "").startswith(error)]

    def list_requests(self) -> tuple[list[float], list[float]]:
        """Returns when the requests were sent that a service served, and those that it did not."""
        sent: dict[int, float] = {}
        served: list[float] = []
        failed: list[float] = []
        for line in self.history:
            if line["type"] == "invoke":
                sent[line["process"]] = line["at"]
            elif line["f"] == "request":
                (served if line["type"] == "ok" else failed).append(sent[line["process"]])
        return sorted(served), sorted(failed)

    def list_downtimes(self) -> list[tuple[str, float, float]]:
        """Returns (member, start, end) for each kill and pause."""
        downtimes = []
        for hit in self.events:
            if hit["type"] != "MemberHit" or self.actions[hit["subject"]] not in ("kill", "pause"):
                continue
            healed = self.find("Healed", hit["subject"])
            end = healed["at"]
            if self.actions[hit["subject"]] == "kill":
                started = self.find("Started", hit["detail"], after=hit["at"]).get("at", end)
                end = started if healed["facts"].get("mayRestart") else max(started, end)
            downtimes.append((hit["detail"], hit["at"], end))
        return downtimes


@pytest.fixture(scope="module")
def judged(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Facts]:
    """Returns a function that writes a run's report once, and returns the run's facts."""
    root = tmp_path_factory.mktemp("drawn")
    with tarfile.open(Path(__file__).with_name("drawn_runs.tar.xz")) as archive:
        archive.extractall(root, filter="data")

    @cache
    def judge(name: str) -> Facts:
        judge_directory(root / name, timeout_s=600)
        return Facts(root / name)

    return judge


async def open_report(chromium: Browser, facts: Facts) -> None:
    await chromium.send("Page.addScriptToEvaluateOnNewDocument", source=READER)
    await chromium.open((facts.folder / "report.html").as_uri())
    await chromium.until("!!document.querySelector('.plays')")


async def read_frames(chromium: Browser, facts: Facts, times: Sequence[float]) -> list[dict[str, Any]]:
    return await chromium.run(f"reader.readFrames({facts.zero_ms}, {list(times)})")


def assert_rate(drawn: float, times: Sequence[float], middle: float, seconds: float, what: str) -> None:
    """Asserts that a rate is that of so many seconds of the history, within a second of `middle`."""
    starts = [middle - seconds / 2 + TOLERANCE_S * tenth / 10 for tenth in range(-10, 11)]
    rates = [(bisect_left(times, start + seconds) - bisect_left(times, start)) / seconds for start in starts]
    # Nothing may be drawn in an outage. Otherwise a few operations may fall on either side of an edge.
    slack = 0.15 * max(rates) + 3 if max(rates) else 0.1
    assert min(rates) - slack <= drawn <= max(rates) + slack, f"{what} at {middle:.1f} s"


def assert_curve(points: Sequence[Sequence[float]], times: Sequence[float], end: float, what: str) -> None:
    """Asserts that a curve has the history's rate in each whole second before `end`."""
    for second in range(1, int(end) - 1):
        rates = [rate for at, rate in points if second <= at < second + 1]
        assert rates or not times, f"{what} are not drawn at {second} s"
        assert_rate(fmean(rates or [0]), times, second + 0.5, 1.0, what)


@pytest.mark.parametrize("name", RUNS)
async def test_rates_outages_and_members_that_are_down(
    name: str, judged: Callable[[str], Facts], chromium: Browser
) -> None:
    facts = judged(name)
    await open_report(chromium, facts)
    successes = facts.list_times("ok")
    chart = await chromium.run("reader.readChart()")
    charted = facts.list_requests() if name == "kill-web" else (successes, facts.list_times("fail"))
    assert_curve(chart["ok"], charted[0], facts.end, "the chart's successes")
    assert_curve(chart["failed"], charted[1], facts.end, "the chart's failures")
    assert_curve(
        await chromium.run("reader.readTimeline()"), successes, facts.end, "the timeline's successes"
    )

    downtimes = facts.list_downtimes()
    times = {*range(1, int(facts.end), 3)}
    for _, start, end in downtimes:
        times |= {start - 1.2, start + 1.2, end - 1.2, end + 1.2}
    frames = await read_frames(chromium, facts, sorted(times))
    for frame in frames:
        at = frame["at"]
        surely = {member for member, start, end in downtimes if start + TOLERANCE_S < at < end - TOLERANCE_S}
        maybe = {member for member, start, end in downtimes if start - TOLERANCE_S < at < end + TOLERANCE_S}
        assert surely <= set(frame["down"]) <= maybe, f"who is down at {at:.1f} s"
        assert not (surely and frame["status"] == "Ready"), f"the status at {at:.1f} s"
    assert len({frame["sliderTop"] for frame in frames}) == 1, "the slider moved"

    if (lanes := await chromium.run("reader.readLanes()")) is not None:
        assert [pytest.approx(lane, abs=TOLERANCE_S) for lane in sorted(lanes)] == sorted(
            map(list, downtimes)
        )
    assert not chromium.complaints


@pytest.mark.parametrize("name", SHARDED)
async def test_an_overload_is_drawn_when_the_node_refused_and_before_its_mitigation(
    name: str, judged: Callable[[str], Facts], chromium: Browser
) -> None:
    facts = judged(name)
    await open_report(chromium, facts)
    action = facts.find("CureApplied")
    hot = action["facts"]["node"]
    refusals = facts.list_times("fail", f"BUSY {hot} ")
    assert refusals[-1] < action["at"]

    frames = await read_frames(chromium, facts, [half / 2 for half in range(1, 15)])
    overloaded = [frame["at"] for frame in frames if "Overloaded" in frame["status"]]
    assert [overloaded[0], overloaded[-1]] == pytest.approx([refusals[0], refusals[-1]], abs=TOLERANCE_S)
    for frame in frames:
        nodes = frame["nodes"]
        served = sum(node["served"] for node in nodes.values())
        assert_rate(served, facts.list_times("ok"), frame["at"], 0.5, "what the nodes served")
        for node, rates in nodes.items():
            assert_rate(rates["refused"], facts.list_times("fail", f"BUSY {node} "), frame["at"], 0.5, node)

    _, *rows = await chromium.run("reader.readTable('Nodes before and after')")
    before, after, refused_before, refused_after = next(map(float, row[1:5]) for row in rows if row[0] == hot)
    assert before == pytest.approx(CAPACITY, rel=0.1), "a node refuses only at its capacity"
    assert refused_before == pytest.approx(len(refusals) / (refusals[-1] - refusals[0]), rel=0.25)
    assert (after < 0.7 * CAPACITY, refused_after) == (True, 0)

    marks = (await chromium.run("reader.readChart()"))["marks"]
    assert [at for at, label in marks if "mitigator" in label] == [pytest.approx(action["at"], abs=0.05)]


async def test_a_locks_wait_is_drawn_when_nobody_got_it_and_print_keeps_the_explanation(
    judged: Callable[[str], Facts], chromium: Browser
) -> None:
    facts = judged("lock-holder-pauses")
    await open_report(chromium, facts)
    waits = await chromium.run("reader.readWaits()")
    assert waits.keys() == {"redis", "redlock", "etcd", "raft"}
    acquired = [line for line in facts.history if (line["f"], line["type"]) == ("acquire", "ok")]
    for lock, drawn in waits.items():
        gaps = pairwise(line["at"] for line in acquired if line["key"] == lock)
        longest = max(gaps, key=lambda gap: gap[1] - gap[0])
        assert drawn == [pytest.approx(list(longest), abs=TOLERANCE_S)], lock

    await chromium.send("Emulation.setEmulatedMedia", media="print")
    printed = await chromium.run("document.querySelector('#picture').innerText")
    assert all(words in printed.lower() for words in ("late write accepted", "late write refused", "token"))


async def test_a_container_that_a_kill_keeps_paused_has_not_started_again(
    judged: Callable[[str], Facts], chromium: Browser
) -> None:
    facts = judged("kill-web")
    await open_report(chromium, facts)
    _, _, end = facts.list_downtimes()[0]
    await read_frames(chromium, facts, [end - 1])
    text = await chromium.run("document.querySelector('main').textContent")
    assert ("started again" in text, "new container" in text) == (False, True)
    # The programs needed another second to start, in which every request failed.
    (frame,) = await read_frames(chromium, facts, [end + 0.5])
    assert (frame["down"], frame["status"].partition(":")[0]) == ([], "not ready")


@pytest.mark.parametrize(
    "name", ["raft-leader-partition", "celebrity-reads", "lock-holder-pauses", "kill-web"]
)
async def test_charts_and_tables_are_whole_and_readable(
    name: str, judged: Callable[[str], Facts], chromium: Browser
) -> None:
    await open_report(chromium, judged(name))
    # This shows the static lanes. The replay's own labels are tested with the lab's page.
    await chromium.run("document.querySelector('.plays').className = ''")
    await chromium.run("document.querySelector('.replay').remove()")
    for width in (390, 1440):
        await chromium.send(
            "Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=False
        )
        assert await chromium.run("reader.findFlaws()") == [], width
