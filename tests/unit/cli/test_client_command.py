"""`faultlab client`, and `faultlab run --client`, as far as they need no world."""

from pathlib import Path

import pytest

from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.errors import CliError
from faultlab_cli.own_client.check import guess_workload, parse_members, remove_faults
from faultlab_cli.own_client.new import write_starter
from faultlab_cli.simulated.admission import Admission


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    write_starter("log", tmp_path)
    return tmp_path


def _manifest(client: str = "client.py", **options):
    request = RunRequest(Path("scenario.yaml"), clients=(Path(client),), **options)
    return apply_request(request.load()[0], request).document


def test_new_overwrites_nothing(project):
    (project / "scenario.yaml").unlink()
    with pytest.raises(CliError, match="exists already"):
        write_starter("set", project)
    assert not (project / "scenario.yaml").exists()
    assert guess_workload(project / "client.py") == "log"


@pytest.mark.slow
def test_a_client_travels_with_its_modules_variables_and_secrets(project):
    (project / "mine.py").write_text("import helper\nclass Client: ...\n")
    (project / "helper.py").write_text("TOPIC = 'lab'\n")
    (project / "locust.conf").write_text("tags = a\n")
    document = _manifest("mine.py", settings=("load.client.env.ACKS=1",), secrets=("login",))
    assert document["spec"]["load"]["client"] == {
        "inline": (project / "mine.py").read_text(),
        "path": "mine.py",
        "files": {"helper.py": "TOPIC = 'lab'\n"},
        "requirements": ["redis"],
        "env": {"ACKS": "1"},
        "secrets": [{"name": "login"}],
    }
    Admission("faultlab").admit(document)


@pytest.mark.slow
def test_check_keeps_the_store_and_the_load_and_leaves_the_faults_out(project):
    del project
    whole = _manifest()
    short = Admission("faultlab").admit(remove_faults(whole))["spec"]
    assert (short["timeline"], len(short["systems"])) == ([], 2)
    assert short["load"]["client"]["inline"] == whole["spec"]["load"]["client"]["inline"]


def test_a_client_needs_a_scenario_with_a_workload(project):
    del project
    with pytest.raises(CliError, match=r"write spec\.load\.workload"):
        _manifest(settings=("load.workload=null",))
    with pytest.raises(CliError, match=r"--client absent\.py"):
        _manifest("absent.py")


@pytest.mark.parametrize("option", ["redis", ":1", "a:0", "a:70000", "a:²"])
def test_a_member_needs_a_host_and_a_port(option):
    with pytest.raises(CliError, match="write HOST:PORT"):
        parse_members([option])


def test_a_syntax_error_without_a_line_names_none(project):
    (project / "client.py").write_bytes(b"class Client: ...\0")
    with pytest.raises(CliError, match="null bytes") as raised:
        guess_workload(project / "client.py")
    assert "None" not in str(raised.value)
