"""A manifest loses its secrets and nothing else, and runs again only once they are supplied."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml
from rich.console import Console

from faultlab.contract.locustfile.files import Files, pack
from faultlab.masking.manifests import describe_placeholder_problem, mask_manifest, omit_data_files
from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.alternatives.variants import apply_settings
from faultlab_cli.errors import CliError
from faultlab_cli.running.runner import RunTarget, open_world
from faultlab_cli.runs.locustfile import with_locustfile
from faultlab_operator.common.pod_problems import find_pod_problem
from faultlab_operator.report.side_by_side import build_setting_rows

from tests.support import ROOT
from tests.support.examples import EXAMPLE_MANIFESTS
from tests.support.markers import markers_in
from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged

DECLARES = 'parser.add_argument("--pin", is_secret=True)'


def of_load(**locustfile: Any) -> dict[str, Any]:
    return {"load": {"locustfile": locustfile}}


def of_container(**container: Any) -> dict[str, Any]:
    pod = {"containers": [{"name": "web", **container}]}
    return {"systems": [{"kind": "Deployment", "spec": {"template": {"spec": pod}}}]}


SECRET_LOCATIONS = {
    "load.locustfile.indexUrl": of_load(indexUrl="https://ci:Mk7Here@index.invalid/simple"),
    "load.locustfile.env.API_TOKEN": of_load(env={"API_TOKEN": "Mk7Here"}),
    "load.locustfile.env.DSN": of_load(env={"DSN": "host=db password=Mk7Here"}),
    "load.locustfile.env.LOCUST_PIN": of_load(inline=DECLARES, env={"LOCUST_PIN": "Mk7Here"}),
    "load.locustfile.settings.pin": of_load(
        packedFiles={"options.py": pack(DECLARES.encode())}, settings={"pin": "Mk7Here"}
    ),
    "load.locustfile.settings.code": of_load(configMap={"name": "unseen"}, settings={"code": "Mk7Here"}),
    "load.locustfile.inline": of_load(inline='DB = "postgres://app:Mk7Here@db"'),
    "load.locustfile.files.locust.conf": of_load(inline=DECLARES, files={"locust.conf": "pin: Mk7Here"}),
    "load.locustfile.packedFiles.a.json": of_load(packedFiles={"a.json": pack(b'{"password": "Mk7Here"}')}),
    "env.DB_PASSWORD": of_container(env=[{"name": "DB_PASSWORD", "value": "Mk7Here"}]),
    "systems.0.spec.template.spec.containers.0.args.1": of_container(args=["--password", "a Mk7Here"]),
    "systems.0.spec.template.spec.containers.0.args.0": of_container(args=["--password=a Mk7Here"]),
    "systems.0.spec.template.spec.containers.0.command.2": of_container(
        command=["sh", "-c", "TOKEN=Mk7Here serve"]
    ),
    "systems.0.data.api-key": {"systems": [{"kind": "ConfigMap", "data": {"api-key": "Mk7Here"}}]},
}


@pytest.mark.parametrize("field", SECRET_LOCATIONS)
def test_a_secret_becomes_a_placeholder_that_is_refused_by_name(field: str) -> None:
    spec = SECRET_LOCATIONS[field]
    assert markers_in(json.dumps(spec)) == {"Mk7Here"}
    assert describe_placeholder_problem(spec) == ""
    stored = mask_manifest(spec)
    assert markers_in(json.dumps(stored)) == set()
    assert mask_manifest(stored) == stored
    scenario = {"metadata": {"name": "again"}, "spec": stored}
    with pytest.raises(CliError) as refused, open_world([scenario], RunTarget(), Console()):
        pass
    assert_mentions(str(refused.value), field, "--set FIELD=VALUE")
    assert "--secret NAME" in str(refused.value)
    assert "replace __MASKED__" in str(refused.value)


def test_the_load_says_which_of_its_settings_are_secret() -> None:
    spec = of_load(configMap={"name": "unseen"}, settings={"pin": "1234", "shop": "lamps", "tags": "buy"})
    before, after = (
        mask_manifest(spec, secret_options)["load"]["locustfile"]["settings"]
        for secret_options in (None, ["--pin"])
    )
    assert before == {"pin": PLACEHOLDER, "shop": PLACEHOLDER, "tags": "buy"}
    assert after == {"pin": PLACEHOLDER, "shop": "lamps", "tags": "buy"}


def test_repetitions_are_masked_and_need_no_value() -> None:
    spec = of_load(env={"API_TOKEN": "Mk7Here"}) | {
        "title": "With Mk7Here",
        "invocation": {"set": ["load.locustfile.env.API_TOKEN=Mk7Here"], "source": ["--secret=login"]},
        "expect": [{"endpoint": "GET /Mk7Here", "preventedBy": "env.PASSWORD=Mk7Other"}],
    }
    applied = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps({"spec": spec})}
    stored = mask_manifest({"metadata": {"name": "a", "annotations": applied}, "spec": spec})
    assert markers_in(json.dumps(stored)) == set()
    assert stored["spec"]["invocation"]["source"] == ["--secret=login"]
    assert (
        describe_placeholder_problem(apply_settings(stored, ["load.locustfile.env.API_TOKEN=new"])["spec"])
        == ""
    )


def test_locust_conf_supplies_a_masked_setting(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("locustfile.py").write_text("import locust")
    Path("locust.conf").write_text("api-token = new\nshop = other")
    stored = {"spec": mask_manifest(of_load(inline="pass", settings={"api-token": "old", "shop": "lamps"}))}
    again = with_locustfile(stored, Path("locustfile.py"))
    assert again["spec"]["load"]["locustfile"]["settings"] == {"api-token": "new", "shop": "lamps"}


def test_a_secret_may_supply_variables_but_no_code() -> None:
    own = {"secrets": [{"name": "login", "key": "token"}], "env": {"API_TOKEN": "old"}}
    stored = mask_manifest(of_load(**own))
    assert stored["load"]["locustfile"]["secrets"] == own["secrets"]
    assert describe_placeholder_problem(stored) == ""
    assert "inline" in describe_placeholder_problem(mask_manifest(of_load(**own, inline='TOKEN = "old"')))


def test_a_password_that_is_also_a_name_spoils_nothing_else() -> None:
    def spec(password: str) -> dict[str, Any]:
        env = [{"name": "DB_PASSWORD", "value": password}, {"name": "DB_HOST", "value": "bookshop"}]
        return of_container(image="bookshop:1", env=env) | {"title": "The bookshop loses a pod"}

    assert mask_manifest(spec("bookshop")) == spec(PLACEHOLDER)


def test_the_labs_own_scenarios_and_examples_have_nothing_to_mask() -> None:
    files = [*(ROOT / "chaos" / "scenarios").glob("*.yaml"), *EXAMPLE_MANIFESTS]
    assert len(files) > 50
    for file in files:
        documents = list(yaml.load_all(file.read_text(), Loader=yaml.CSafeLoader))
        assert mask_manifest(documents) == documents, file


def test_a_comparison_with_an_earlier_releases_run_shows_no_secret() -> None:
    old = of_load(env={"API_TOKEN": "Mk7Here", "SHOP": "a"})
    rows = build_setting_rows([old, mask_manifest(of_load(env={"API_TOKEN": "Mk7Other", "SHOP": "b"}))])
    assert [row.texts for row in rows] == [["a", "b"]]


def test_a_crashed_containers_last_line_is_masked() -> None:
    container = {"name": "web", "env": [{"name": "DB_PASSWORD", "value": "Mk7Here"}]}
    ended = {"exitCode": 1, "message": "cannot log in with Mk7Here"}
    status = {"containerStatuses": [{"name": "web", "restartCount": 1, "state": {"terminated": ended}}]}
    problem = find_pod_problem(
        {"metadata": {"name": "web-0"}, "spec": {"containers": [container]}, "status": status}
    )
    assert problem is not None
    assert f"(cannot log in with {PLACEHOLDER})" in problem.message


def test_an_error_does_not_repeat_the_secret_of_a_mistyped_option() -> None:
    setting = "env.DB_PASWORD_TOKEN=Mk7Here"
    assert f"env.DB_PASWORD_TOKEN={PLACEHOLDER}'" in str(CliError(f"{setting!r} is unknown"))
    with pytest.raises(CliError, match="DB_PASWORD_TOKEN") as refusal:
        apply_settings({"spec": {}}, [setting])
    assert "Mk7Here" not in str(refusal.value)


def test_an_earlier_releases_run_keeps_its_verdict_and_loses_its_secret(tmp_path: Path) -> None:
    """The run's history has the real name of each request, so its expectations must keep that name."""
    endpoint = "GET /cart?token=abc"
    expect = f'{{check: errorRate, during: fault, atMost: "0.05", endpoint: "{endpoint}"}}'
    made = service_run(lambda *_: OK, expect, habits={0: endpoint})
    made.record.spec["load"]["locustfile"] = {"inline": "pass", "env": {"API_TOKEN": "Mk7Here"}}
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Pass"
    assert markers_in(json.dumps(verdict.settings)) == set()


def with_users(table: str) -> dict[str, Any]:
    files = {"load.py": "pass", "locust.conf": "tags = a", "data/users.csv": table}
    return {"path": "load.py", "files": files, "packedFiles": {"data/more.json": pack(table.encode())}}


def test_a_run_keeps_the_loads_code_but_not_its_data_files(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, '{check: errorRate, during: fault, atMost: "0.05"}')
    made.record.spec["load"]["locustfile"] = with_users("alice,Mk7Here")
    verdict = judged(made, tmp_path)
    kept = verdict.settings["load"]["locustfile"]
    contents = dict(Files(kept["files"], kept["packedFiles"]).iter_unpacked())
    assert verdict.verdict == "Pass"
    assert (contents["load.py"], contents["locust.conf"]) == (b"pass", b"tags = a")
    assert contents["data/users.csv"] == contents["data/more.json"]
    assert contents["data/users.csv"].startswith(f"{PLACEHOLDER} 13 bytes".encode())
    assert_mentions(describe_placeholder_problem(verdict.settings), "users.csv", "more.json", "--locustfile")


def test_a_comparison_tells_whether_a_data_file_has_changed_also_since_an_earlier_release() -> None:
    old = of_load(**with_users("alice,Mk7Here"))
    assert build_setting_rows([old, omit_data_files(old)]) == []
    rows = build_setting_rows([old, omit_data_files(of_load(**with_users("alice,Mk7Else")))])
    assert (len(rows), markers_in(str(rows))) == (2, set())


def test_expectations_keep_distinct_endpoints() -> None:
    spec = {"expect": [{"endpoint": f"GET /?token={token}"} for token in "aba"]}
    name = f"GET /?token={PLACEHOLDER}"
    assert [expectation["endpoint"] for expectation in mask_manifest(spec)["expect"]] == [
        name,
        f"{name}~2",
        name,
    ]
    assert mask_manifest(mask_manifest(spec)) == mask_manifest(spec)


def test_the_endpoints_of_timeouts_are_numbered_after_those_of_expectations() -> None:
    timeouts = [{"endpoint": f"GET /?token={token}"} for token in "ba"]
    found = mask_manifest({"endpointTimeouts": timeouts, "expect": timeouts[1:]})["endpointTimeouts"]
    name = f"GET /?token={PLACEHOLDER}"
    assert [timeout["endpoint"] for timeout in found] == [f"{name}~2", name]


def test_a_refusal_names_every_variable_however_many_files_there_are() -> None:
    files = {f"{number}.txt": PLACEHOLDER for number in range(30)}
    env = {f"TOKEN_{number}": PLACEHOLDER for number in range(12)}
    problem = describe_placeholder_problem(of_load(files=files, env=env, secrets=[{"name": "login"}]))
    assert [name for name in env if f"env.{name}," not in problem] == []
    assert "files.19.txt and 10 more" in problem


def test_only_what_the_secrets_have_is_left_to_them() -> None:
    own = {"env": {"A": PLACEHOLDER}, "settings": {"api-token": PLACEHOLDER}, "indexUrl": PLACEHOLDER}
    spec = of_load(**own, secrets=[{"name": "login"}])
    assert describe_placeholder_problem(spec, from_secrets=["A", "LOCUST_API_TOKEN", "PIP_INDEX_URL"]) == ""
    problem = describe_placeholder_problem(spec, from_secrets=["LOCUST_API_TOKEN", "PIP_INDEX_URL"])
    assert "in load.locustfile.env.A. Give" in problem
