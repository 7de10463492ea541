"""Ordinary pods yield the CPU to critical ones."""

import asyncio
from pathlib import Path

import pytest

from faultlab_embedded.node import priority
from faultlab_embedded.node.runtime.launch import Process
from faultlab_embedded.node.static import MIRROR_ANNOTATION


def test_only_static_pods_and_system_classes_keep_their_priority() -> None:
    assert (
        priority.get_crowded_niceness({"metadata": {"annotations": {MIRROR_ANNOTATION: "x"}}, "spec": {}})
        == 0
    )
    assert (
        priority.get_crowded_niceness({"metadata": {}, "spec": {"priorityClassName": "system-node-critical"}})
        == 0
    )
    assert priority.get_crowded_niceness({"metadata": {}, "spec": {"priorityClassName": "high"}}) > 0
    assert priority.get_crowded_niceness({"metadata": {}, "spec": {}}) > 0


async def test_a_session_is_reniced_despite_the_kernels_rate_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    loop = asyncio.get_running_loop()
    written, refusals = loop.create_future(), [BlockingIOError(), BlockingIOError()]

    def write(path: Path, text: str) -> None:
        if refusals:
            raise refusals.pop()
        written.set_result((str(path), text))

    monkeypatch.setattr(Path, "write_text", write)
    monkeypatch.setattr(priority, "_RETRY_S", 0)
    priority.renice_session(41, 7, loop.create_future())
    assert await asyncio.wait_for(written, 30) == ("/proc/41/autogroup", "7")


async def test_ordinary_containers_yield_only_while_the_node_is_crowded(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    priorities, ordinary = priority.Priorities(), {"metadata": {}, "spec": {}}
    processes, nicenesses, groups, sessions = [], [], set(), set()
    monkeypatch.setattr(priority.os, "setpriority", lambda _which, pid, _niceness: groups.add(pid))
    monkeypatch.setattr(priority, "renice_session", lambda pid, *_: sessions.add(pid))

    async def launch(niceness: int) -> Process:
        nicenesses.append(niceness)
        processes.append(Process(len(processes), asyncio.get_running_loop().create_future()))
        return processes[-1]

    few = priority.MAX_UNCROWDED_CONTAINERS
    for _ in range(few):
        await priorities.start(ordinary, launch)
    await priorities.start({"metadata": {"annotations": {MIRROR_ANNOTATION: "x"}}, "spec": {}}, launch)
    assert (set(nicenesses), groups) == ({0}, set())

    await priorities.start(ordinary, launch)
    assert nicenesses[-1] == priority.ORDINARY_NICENESS
    assert groups == sessions == set(range(few))

    processes[0].exited.set_result(0)
    await asyncio.sleep(0)
    assert priorities.choose_niceness(ordinary) == 0
