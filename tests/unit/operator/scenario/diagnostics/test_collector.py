"""Which logs a run keeps, through the real client and a fake API server."""

import asyncio
import base64
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import msgspec
import pytest
from aiohttp.test_utils import TestServer

from faultlab.contract.labels import DIAGNOSTICS, SCENARIO
from faultlab.contract.responses import ResponseSample
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import PLACEHOLDER
from faultlab.masking.runs import RunMasker
from faultlab_operator.core import Key
from faultlab_operator.kube.client import MAX_CONNECTIONS
from faultlab_operator.loads.pod import build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.runs.diagnostics import WithheldLogs, read_containers, read_logs, read_responses
from faultlab_operator.scenario.diagnostics import collector, log_reader
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services

from tests.support.polling import MAX_WAIT_S, until
from tests.unit.operator.http.pages_lab import make_lab
from tests.unit.operator.lab import client
from tests.unit.operator.scenario.diagnostics.cluster import (
    FakeApi,
    build_ended,
    build_metadata,
    build_pod,
    format_line,
    format_second,
)

SYSTEM: dict[str, Any] = {
    "kind": "ExistingSystem",
    "metadata": {"name": "site"},
    "spec": {"selector": {"matchLabels": {"app": "web"}}, "service": {"name": "web", "port": 80}},
}
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web"},
    "spec": {"selector": {"tier": "front"}},
}


class Run:
    def __init__(self, api: FakeApi, services: Services, directory: Path) -> None:
        self.api, self.services, self.directory = api, services, directory

    def start(self, **spec: Any) -> None:
        load = {"system": {"kind": "ExistingSystem", "name": "site"}}
        manifest = {
            "apiVersion": "faultlab.dev/v1alpha1",
            "kind": "Scenario",
            "metadata": build_metadata("run", "/") | {"ownerReferences": []},
            "spec": {"systems": [SYSTEM, SERVICE], "load": load, **spec},
            "status": {"startedAt": format_second(0.5)},
        }
        self.collector = collector.DiagnosticsCollector(
            self.services, Scenario.parse(manifest), self.directory
        )
        system = SYSTEM | {"metadata": {"name": "site", "namespace": "lab"}}
        self.collector.observe({Key("ExistingSystem", "lab", "site"): system}, ())

    def put(self, pod: dict[str, Any], *texts: str) -> None:
        name = pod["metadata"]["name"]
        self.api.pods[name] = pod
        self.api.logs[name, 0] += [format_line(1, text) for text in texts]
        for watcher in self.services.cache.pod_watchers:
            watcher(pod, False)

    def remove(self, name: str) -> None:
        for watcher in self.services.cache.pod_watchers:
            watcher(self.api.pods.pop(name), True)

    def label_namespace(self, value: str) -> None:
        self.services.cache.put(
            {"kind": "Namespace", "metadata": {"name": "lab", "labels": {DIAGNOSTICS: value}}}
        )

    async def wait_for_read(self) -> None:
        """Waits until the only container's present lines have been read."""
        count = len(self.api.log_requests)
        await until(lambda: len(self.api.log_requests) >= count + 2)

    async def finish(self) -> dict[tuple[str, int], list[str]]:
        await asyncio.wait_for(self.collector.finish(ManifestSecrets({})), MAX_WAIT_S)
        logs = read_logs(self.directory).containers
        return {(log.pod, log.instance): [line.text for line in log.lines] for log in logs}

    @property
    def withheld(self) -> tuple[WithheldLogs, ...]:
        return read_containers(self.directory).withheld_logs


@pytest.fixture
async def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Run]:
    monkeypatch.setattr(log_reader, "RETRY_INTERVAL_S", 0.01)
    monkeypatch.setattr(log_reader, "BATCH_INTERVAL_S", 0)
    monkeypatch.setattr(collector, "FINISH_TIMEOUT_S", MAX_WAIT_S)
    api, services = FakeApi(), make_lab(tmp_path).services
    async with TestServer(api.app) as server, client(str(server.make_url("")), services.cache) as kube:
        run = Run(api, replace(services, kube=kube), tmp_path)
        yield run
        api.is_responsive.set()
        await run.collector.close()
        assert services.cache.pod_watchers == []


async def test_reconnects_neither_repeat_nor_lose_lines(run: Run) -> None:
    run.api.logs["web-0", 0] = [format_line(0.4, "before the run")]
    run.start()
    run.put(build_pod(), "one", "two")
    await run.wait_for_read()
    run.put(build_pod(), "three")
    assert await run.finish() == {("web-0", 0): ["one", "two", "three"]}
    (log,) = read_logs(run.directory).containers
    assert not log.cut_after
    assert not any(line.cut_before for line in log.lines)
    assert await run.collector.check_responses() is None


async def test_restart_before_the_watch_reports_it_keeps_instances_apart(run: Run) -> None:
    run.put(build_pod(), "starting")
    run.start()
    await run.wait_for_read()
    run.api.logs["web-0", 0].append(format_line(2, "crash"))
    run.api.logs["web-0", 1].append(format_line(3, "again"))
    restarted = run.api.pods["web-0"] = build_pod(restartCount=1, lastState=build_ended(3))
    await until(lambda: "previous" in run.api.log_requests[-1])
    run.put(restarted)
    assert await run.finish() == {("web-0", 0): ["starting", "crash"], ("web-0", 1): ["again"]}
    assert [ended.exit_code for ended in read_containers(run.directory).terminations] == [3]


async def test_removed_pod_survives_an_operator_restart(run: Run) -> None:
    run.put(build_pod(), "bye")
    run.start()
    await run.wait_for_read()
    run.remove("web-0")
    await run.collector.finish(ManifestSecrets({}), read_rest=False)
    run.put(build_pod("web-1"), "hello")
    run.start()
    assert await run.finish() == {("web-0", 0): ["bye"], ("web-1", 0): ["hello"]}
    assert [ended.pod_removed for ended in read_containers(run.directory).terminations] == [True]


async def test_flood_is_sampled_and_keeps_its_last_line(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_reader, "MAX_BURST_BYTES", 1000)
    monkeypatch.setattr(log_reader, "SAMPLE_LINES", 1)
    run.put(build_pod(), *(f"{number} {'.' * 1000}" for number in range(2000)))
    run.api.logs["web-0", 0].append(format_line(2, "last"))
    run.start()
    await run.finish()
    (log,) = read_logs(run.directory).containers
    assert (log.lines[-1].text, log.lines[-1].cut_before) == ("last", True)


@pytest.mark.parametrize(
    "metadata",
    [
        {"ownerReferences": []},
        {"creationTimestamp": format_second(-60)},
        build_metadata("web-0", "Scenario/another"),
        {"ownerReferences": [{"kind": "StatefulSet", "name": "web", "uid": "another", "controller": True}]},
        {"ownerReferences": [], "labels": {"tier": "front"}},
    ],
    ids=["selected", "adopted", "of another scenario", "owner of the same name", "behind the own service"],
)
async def test_foreign_pod_needs_the_namespace_label(run: Run, metadata: dict[str, Any]) -> None:
    pod = build_pod()
    pod["metadata"] |= metadata
    run.put(pod, "private")
    run.start()
    assert await run.collector.check_responses() == "noConsent"
    assert await run.finish() == {}
    assert run.api.log_requests == []
    assert run.withheld == (WithheldLogs("noConsent", ("web-0",)),)

    run.label_namespace("enabled")
    run.start()
    assert await run.collector.check_responses() is None
    assert await run.finish() == {("web-0", 0): ["private"]}


async def test_scenario_label_grants_nothing(run: Run) -> None:
    pod = build_pod(owner="StatefulSet/foreign")
    pod["metadata"]["labels"][SCENARIO] = "run"
    run.put(pod, "private")
    run.start()
    assert await run.collector.check_responses() == "noConsent"
    assert await run.finish() == {}


async def test_foreign_pod_that_takes_an_own_name_is_not_kept(run: Run) -> None:
    run.put(build_pod(), "own")
    run.start()
    await run.wait_for_read()
    run.api.pods["web-0"]["metadata"]["uid"] = "foreign"
    run.api.logs["web-0", 0] = [format_line(2, "private")]
    assert await run.finish() == {("web-0", 0): ["own"]}


async def test_responses_through_a_foreign_service_need_the_label(run: Run) -> None:
    run.put(build_pod())
    run.start(systems=[SYSTEM])
    assert await run.collector.check_responses() == "noConsent"


@pytest.mark.parametrize("withheld", [None, "noConsent", "unavailable"])
async def test_responses_are_fetched_only_if_permitted(run: Run, withheld: str | None) -> None:
    sample = ResponseSample(0, "GET /", "status: 500", 500, "", "Login(user=ann, password=zebra)")
    loads = AsyncMock()
    loads.fetch_page.return_value = b"<html>" if withheld == "unavailable" else msgspec.json.encode([sample])
    run.services = replace(run.services, loads=loads)
    run.put(build_pod(owner="StatefulSet/foreign") if withheld == "noConsent" else build_pod())
    run.start()
    await run.collector.collect_responses(RunMasker(ManifestSecrets({})))
    await run.finish()
    stored = read_responses(run.directory)
    assert (stored.withheld, loads.fetch_page.called) == (withheld, withheld != "noConsent")
    bodies = [response.body for response in stored.responses]
    assert bodies == ([] if withheld else [f"Login(user=ann, password={PLACEHOLDER})"])


@pytest.mark.parametrize(("enabled", "setting"), [(True, True), (False, False)])
def test_the_load_is_configured_to_keep_no_bodies(enabled: bool, setting: object) -> None:
    load = {"system": {"kind": "ExistingSystem", "name": "site"}}
    spec = {"systems": [SYSTEM], "load": load, "diagnostics": {"responseBodies": enabled}}
    scenario = Scenario.parse({"metadata": {"name": "run", "namespace": "lab", "uid": "1"}, "spec": spec})
    assert (
        build_load_config(LoadTest.parse(build_load_manifest(scenario, 1)), (), 1).response_bodies is setting
    )


async def test_withdrawn_consent_discards_the_log(run: Run) -> None:
    run.label_namespace("enabled")
    run.put(build_pod(owner="StatefulSet/foreign"), "private")
    run.start()
    await run.wait_for_read()
    run.label_namespace("no")
    assert await run.finish() == {}


async def test_withdrawn_consent_also_discards_a_log_that_is_not_read_again(run: Run) -> None:
    run.label_namespace("enabled")
    run.put(build_pod(owner="StatefulSet/foreign"), "private")
    run.start()
    await run.wait_for_read()
    for pod in run.collector._pods.values():
        pod.is_gone = True
    run.label_namespace("no")
    assert await run.finish() == {}


async def test_single_user_needs_no_label_and_keeps_only_the_systems_pods(run: Run) -> None:
    run.services = replace(run.services, settings=replace(run.services.settings, single_user=True))
    unrelated = build_pod("other-0", "StatefulSet/other")
    unrelated["metadata"]["labels"] = {}
    run.put(unrelated, "unrelated")
    run.put(build_pod(owner="StatefulSet/applied"), "mine")
    run.start()
    assert await run.finish() == {("web-0", 0): ["mine"]}


async def test_scenario_can_switch_diagnostics_off(run: Run) -> None:
    run.put(build_pod(), "line")
    run.start(diagnostics={"logs": False, "responseBodies": False})
    assert await run.collector.check_responses() == "disabled"
    assert await run.finish() == {}
    assert run.api.log_requests == []
    assert run.withheld == (WithheldLogs("disabled", ("web-0",)),)


@pytest.mark.parametrize(("status", "reason"), [(403, "forbidden"), (500, "unavailable")])
async def test_refusal_is_recorded(run: Run, status: int, reason: Any) -> None:
    run.api.log_status = status
    run.put(build_pod(), "line")
    run.start()
    assert await run.finish() == {}
    assert run.withheld == (WithheldLogs(reason, ("web-0",)),)


async def test_hanging_logs_block_neither_other_requests_nor_the_run(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    readers = MAX_CONNECTIONS + 2
    monkeypatch.setattr(collector, "MAX_READERS", readers)
    run.api.is_responsive.clear()
    for number in range(readers + 1):
        run.put(build_pod(f"web-{number}"))
    run.start()
    await until(lambda: len(run.api.log_requests) >= readers)
    assert sum("follow" in query for query in run.api.log_requests) == log_reader.MAX_STREAMS
    assert await run.services.kube.list("Pod", "lab")
    await run.collector.check_responses()  # Waits until all owners are known.
    monkeypatch.setattr(collector, "FINISH_TIMEOUT_S", 0.01)
    assert await run.finish() == {}
    assert {entry.reason: len(entry.pods) for entry in run.withheld} == {"limit": 1, "unavailable": readers}


async def test_secrets_of_the_pod_and_of_the_load_are_masked(run: Run) -> None:
    pod, load = build_pod(), build_pod("site-load", "LoadTest/site")
    pod["spec"]["containers"][0]["env"] = [{"name": "DB_PASSWORD", "value": "Mk7Server"}]
    reference = {"secretKeyRef": {"name": "copy", "key": "login"}}
    load["spec"]["containers"][0]["env"] = [{"name": "LOGIN", "valueFrom": reference}]
    run.api.objects["copy"] = {"data": {"login": base64.b64encode(b"ann:Mk7Tenant").decode()}}
    run.put(pod, "Mk7Server Mk7Tenant")
    run.put(load, "not part of the system")
    run.start()
    assert await run.finish() == {("web-0", 0): [f"{PLACEHOLDER} {PLACEHOLDER}"]}


def _use_in(kind: str, **container: Any) -> dict[str, Any]:
    return {kind: [{"name": "helper", **container}]}


VARIABLE = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "mail", "key": "key"}}}
USES = {
    "env of an init container": _use_in("initContainers", env=[VARIABLE]),
    "envFrom of an ephemeral one": _use_in("ephemeralContainers", envFrom=[{"secretRef": {"name": "mail"}}]),
    "volume": {"volumes": [{"name": "a", "secret": {"secretName": "mail"}}]},
    "projection": {"volumes": [{"name": "a", "projected": {"sources": [{"secret": {"name": "mail"}}]}}]},
}


@pytest.mark.parametrize("use", USES)
async def test_a_secret_is_masked_however_the_pod_gets_it(run: Run, use: str) -> None:
    pod = build_pod()
    pod["spec"] |= USES[use]
    run.api.objects["mail"] = {"data": {"key": base64.b64encode(b"Mk7Mailer").decode()}}
    run.put(pod, "GET /v1/Mk7Mailer/send")
    run.start()
    assert await run.finish() == {("web-0", 0): [f"GET /v1/{PLACEHOLDER}/send"]}
    assert run.collector.list_secret_values() == ["Mk7Mailer"]


@pytest.mark.parametrize("is_optional", [False, True])
async def test_a_pod_whose_secret_cannot_be_read_leaves_no_text(run: Run, is_optional: bool) -> None:
    pod = build_pod()
    pod["spec"]["volumes"] = [{"name": "a", "secret": {"secretName": "gone", "optional": is_optional}}]
    run.put(pod, "Mk7Mailer")
    run.put(build_pod("web-1"), "harmless")
    run.start()
    assert (("web-0", 0) in (logs := await run.finish()), logs["web-1", 0]) == (is_optional, ["harmless"])
    assert run.withheld == (() if is_optional else (WithheldLogs("secretUnreadable", ("web-0",)),))
    assert read_responses(run.directory).withheld == (None if is_optional else "secretUnreadable")
