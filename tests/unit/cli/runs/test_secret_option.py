"""`faultlab run --secret`."""

from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.errors import CliError


def scenario(**load: Any) -> dict[str, Any]:
    system = {"kind": "ExistingSystem", "name": "shop"}
    return {"metadata": {"name": "drill"}, "spec": {"load": {"system": system, **load}}}


def test_the_options_follow_the_secrets_of_the_manifest() -> None:
    request = RunRequest(Path("drill.yaml"), secrets=("all", "api/TOKEN", "DB_PASSWORD=db/password"))
    written = scenario(locustfile={"inline": "code", "secrets": [{"name": "first"}]})
    for _ in range(2):  # As for each alternative of a scenario.
        assert apply_request(written, request).document["spec"]["load"]["locustfile"]["secrets"] == [
            {"name": "first"},
            {"name": "all"},
            {"name": "api", "key": "TOKEN"},
            {"name": "db", "key": "password", "variable": "DB_PASSWORD"},
        ]
    assert request.source[-1] == "--secret=DB_PASSWORD=db/password", "a verdict's commands repeat it"


def test_a_file_of_the_command_line_gets_them(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("locustfile.py").write_text("import locust\n")
    request = RunRequest(Path("drill.yaml"), locustfiles=(Path("locustfile.py"),), secrets=("all",))
    own = apply_request(scenario(), request).document["spec"]["load"]["locustfile"]
    assert (own["inline"], own["secrets"]) == ("import locust\n", [{"name": "all"}])


def test_a_variable_from_a_secret_is_not_reported_as_missing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SHOP_TOKEN", "a")
    monkeypatch.setenv("SHOP_KEY", "b")
    Path("load.py").write_text("import os\nprint(os.environ['SHOP_TOKEN'], os.environ['SHOP_KEY'])\n")
    lines: list[str] = []
    request = RunRequest(
        Path("a"), locustfiles=(Path("load.py"),), secrets=("SHOP_TOKEN=a/b",), notify=lines.append
    )
    apply_request(scenario(), request)
    assert [line.partition(".")[0] for line in lines if "Not sent" in line] == ["Not sent: SHOP_KEY"]


@pytest.mark.parametrize("option", ["", "TOKEN=marker", "Marker!", "a/", "=a/b", "a/b/marker", "1=a/marker"])
def test_a_malformed_option_is_refused_and_not_repeated(option: str) -> None:
    with pytest.raises(CliError, match="VARIABLE=SECRET/KEY") as error:
        apply_request(scenario(locustfile={"inline": "code"}), RunRequest(Path("a"), secrets=(option,)))
    assert "marker" not in str(error.value).lower()


def test_a_load_without_a_locust_file_takes_none() -> None:
    with pytest.raises(CliError, match="add --locustfile FILE"):
        apply_request(scenario(), RunRequest(Path("a"), secrets=("all",)))
