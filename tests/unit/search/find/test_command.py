"""`faultlab find` reads its argument and options, and shows its plan before it touches a namespace."""

import json

import pytest
import yaml
from typer.testing import CliRunner

from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.validation.destination import Destination
from faultlab_cli.world import contexts
from faultlab_search.find.location import is_scenario_argument, locate_subject
from faultlab_search.find.source import read_source, select_repeated_settings

from tests.support.sentences import assert_mentions
from tests.unit.search.discovery.objects import app as deployment
from tests.unit.search.find.fakes import SHOP


def serve(cluster, namespace, objects):
    cluster.answers[f"/api/v1/namespaces/{namespace}"] = {"metadata": {"name": namespace}}
    for kind, group in (
        ("Deployment", "apis/apps"),
        ("StatefulSet", "apis/apps"),
        ("Service", "api"),
        ("Pod", "api"),
    ):
        items = [manifest for manifest in objects if manifest["kind"] == kind]
        cluster.answers[f"/{group}/v1/namespaces/{namespace}/{kind.lower()}s"] = {"items": items}


@pytest.fixture
def shop(cluster, monkeypatch):
    """The shop with a worker that no manifest links to anything, in a namespace that allows no faults."""
    serve(cluster, "shop", [*SHOP, deployment("mailer")[0]])
    monkeypatch.setattr(contexts, "connect_existing", lambda *_, **__: cluster.kube())
    return cluster


def find(*arguments):
    return CliRunner().invoke(app, ["find", *arguments], env={"COLUMNS": "200"})


def test_a_dry_run_prints_the_plan_and_only_reads(shop):
    result = find("shop", "--dry-run")
    assert result.exit_code == 0, result.exception
    assert_mentions(
        result.output,
        "each link",
        "database: longOutage, pause",
        "mailer: ",
        "replace only if another workload calls it",
        "--allow-data-loss",
        "faultlab.dev/chaos=enabled",
    )
    assert_mentions(result.output, "at most 50", "6 faults to screen", "Advice: With one replica")
    assert {request.method for request in shop.asked} == {"GET"}


@pytest.mark.usefixtures("shop")
def test_a_dry_run_can_print_its_experiments_as_json():
    experiments = json.loads(find("shop", "--dry-run", "-o", "json").stdout)["experiments"]
    assert ("kill", "database") in [(experiment["shape"], experiment["target"]) for experiment in experiments]


def test_a_namespace_without_consent_gets_the_plan_and_no_run(shop):
    result = find("shop")
    assert_mentions(str(result.exception), "does not allow faults")
    assert (result.exception.code, "database: longOutage, pause" in result.output) == (2, True)
    assert {request.method for request in shop.asked} == {"GET"}


@pytest.mark.parametrize(
    ("arguments", "fact"),
    [
        (["shop", "--budget", "ten"], "--budget"),
        (["shop", "--budget", "1s"], "--budget"),
        (["shop", "-n", "other"], "-n"),
        (["shop", "--include", "data"], "--include"),
        (["shop", "--protect", "queue"], "--protect queue"),
        (["shop", "--optional", "queue"], "--optional queue: expected a workload"),
        (["shop", "--optional", "web"], "--optional: expected a dependency"),
        (["shop", "--set", "load.users=0"], "load.users"),
        (["shop", "--service", "cache", "--locustfile", "locustfile.py"], "--locustfile is for a service"),
        (["elsewhere"], "no namespace elsewhere"),
        (["retry-storm", "--service", "web"], "--service"),
        (["missing.yaml"], "missing.yaml"),
    ],
)
@pytest.mark.usefixtures("shop")
def test_bad_arguments_are_errors_with_exit_code_2(arguments, fact):
    error = find(*arguments).exception
    assert isinstance(error, CliError)
    assert (error.code, fact in str(error)) == (2, True), error


def read_without_timeline(tmp_path, name, *settings, **spec):
    scenario = yaml.safe_load(SCENARIOS.read_text(name))
    del scenario["spec"]["timeline"]
    scenario["spec"] |= spec
    file = tmp_path / "scenario.yaml"
    file.write_text(yaml.safe_dump(scenario))
    return read_source(RunRequest(file, settings=settings), Destination())


def test_an_expected_anomaly_becomes_its_check_and_settings_stay_out_of_the_reproducer(tmp_path):
    source = read_without_timeline(tmp_path, "retry-storm", "load.users=7")
    assert source.spec["expect"][0] == {"check": "amplification", "atMost": "1.5"}
    assert (source.spec["load"]["users"], source.written["spec"]["load"]["users"]) == (7, 12)
    secrets = ["load.locustfile.env={DB_PASSWORD: hunter2abc}", "env.API_TOKEN=swordfish"]
    assert select_repeated_settings(secrets, source.applied) == [
        "load.locustfile.env=VALUE",
        "env.API_TOKEN=VALUE",
    ]
    settings = ["load.users=7", "expect.0.atMost=2", "timeout=9m"]
    assert select_repeated_settings(settings, source.applied) == ["load.users=7"]


@pytest.mark.parametrize(("name", "printed"), [("DB_PASSWORD", "VALUE"), ("COLOUR", "teal")])
def test_a_secret_that_is_set_by_its_index_is_not_repeated(name, printed):
    path = "systems.0.spec.template.spec.containers.0.env.0.value"
    pod = {"containers": [{"env": [{"name": name, "value": "teal"}]}]}
    applied = {"spec": {"systems": [{"spec": {"template": {"spec": pod}}}]}}
    assert select_repeated_settings([f"{path}=teal"], applied) == [f"{path}={printed}"]


@pytest.mark.slow
def test_anomalies_of_stale_reads_and_of_settings_become_checks_that_a_scenario_may_expect(tmp_path):
    written = read_without_timeline(tmp_path, "etcd-serializable-reads")
    assert [entry["check"] for entry in written.spec["expect"]][:2] == ["freshReads", "sequential"]
    changed = read_without_timeline(tmp_path, "etcd-leader-partition", "expect=[{anomaly: staleRead}]")
    assert changed.spec["expect"] == [{"check": "freshReads"}]


def test_a_namespace_goes_before_a_scenario_of_the_library(cluster):
    destination = Destination(cluster.kube)
    cluster.answers["/api/v1"] = {
        "resources": [{"name": "namespaces", "kind": "Namespace", "namespaced": False, "verbs": ["get"]}]
    }
    assert is_scenario_argument("retry-storm", destination)
    serve(cluster, "retry-storm", [])
    assert not is_scenario_argument("retry-storm", destination)


def test_a_mistake_in_the_file_is_reported_before_anything_starts(tmp_path):
    with pytest.raises(CliError, match=r"scenario.yaml:\d+: spec.expect\[0\].check"):
        read_without_timeline(tmp_path, "retry-storm", expect=[{"check": "noSuchCheck"}])


def test_a_files_system_is_created_per_run_unless_its_selector_matches_running_pods(tmp_path, cluster):
    source = read_without_timeline(tmp_path, "retry-storm")
    subject = locate_subject(cluster.kube(), "ns", source, has_one_user=True)
    assert (subject.is_created_per_run, subject.front.name, len(subject.members)) == (True, "catalog", 2)
    serve(
        cluster,
        "ns",
        [manifest for manifest in source.spec["systems"] if manifest["metadata"]["name"] == "stock"],
    )
    subject = locate_subject(cluster.kube(), "ns", source, has_one_user=True)
    assert (subject.is_created_per_run, subject.front.name, len(subject.members)) == (False, "catalog", 2)
