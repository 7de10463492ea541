"""The course's routes: lessons, their runs from each source, and who may start one."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest
import pytest_asyncio

from faultlab.contract.labels import CHAOS
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_course import catalogue, play, recordings
from faultlab_course.experiments import run_experiment
from faultlab_course.http import lessons
from faultlab_course.http.lessons import MAX_PAIR_BYTES
from faultlab_course.run import Run
from faultlab_operator.errors import NotFound
from faultlab_operator.http.server import start
from faultlab_operator.http.web_ui import child

from tests.unit.course.real_runs.stored_example import LESSON, write_run
from tests.unit.operator.http.pages_lab import WITH_TOKEN, Lab, make_lab, scenario

PATH = f"/v1/course/{LESSON}"
SCENARIO = "postgres-async-failover"


class FakeKube:
    """A Kubernetes client that stores at most one scenario."""

    def __init__(self) -> None:
        self.scenario: dict[str, Any] | None = None

    async def create(self, obj: dict[str, Any]) -> dict[str, Any]:
        self.scenario = {**obj, "metadata": {**obj["metadata"], "uid": "new"}}
        return self.scenario

    async def get(self, *_key: str) -> dict[str, Any]:
        if self.scenario is None:
            raise NotFound(404, "NotFound", "no such scenario")
        return self.scenario


@pytest.fixture
def kube() -> FakeKube:
    return FakeKube()


@pytest.fixture
def lab(tmp_path: Path, kube: FakeKube, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.setattr(child, "TIMEOUT_S", None)  # How fast the machine is must not matter.
    lab = make_lab(tmp_path, scenarios_dir=SCENARIOS.folder)
    lab.services = replace(lab.services, kube=kube)  # type: ignore[arg-type]
    lab.cache.put({"kind": "Namespace", "metadata": {"name": "lab", "labels": {CHAOS: "enabled"}}})
    return lab


@pytest_asyncio.fixture
async def page(lab: Lab) -> AsyncIterator[aiohttp.ClientSession]:
    pages = await start(lab.services, lab.store, lambda: None)
    async with aiohttp.ClientSession(f"http://127.0.0.1:{pages.port}", headers=WITH_TOKEN) as session:
        yield session
    await pages.close()


async def got(page: aiohttp.ClientSession, path: str, status: int = 200) -> Any:
    answer = await page.get(path)
    assert answer.status == status, await answer.text()
    return await (answer.json() if status < 400 else answer.text())


def as_json(document: object) -> Any:
    return msgspec.json.decode(msgspec.json.encode(document))


async def test_the_contents_and_an_opening_are_the_engines(page: aiohttp.ClientSession) -> None:
    assert await got(page, "/v1/course") == as_json(play.build_contents())
    opening = play.build_opening(catalogue.load(LESSON), {"replication": "quorum"})
    assert await got(page, f"{PATH}?set=replication=quorum") == as_json(opening)


async def test_bad_input_gets_a_sentence(page: aiohttp.ClientSession) -> None:
    assert "no lesson 'nothing'" in await got(page, "/v1/course/nothing", 404)
    assert "NAME=VALUE" in await got(page, f"{PATH}?set=replication", 400)
    assert "choose one of: async, quorum" in await got(page, f"{PATH}?set=replication=1", 422)
    assert "seed" in await got(page, f"{PATH}/run?seed=-1", 400)
    assert "no run" in await got(page, f"{PATH}/live/unknown", 404)


async def test_a_lesson_on_real_servers_has_its_recording(page: aiohttp.ClientSession) -> None:
    lesson = catalogue.load(LESSON)
    run = recordings.load(lesson, {"replication": "quorum"})
    expected = {"run": run, "outcome": play.build_outcome(lesson, run)}
    assert await got(page, f"{PATH}/run?set=replication=quorum") == as_json(expected)


@pytest.mark.slow
async def test_a_child_simulates_the_same_run_as_the_terminal(page: aiohttp.ClientSession) -> None:
    lesson = catalogue.load("leader-cut-off")
    settings = lesson.get_comparison_settings()
    query = "&".join(f"set={name}={value}" for name, value in settings.items())
    played = await got(page, f"/v1/course/{lesson.name}/run?seed=3&{query}")
    assert msgspec.convert(played["run"], Run) == run_experiment(
        lesson.build_experiment(settings), 3, settings
    )


async def test_few_wait_for_a_simulation_and_nobody_for_one_that_is_known(
    page: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun, may_end = asyncio.Event(), asyncio.Event()

    async def simulate(_module: str, _lesson: str, seed: str, *_settings: str) -> bytes:
        if seed == "2":
            begun.set()
            await may_end.wait()
        return msgspec.json.encode(Run(origin="simulated", settings={}, facts={}, steps=()))

    monkeypatch.setattr(lessons, "run_module", simulate)
    monkeypatch.setattr(lessons, "MAX_WAITING", 1)
    path = "/v1/course/leader-cut-off/run?seed="
    await got(page, f"{path}1")
    slow = asyncio.create_task(got(page, f"{path}2"))
    await begun.wait()
    await got(page, f"{path}1")
    assert "busy" in await got(page, f"{path}3", 503)
    may_end.set()
    await slow
    await got(page, f"{path}3")


async def test_only_the_token_starts_a_lessons_scenario_with_its_settings(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    path = f"{PATH}/live?set=replication=quorum"
    assert (await page.post(path, headers=dict.fromkeys(WITH_TOKEN, ""))).status == 403
    assert not kube.scenario
    answer = await page.post(path)
    assert (answer.status, await answer.json()) == (201, {"uid": "new"})
    created = await kube.get()
    assert (created["metadata"]["name"], created["metadata"]["namespace"]) == (SCENARIO, "lab")
    assert created["spec"]["systems"][0]["spec"]["replication"] == "quorum"


async def test_a_scenario_under_way_is_not_replaced(page: aiohttp.ClientSession, lab: Lab) -> None:
    lab.cache.put(scenario(SCENARIO, "old", "Fault"))
    assert (await page.post(f"{PATH}/live")).status == 409


async def test_a_run_is_followed_until_it_can_have_no_verdict(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    await page.post(f"{PATH}/live")
    path = f"{PATH}/live/new"
    assert (await got(page, path, 202))["phase"] == "Pending"
    (await kube.get())["status"] = {"phase": "Done", "reasons": ["no node has room"]}
    assert "no node has room" in await got(page, path, 422)
    kube.scenario = None
    assert "deleted" in await got(page, path, 422)


@pytest.mark.slow
async def test_a_judged_run_is_played_only_as_what_it_was(page: aiohttp.ClientSession, lab: Lab) -> None:
    write_run(lab.keep(SCENARIO, "good"))
    played = await got(page, f"{PATH}/live/good")
    assert (played["run"]["origin"], played["run"]["settings"]) == ("live", {"replication": "async"})
    assert [reply["right"] for reply in played["outcome"]["predictions"]] == [True, False, False]
    assert "not a run of" in await got(page, f"{PATH}/live/good?set=replication=quorum", 422)


@pytest.mark.slow
async def test_an_inconclusive_run_gets_its_reason_and_no_lesson(
    page: aiohttp.ClientSession, lab: Lab
) -> None:
    write_run(lab.keep(SCENARIO, "bad"), verdict="Inconclusive", reasons=("the machine was busy",))
    assert "the machine was busy" in await got(page, f"{PATH}/live/bad", 422)


async def test_two_runs_are_compared_by_their_facts(page: aiohttp.ClientSession) -> None:
    lesson = catalogue.load(LESSON)
    runs = [recordings.load(lesson, settings) for settings in recordings.list_setting_combinations(lesson)]
    run, other = ({"settings": recording.settings, "facts": recording.facts} for recording in runs)
    answer = await page.post(f"{PATH}/comparison", json={"run": run, "other": other})
    assert await answer.json() == as_json(play.build_side_by_side(lesson, *runs))
    for body, status in (({"run": run}, 400), ({"run": "x" * MAX_PAIR_BYTES}, 413)):
        assert (await page.post(f"{PATH}/comparison", json=body)).status == status
    mistyped = {"run": run, "other": {**other, "facts": {"write_gap_s": "long"}}}
    assert (await page.post(f"{PATH}/comparison", json=mistyped)).status < 500
