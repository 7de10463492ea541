"""The end of a run waits for no timer, and the judge's start overlaps it."""

import asyncio
import dataclasses
import io
import sys
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab_operator import judge_run
from faultlab_operator.core import Key
from faultlab_operator.members import loads
from faultlab_operator.runs.record import HISTORY_FILE
from faultlab_operator.scenario import judge_process
from faultlab_operator.scenario.collection.run_traffic import RunTraffic
from faultlab_operator.scenario.judge_process import JudgeProcess
from faultlab_operator.scenario.reconciler import ScenarioReconciler

from tests.support.polling import SLOWDOWN
from tests.unit.operator.scenario.surroundings import NAMESPACE, FakeHub, JudgeHere, Lab, run

TIMEOUT_S = 30 * SLOWDOWN


@pytest.mark.slow
async def test_the_judge_starts_before_the_history_is_fetched_and_begins_after_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = Lab(tmp_path)
    history = lab.store.get_run_path(NAMESPACE, "run", "one") / HISTORY_FILE
    steps: list[tuple[str, bool]] = []

    class Judge(JudgeHere):
        def __init__(self, *arguments: Any) -> None:
            steps.append(("start", history.exists()))
            super().__init__(*arguments)

        def begin(self, deadline_s: float) -> None:
            steps.append(("begin", history.exists()))
            super().begin(deadline_s)

    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", Judge)
    key = await lab.scenario(timeline=[])

    def wake(woken: Key, _after_s: float) -> None:
        steps.append(("wake" if woken == key else "wake another", history.exists()))

    reconciler = ScenarioReconciler(dataclasses.replace(lab.services, wake=wake), lab.store)
    status = await run(lab, key, reconciler)
    assert steps == [("start", False), ("wake", True), ("begin", True)]
    assert status["checks"][0]["result"] == "pass"


async def test_only_a_lone_run_starts_its_judge_while_the_load_waits_for_the_meters(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[str] = []

    class Judge(JudgeHere):
        def __init__(self, directory: Path, *callbacks: Any) -> None:
            started.append(directory.name)
            super().__init__(directory, *callbacks)

    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", Judge)
    monkeypatch.setattr(RunTraffic, "needs_head_start", True)
    lab = Lab(tmp_path)
    reconciler = ScenarioReconciler(lab.services, lab.store)
    try:
        for name in ("first", "second"):
            await reconciler.reconcile(await lab.scenario(name=name, uid=name))
    finally:
        await reconciler.close()
    assert started == ["first"]


@pytest.mark.parametrize(
    ("program", "error"),
    [("input(); print('Pass', flush=True); import time; time.sleep(3600)", ""), ("exit(3)", "code 3")],
)
async def test_a_verdict_or_an_error_is_announced_without_waiting(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, program: str, error: str
) -> None:
    monkeypatch.setattr(judge_process, "COMMAND", (sys.executable, "-c", program))
    ended = asyncio.Event()
    judge = JudgeProcess(tmp_path, print, ended.set)
    try:
        judge.begin(3600)
        await asyncio.wait_for(ended.wait(), TIMEOUT_S)
    finally:
        await judge.close()
    assert error in judge.error
    assert bool(judge.error) == bool(error)


def test_a_waiting_judge_whose_operator_has_gone_judges_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    monkeypatch.setattr(judge_run, "judge_directory", lambda _: pytest.fail("the files are incomplete"))
    assert judge_run.main(["--wait", str(tmp_path)]) == 2


async def test_a_finishing_load_is_polled_sooner_than_a_running_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loads, "FAST_POLL_S", 3600)
    source, phases = FakeHub(), ["finishing", "finishing", "finished"]
    finished = asyncio.Event()

    async def answer(_: web.Request) -> web.Response:
        source.phase = phases.pop(0)
        if not phases:
            finished.set()
        return web.Response(body=msgspec.json.encode(source.get_status(NAMESPACE, "demo")))

    app = web.Application()
    app.add_routes([web.get("/faultlab/status", answer)])
    async with TestServer(app) as server, aiohttp.ClientSession() as http:
        hub = loads.LoadsHub(http, port=server.port or 0)
        hub.follow(NAMESPACE, "demo", server.host)
        try:
            await asyncio.wait_for(finished.wait(), TIMEOUT_S)
        finally:
            await hub.close()


@pytest.mark.parametrize(
    ("command", "error"), [(("sh", "-c", "exec sleep 3600"), "checkTimeout"), (("/no/judge",), "/no/judge")]
)
async def test_a_judge_that_hangs_or_cannot_start_ends_with_an_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: tuple[str, ...], error: str
) -> None:
    monkeypatch.setattr(judge_process, "COMMAND", command)
    monkeypatch.setattr(judge_process, "GRACE_S", 0)
    ended = asyncio.Event()
    judge = JudgeProcess(tmp_path, print, ended.set)
    try:
        judge.begin(0)
        await asyncio.wait_for(ended.wait(), TIMEOUT_S)
    finally:
        await judge.close()
    assert error in judge.error
