"""The systems' diagrams and the summary of a verdict, in a real browser."""

import json
from collections.abc import Iterator, Sequence
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts.common import Machine, NodeLoss
from faultlab.contract.facts.locks import LateWrite
from faultlab.contract.facts.sharding import MitigationNotice
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView
from faultlab.contract.summary import Remedy, Summary
from faultlab.contract.web_ui import (
    Bundle,
    Change,
    Edge,
    Fault,
    Gone,
    Hold,
    Holds,
    HotKey,
    Load,
    LogEnds,
    Mark,
    NodeLoad,
    Spread,
    System,
    Tick,
    Tile,
)
from faultlab_operator.core import Key
from faultlab_operator.replay.view_model import (
    build_system_document,
    describe_intended_anomalies,
    get_drawing,
    get_placements,
)
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems import SYSTEMS

from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.example_lab import PREFIX, serving_example
from tests.unit.operator.http.labels import FLAWS

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]

LARGE = [
    ("RaftCluster", {"replicas": 7}),
    ("QuorumStore", {"members": 9}),
    ("ByzantineGroup", {"members": 7}),
    ("OrderProcessing", {"transactions": "saga", "readModel": {}}),
]
CLOUD_NODES = [f"gke-production-cluster-europe-default-pool-5f3a9c1e-{number}x7k" for number in range(7)]
DRAWN = "new Promise(then => requestAnimationFrame(() => requestAnimationFrame(then)))"


def spread(names: Sequence[str], nodes: Sequence[str], loss: NodeLoss | None = None) -> dict[str, Machine]:
    """Deals the members out to the nodes. `loss` is that of the second node."""
    machines = {}
    for number, node in enumerate(nodes):
        members = tuple(names[number :: len(nodes)])
        lost = loss if number == 1 else None
        machine = Machine(node, f"europe-west1-{'bcd'[number % 3]}", members, members if lost else (), lost)
        machines |= dict.fromkeys(members, machine)
    return machines


def under_faults(
    kind: str, spec: dict[str, Any], namespace: str, at_ms: int, nodes: Sequence[str] = ()
) -> Iterator[Change]:
    """Yields the changes of a system with a load, on these nodes, of which the second is silent.

    Its first member leads and is cut off, and its last is paused.
    """
    manifest = {"kind": kind, "metadata": {"name": "demo"}, "spec": spec}
    names = SYSTEMS[kind].topology.members(manifest)
    if not names:  # Its members are other people's pods.
        return
    views = {}
    for name in names:
        role = "leader" if name == names[0] else "preCandidate"
        views[name] = MemberView(name, True, MemberStatus(system="", member=name, role=role, term=12))
    key = Key(kind, namespace, "demo")
    system = build_system_document(
        key,
        at_ms,
        views,
        get_placements(manifest),
        ready=True,
        drawing=get_drawing(manifest),
        machines=spread(names, nodes, "silent"),
    )
    yield system
    yield Load(at_ms, f"LoadTest/{namespace}/demo", system.id, phase="running", users=120)
    yield Tick(at_ms, logs={system.id: dict.fromkeys(names, LogEnds(last=125_000, committed=124_998))})
    edges = tuple(Edge(names[0], other) for other in names[1:])
    yield Fault(at_ms, f"Cut/{namespace}/cut", "Cut", "standing", system=system.id, edges=edges)
    yield Fault(at_ms, f"Stop/{namespace}/stop", "Stop", "standing", "", system.id, names[-1:], "paused")


def on_the_wire(value: object) -> Any:
    return json.loads(msgspec.json.encode(value))


async def resize(chromium: Browser, width: int, height: int) -> None:
    await chromium.send(
        "Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False
    )
    await chromium.run(DRAWN)


@pytest.mark.parametrize("machines", [0, 3, 7])
async def test_no_label_of_any_system_overlaps_or_is_cut_off(chromium: Browser, machines: int) -> None:
    async with serving_example() as lab:
        lab.changes = [
            on_the_wire(change)
            for number, (kind, spec) in enumerate([*((kind, {}) for kind in SYSTEMS), *LARGE])
            for change in under_faults(kind, spec, f"n{number}", lab.until_ms, CLOUD_NODES[:machines])
        ]
        systems = sum(change["type"] == "system" for change in lab.changes)
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until(f"document.querySelectorAll('.member.struck').length === {systems}")
        # Each as wide as if it were the only one.
        await chromium.run("document.querySelector('.systems').style.display = 'block'")
        await chromium.run("document.querySelectorAll('.pods-of-system').forEach(pods => pods.open = true)")
        flaws = []
        for width in (1400, 390):
            await resize(chromium, width, 900)
            flaws += [f"at {width} pixels: {flaw}" for flaw in await chromium.run(FLAWS)]
        assert not flaws, "\n".join(flaws)
        assert chromium.complaints == []

        await chromium.run("document.querySelector('.member .name').setAttribute('y', -200)")
        assert any("is cut off" in flaw for flaw in await chromium.run(FLAWS))


MACHINES = """[...document.querySelectorAll('rect.machine')].map((frame, index) => {
  const box = frame.getBoundingClientRect();
  const inside = [...document.querySelectorAll('.member')].filter(member => {
    const {top, bottom} = member.getBoundingClientRect();
    return box.top < top && bottom < box.bottom;
  });
  const labels = document.querySelectorAll('g.machine')[index].querySelectorAll('text');
  return [...labels, ...inside.map(member => member.querySelector('.name'))].map(text => text.textContent);
})"""
"""A script whose value lists each machine's labels, and the members in its box."""


async def test_members_are_drawn_in_their_machine_which_says_why_it_is_lost(chromium: Browser) -> None:
    names = ["demo-0", "demo-1", "demo-2"]
    views = {name: MemberView(name, True) for name in names}
    async with serving_example() as lab:
        key, at_ms = Key("RaftCluster", "lab", "demo"), lab.until_ms
        before = build_system_document(key, at_ms, views, {}, ready=True, machines=spread(names, "ab"))
        moved = spread(["demo-0", "demo-2", "demo-1"], "ab", "notReady")
        after = build_system_document(key, at_ms + 1, views, {}, ready=True, machines=moved)
        # It is aimed at no system, and comes from another namespace.
        fault = Fault(at_ms, "NodeFault/ops/off", "NodeFault", "standing", makes="drained", nodes=("a",))
        lab.changes = on_the_wire([before, fault, after, Gone(at_ms + 1, fault.id)])
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/?namespace=lab&system=demo")
        await chromium.until("document.querySelectorAll('.member.struck').length === 2")
        assert await chromium.run(MACHINES) == [
            ["a · europe-west1-b", "drained", "demo-0", "demo-2"],
            ["b · europe-west1-c", "demo-1"],
        ]
        assert "machine a is drained" in await chromium.run("document.querySelector('.faults').innerText")

        lab.until_ms += 1
        await chromium.until("!document.querySelector('.member.struck')")
        assert await chromium.run(MACHINES) == [
            ["a · europe-west1-b", "demo-0", "demo-1"],
            ["b · europe-west1-c", "Kubernetes says NotReady", "demo-2"],
        ]
        lost = await chromium.run("document.querySelector('.lost-machines').innerText")
        assert_mentions(lost, "europe-west1-c", "demo-2", "NotReady")
        assert chromium.complaints == []


async def test_a_run_says_what_it_is_to_show_and_ends_with_its_summary_and_diagram(chromium: Browser) -> None:
    remedy = Remedy("Fence the old leader", "faultlab run postgres-fenced")
    summary = Summary(
        "Two leaders", "shown", "Shown: 68 <b>writes</b> lost.", "The cut did it.", remedies=(remedy,)
    )
    async with serving_example() as lab:
        runs = [change for change in lab.changes if change["type"] == "run"]
        for run in runs:
            run.update(
                expects=["anomaly splitBrain"],
                intended=describe_intended_anomalies([ExpectEntry(anomaly="splitBrain")]),
            )
        runs[-1].update(lesson=on_the_wire(summary), tiles=on_the_wire([Tile("Writes lost", "68", True)]))
        end_ms = lab.changes[-1]["atMs"]
        lab.changes.append(on_the_wire(Gone(end_ms, lab.fault["system"])))

        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        before = await chromium.until(
            "document.querySelector('.checks') && document.querySelector('.run').innerText"
        )
        assert "meant to show" in before
        assert "must hold" not in before
        assert "anomaly" not in before

        lab.until_ms = end_ms
        await chromium.until("document.querySelector('.last')?.hidden === false")
        assert await chromium.run("document.querySelectorAll('.member').length") == 5
        assert await chromium.run("document.querySelector('.empty').hidden")
        assert await chromium.run("document.querySelector('.verdict.shown').innerText") == "Pass"
        top = await chromium.run("document.querySelector('.run-lesson').innerText")
        expected = [summary.happened, summary.cause, "What prevents it", remedy.title, remedy.command, "Copy"]
        assert [line for line in top.splitlines() if line] == [*expected, "Writes lost", "68"]
        assert "Fault: demo-0" in await chromium.run("document.querySelector('.events').innerText")


async def test_a_large_system_is_drawn_by_workload_with_the_pods_that_are_cut_off(chromium: Browser) -> None:
    workloads = {f"{name}-{number}": name for name in ("web", "api") for number in range(100)}
    statuses = {pod: MemberStatus(system="", member=pod, ready=pod != "api-7") for pod in workloads}
    views = {pod: MemberView(pod, True, status) for pod, status in statuses.items()}
    near, far = tuple(workloads)[:60], tuple(workloads)[60:]
    async with serving_example() as lab:
        key, at_ms = Key("ExistingSystem", "shop", "shop"), lab.until_ms
        system = build_system_document(key, at_ms, views, {}, ready=True, workloads=workloads)
        bundles = (Bundle(near, far), Bundle(far, near))
        cut = Fault(at_ms, "Cut/shop/cut", "Cut", "standing", "", system.id, near, bundles=bundles)
        lab.changes = [on_the_wire(system), on_the_wire(cut)]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelectorAll('.pod.hit').length === 60")
        titles = await chromium.run("[...document.querySelectorAll('.workload p')].map(p => p.innerText)")
        assert titles == ["api 99 of 100 pods up", "web 100 pods · 60 cut off"]
        assert_mentions(
            await chromium.run("document.querySelector('.faults').innerText"), "60 pods", "web", "cut off"
        )
        assert await chromium.run("document.querySelectorAll('.topology .link').length") == 0
        assert chromium.complaints == []


def compared_locks(at_ms: int) -> tuple[str, list[Change]]:
    """Returns a comparison's id and changes: a Redis lock and a Raft lock with one late write each."""
    spec = {"backends": [{"type": "redis"}, {"type": "raft"}], "lease": "2s"}
    manifest = {"kind": "LockComparison", "metadata": {"name": "locks"}, "spec": spec}
    views = {name: MemberView(name, True) for name in get_placements(manifest)}
    key = Key("LockComparison", "lab", "locks")
    locks = build_system_document(
        key, at_ms, views, get_placements(manifest), ready=True, drawing=get_drawing(manifest)
    )
    servers = {name: views[name] for name in ("locks-raft-0", "locks-raft-1", "locks-raft-2")}
    raft = build_system_document(Key("RaftCluster", "lab", "locks-raft"), at_ms, servers, {}, ready=True)
    writes = LateWrite("redis", "a", "b", True), LateWrite("raft", "a", "b", False, token=4, highest_token=9)
    marks = [Mark(at_ms, "StaleWrite", "", of=locks.id, facts=on_the_wire(write)) for write in writes]
    holds = Holds(at_ms, locks.id, (Hold("raft", "locks-raft-clients", 2, 9, lease_left_ms=1500),))
    return locks.id, [raft, locks, *marks, holds]


async def test_a_viewer_who_comes_after_the_cleanup_sees_how_the_locks_compared(chromium: Browser) -> None:
    async with serving_example() as lab:
        run = [change for change in lab.changes if change["type"] == "run"][-1]
        check_ms = next(phase["beganMs"] for phase in run["phases"] if phase["name"] == "Check")
        system_id, changes = compared_locks(check_ms)
        lab.changes = [*on_the_wire(changes), {**run, "systems": [system_id]}]
        lab.changes.append(on_the_wire(Gone(run["atMs"], system_id)))
        lab.until_ms = run["atMs"]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelector('.picture-locks > .last')?.hidden === false")
        rows = await chromium.run(
            "[...document.querySelectorAll('.lock-board tr')].map(row =>"
            " [...row.cells].map(cell => cell.innerText.replace('\\n', ', ')).join(' | '))"
        )
        assert rows == [
            "Lock | Held by | Lease left | Fencing token | Late writes | Two holders",
            "redis, 1 server | nobody | –, of 2.0 s | none, not offered"
            " | ✗ 1 accepted, no token to check | never",
            "raft, 3 servers | ● client 2 | 1.5 s | token 9 | ✓ 1 refused, token 4 < 9 | never",
        ]
        assert await chromium.run("document.querySelectorAll('.systems > .system').length") == 1
        await resize(chromium, 390, 800)
        assert await chromium.run(FLAWS) == []


async def test_the_timeline_of_a_failover_fits_on_a_laptops_screen(chromium: Browser) -> None:
    async with serving_example() as lab:
        lab.until_ms = lab.fault["endsMs"] - 1
        lab.changes = [change for change in lab.changes if change["atMs"] <= lab.until_ms]
        logs = {f"demo-{index}": LogEnds(last=4480, committed=4480) for index in range(5)}
        logs["demo-0"] = LogEnds(last=3712, committed=3700)
        logs["demo-3"] = LogEnds(last=3712, committed=3690)
        lab.changes.append(on_the_wire(Tick(lab.until_ms, logs={lab.fault["system"]: logs})))
        await resize(chromium, 1280, 800)
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelectorAll('.logs tbody tr').length === 3")
        await chromium.until("document.querySelector('.axis > canvas').style.height")
        await chromium.run(DRAWN)
        assert (
            await chromium.run("document.querySelector('.axis > canvas').getBoundingClientRect().bottom")
            < 800
        )
        assert "After #" in await chromium.run("document.querySelector('.system .legend').innerText")
        assert await chromium.run(FLAWS) == []


async def test_an_inconclusive_run_begins_with_its_reason_and_the_labs_end_is_no_error(
    chromium: Browser,
) -> None:
    is_over = "document.querySelector('.stream').innerText.startsWith('The run is over')"
    async with serving_example() as lab:
        run = [change for change in lab.changes if change["type"] == "run"][-1]
        summary = on_the_wire(Summary("A failover", "unproven", "A new leader took over."))
        run.update(verdict="Inconclusive", reasons=["too few operations"], lesson=summary)
        lab.changes[0]["world"] = "embedded"
        lab.until_ms = lab.changes[-1]["atMs"]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("!!document.querySelector('.run-lesson')")
        assert (
            await chromium.run("document.querySelector('.run > header + *').innerText")
            == "too few operations"
        )
        lab.is_stopping = True
        await chromium.until(is_over)
    await chromium.until(is_over)
    assert await chromium.run("document.querySelector('.stream').className") == "stream"
    assert not await chromium.run("document.querySelector('.run .links').checkVisibility()")


async def test_on_a_cluster_the_page_does_not_assume_the_faultlab_command(chromium: Browser) -> None:
    async with serving_example() as lab:
        lab.changes = [{"type": "lab", "atMs": lab.until_ms, "world": "kubernetes"}]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelector('.empty').innerText.includes('kubectl')")
        for way in await chromium.run("[...document.querySelectorAll('.ways li')].map(way => way.innerText)"):
            assert "kubectl replace" in way or "pipx install ." in way
        await chromium.until("!!document.querySelector('.top .tools button')")
        await chromium.run("document.querySelector('.top .tools button').click()")
        # The operator knows its world, so the page only shows its advice.
        assert "Open the link with the token" in await chromium.run(
            "document.querySelector('.panel').innerText"
        )


async def test_a_link_leads_to_one_store_and_its_hot_spot(chromium: Browser) -> None:
    async with serving_example() as lab:
        at_ms = lab.until_ms = lab.fault["endsMs"]
        store, *_ = under_faults("ShardedStore", {"nodes": 3}, "lab", at_ms - 30_000)
        assert isinstance(store, System)
        store = msgspec.structs.replace(store, id="ShardedStore/lab/store", name="store", leader="demo-0")
        members = tuple(msgspec.structs.replace(node, ready=node.name != "demo-2") for node in store.members)
        store = msgspec.structs.replace(store, members=members, message="6 shards have no leader")
        hot = (NodeLoad("demo-0", 40, 25, 40), NodeLoad("demo-1", 8, 0, 40), NodeLoad("demo-2", silent=True))
        hot_keys = (HotKey("<b>star", 0.7),)
        cached = MitigationNotice("cache", description="any node answers").as_json()
        changes: list[Change] = [
            *under_faults("RaftCluster", {"replicas": 3}, "lab", at_ms - 30_000),
            store,
            Spread(at_ms - 20_000, store.id, hot, hot_keys=hot_keys, mitigator="off"),
            Mark(at_ms + 1, "CureApplied", "", of=store.id, facts=cached),
            Spread(at_ms + 1, store.id, hot[1:], hot_keys=hot_keys, mitigator="act"),
        ]
        lab.changes = on_the_wire(changes)
        await resize(chromium, 1366, 768)
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelectorAll('.system-links a').length === 3")
        chromium.loaded.clear()
        await chromium.run("document.querySelector('.system-links a[href$=store]').click()")
        await chromium.loaded.wait()
        await chromium.until("document.querySelector('.status.bad')?.innerText.includes('demo-0 refuses 25')")
        assert "demo-2 is not ready" in await chromium.run("document.querySelector('.status').innerText")
        assert await chromium.run("document.querySelectorAll('.system').length") == 1
        rows = "[...document.querySelectorAll('.load-chart .row')].map(row => row.lastChild.textContent)"
        assert (await chromium.run(rows))[:5] == [
            "70 %", "off", "40 of 40 ops/s25 refused", "8 of 40 ops/s", "no report",
        ]  # fmt: skip
        assert "<b>star" in await chromium.run("document.querySelector('.stretch.hot').innerText")
        assert await chromium.run(FLAWS) == []

        lab.until_ms += 1
        await chromium.until("document.querySelector('.stretch.action')?.innerText.includes('caches')")
        assert "any node answers" in await chromium.run("document.querySelector('.mitigation').innerText")
        assert await chromium.run("document.querySelector('.mitigation').offsetTop") < 700
        assert chromium.complaints == []
