"""A load with the user's own client: its manifest, its login, its system's leader, and its scenario."""

from collections.abc import AsyncIterator
from types import SimpleNamespace
from typing import Any, cast

import msgspec
import pytest
import yaml

from faultlab.contract.load import LoadConfig, LoadStatus, LoadWindow
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.contract.run import find_leader
from faultlab.masking.manifests import describe_placeholder_problem, mask_manifest
from faultlab_cli.errors import CliError
from faultlab_cli.own_client.new import render_starter_files
from faultlab_cli.simulated.admission import Admission
from faultlab_operator.loads.resource import LoadTestSpec
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems.existing.own_client import ClientReader, infer_leader
from faultlab_operator.systems.existing.resource import ExistingSystemSpec

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab
from tests.unit.operator.loads.test_secrets import ENABLED, LOGIN, SYSTEM, make_secret, variables_of
from tests.unit.operator.scenario.simulated_world import spec as scenario_spec
from tests.unit.operator.scenario.test_steady_phases import lasted, run
from tests.unit.operator.systems.existing import test_service as shop

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]

STORE = {"selector": {"matchLabels": {"app": "shop"}}, "speaks": "client", "port": 4222}
LOAD = {"system": SYSTEM, "workload": "set", "client": {"inline": "code"}}
FIRST, SECOND = "db-5d9c-aaaaa", "db-5d9c-bbbbb"


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        shop.make_pod(made, "db", "aaaaa")
        shop.make_pod(made, "db", "bbbbb")
        yield made


def _reason(lab: Lab) -> Any:
    return lab.condition("LoadTest", "mine", "Ready").get("reason")


async def test_the_login_of_somebody_elses_system_reaches_a_client_only_if_it_opts_in(lab: Lab) -> None:
    make_secret(lab, "theirs", LOGIN, labels={})
    lab.apply("ExistingSystem", "shop", STORE | {"credentials": {"secretName": "theirs"}})
    lab.apply("LoadTest", "mine", LOAD)
    await until(lambda: _reason(lab) == "SecretNotEnabled")
    assert lab.get("Pod", "mine-load") is None
    await lab.services.kube.patch("Secret", NAMESPACE, "theirs", {"metadata": {"labels": ENABLED}})
    pod = await until(lambda: lab.get("Pod", "mine-load"))
    assert variables_of(lab)["FAULTLAB_PASSWORD"] == "marker"
    assert "theirs" not in str(pod or lab.get("Pod", "mine-load"))
    data = (lab.get("ConfigMap", "mine-load-config") or {})["data"]
    config = msgspec.json.decode(data["config.json"], type=LoadConfig)
    assert config.client is not None
    assert (config.login_dir, config.locustfile, config.client.code.place) == (None, None, "client.py")


async def test_a_system_that_speaks_client_gets_no_other_load(lab: Lab) -> None:
    lab.apply("ExistingSystem", "shop", STORE)
    lab.apply("LoadTest", "mine", {"system": SYSTEM, "locustfile": {"inline": "code"}})
    await until(lambda: _reason(lab) == "WrongProtocol")


async def test_the_leader_is_whom_the_load_names_if_that_is_a_member(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab.apply("ExistingSystem", "shop", STORE)
    lab.apply("LoadTest", "mine", LOAD)
    await until(lambda: lab.get("Pod", "mine-load"))
    window = LoadWindow(0, 0, 0, 0, 0, None, None)
    for views, leader in [
        ({FIRST: SECOND, SECOND: SECOND}, SECOND),
        ({SECOND: FIRST}, FIRST),
        ({FIRST: "a-stranger", SECOND: None}, None),
    ]:
        status = LoadStatus("mine", "running", 0, 0, 0, 0, 1, window, 0, "", 0, leaders=dict(views))
        monkeypatch.setattr(lab.services.loads, "get_status", lambda *_, status=status: status)
        seen = await lab.services.members.refresh(shop.KEY)
        assert find_leader(seen) == leader
        assert all(view.status and view.status.ready == bool(leader) for view in seen.values())


async def test_a_restarted_leader_does_not_lead_again_before_it_is_ready(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reader = ClientReader(ExistingSystemSpec.model_validate(STORE), shop.KEY, cast("Any", None))
    load = SimpleNamespace(leaders={FIRST: FIRST}, phase="running")
    monkeypatch.setattr(reader, "_find_reporting_load", lambda: load)
    roles = []
    for started_at, ready in [
        ("1", True),
        ("1", False),
        ("2", False),
        ("2", False),
        ("2", True),
        ("2", False),
    ]:
        reader.pods = {FIRST: cast("Any", SimpleNamespace(ready=ready, started_at=started_at, image="db"))}
        roles.append((await reader.fetch_status(FIRST, "")).role)
    assert roles == ["leader", "leader", None, None, "leader", "leader"]


def test_a_member_that_takes_itself_for_the_leader_is_believed() -> None:
    views = {"a": "a", "b": "c", "c": "c"}
    assert [infer_leader(member, views) for member in "abcd"] == ["a", "c", "c", None]


@pytest.mark.parametrize(
    ("workload", "mix", "weights"),
    [
        ("set", {}, {"add": 98, "read": 2}),
        ("set", {"add": 50, "read": 50}, {"add": 50, "read": 50}),
        ("set", {"read": 0}, {"add": 98, "read": 0}),
        ("queue", {"dequeue": 0}, {"enqueue": 55, "dequeue": 0}),
        ("register", {"read": 10}, {"read": 10, "write": 50, "cas": 0}),
        ("list-append", {"read": 5}, {"txn": 80, "read": 5}),
    ],
)
def test_a_workload_has_its_own_mix_whose_weights_can_be_changed(
    workload: str, mix: dict[str, int], weights: dict[str, int]
) -> None:
    assert LoadTestSpec.model_validate(LOAD | {"workload": workload, "mix": mix}).weights == weights


def _scenario(workload: str = "set", **load: Any) -> dict[str, Any]:
    document: dict[str, Any] = yaml.safe_load(render_starter_files(workload)["scenario.yaml"])
    document["spec"]["load"] |= {"client": {"inline": "code"}, **load}
    return document


@pytest.mark.parametrize("workload", CLIENT_WORKLOADS)
def test_a_scenario_without_expect_gets_the_checks_of_its_workload(workload: str) -> None:
    document = _scenario(workload)
    written = document["spec"].pop("expect")
    scenario = Scenario.parse(Admission("faultlab").admit(document))
    assert [expectation.wire() for expectation in scenario.spec.expectations] == written
    assert find_unsupported_expectations(scenario) == []


@pytest.mark.parametrize(
    ("load", "refusal"),
    [
        ({"mix": {"enqueue": 5}}, "an operation of another workload"),
        ({"mix": {"append": 5}}, "an operation of another workload"),
        ({"client": {"requirements": ["redis"]}}, "a client has one source"),
        ({"client": {"inline": "code", "finalReadTimeout": "1h"}}, "at most 10m"),
        ({"locustfile": {"inline": "code"}}, r"not apply.*own client"),
    ],
)
def test_what_makes_no_sense_for_a_client_is_refused(load: dict[str, Any], refusal: str) -> None:
    with pytest.raises(CliError, match=refusal):
        Admission("faultlab").admit(_scenario(**load))


def test_a_check_or_a_protocol_that_does_not_fit_is_refused_before_anything_is_deployed() -> None:
    document = _scenario()
    document["spec"]["expect"] = [{"anomaly": "nonLinearizable"}]
    assert "set cannot show linearizable" in find_unsupported_expectations(Scenario.parse(document))[0]
    document["spec"]["systems"][1]["spec"]["speaks"] = "redis"
    assert "speaks: client" in find_unsupported_expectations(Scenario.parse(document))[0]


def test_a_clients_secrets_are_masked_in_the_stored_manifest() -> None:
    client = {"inline": 'PASSWORD = "marker-1x"', "env": {"DB_TOKEN": "marker-2x"}}
    stored = mask_manifest(_scenario(client=client)["spec"])
    assert "marker" not in str(stored)
    assert "--client FILE" in describe_placeholder_problem(stored)


@pytest.mark.parametrize(("reads_s", "is_late"), [(100, False), (200, True)])
def test_setup_is_a_phase_and_the_final_reads_get_their_time(reads_s: int, is_late: bool) -> None:
    def status(world: Any) -> dict[str, Any]:
        steps = (("FinalRead", reads_s, "finishing", "finished"), ("Setup", 40, "starting", "running"))
        for name, seconds, during, after in steps:
            if began := world.progress.started_at(name):
                return {"phase": during if (world.now - began).total_seconds() < seconds else after}
        return {}

    load = LOAD | {"system": {"kind": "RaftCluster", "name": "demo"}}
    load["client"] = {"inline": "code", "finalReadTimeout": "1m"}
    world = run(scenario_spec(load=load), status)
    assert lasted(world, "Setup", "WarmUp") == pytest.approx(40, abs=1.1)
    assert any("final read took longer" in reason for reason in world.progress.reasons) == is_late
