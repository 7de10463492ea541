"""What travels with a Locust file: its files are unpacked safely, and only the user's own settings hold."""

import json
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.locustfile.files import MAX_UNPACKED_BYTES, BadFiles, Files, pack
from faultlab.contract.locustfile.settings import LAB_SETTINGS, LAB_VARIABLES, BadSettings, read_settings
from faultlab.contract.users import UsersReport

from tests.support.platforms import needs_linux
from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

pytestmark = pytest.mark.slow

CONF = """
# a comment
[runtime]
a = 1
b: two words ; a comment
--c "quoted # text"
d
e  # a flag
f = [x, y]
g =
h = http://shop:80/#top
"""

ASK_LOCUST = """
import io, json, sys
import configargparse
from locust.argument_parser import get_parser

options = {
    name[2:]: action.env_var
    for action in get_parser()._actions for name in action.option_strings if name.startswith("--")
}
print(json.dumps([options, configargparse.DefaultConfigFileParser().parse(io.StringIO(sys.argv[1]))]))
"""

PROJECT = """
    import os

    from locust import HttpUser, constant, events, tag, task

    from common.paths import HOME
    from extra import WORD

    HOST, DATA = os.environ["LOCUST_HOST"], open("data/a.bin", "rb").read().hex()
    os.environ["LOCUST_MODE_WORKER"] = "true"

    @events.init_command_line_parser.add_listener
    def _(parser):
        parser.add_argument("--shop")

    class Buyer(HttpUser):
        wait_time = constant(0.02)

        @task
        def look(self):
            self.client.get(f"{HOST}{HOME}/{WORD}/{DATA}/{self.environment.parsed_options.shop}")

        @tag("destructive")
        @task(100)
        def wipe(self):
            self.client.get("/everything")

    class Other(HttpUser):
        @task
        def look(self):
            self.client.get("/other")
"""

PYTEST_STYLE = """
    import time

    def test_home(session):
        time.sleep(0.02)
        assert session.get("/broken").status_code == 200

    def test_fast(fastsession):
        time.sleep(0.02)
        fastsession.get("/fast")
"""


@pytest.mark.parametrize(
    ("files", "says"),
    [
        (Files({"../a": ""}), "not a path within"),
        (Files({"/etc/a": ""}), "not a path within"),
        (Files(packed={"a/../../b": pack(b"")}), "not a path within"),
        (Files({"a\0": ""}), "not a path within"),
        (Files({"a": "", "a/b": ""}), r"a is a file.*a/b"),
        (Files({"a": ""}, {"a": pack(b"")}), "in both"),
        (Files({"a": "", "b": "x" * 800_000}), "the largest are b, a"),
        (Files(packed={"a": "AAAA"}), "cannot be unpacked"),
        (Files(packed={"a": pack(b"some text")[:-8]}), "cannot be unpacked"),
    ],
)
def test_bad_files_are_refused(files: Files, says: str) -> None:
    with pytest.raises(BadFiles, match=says):
        list(files.iter_unpacked())


def test_all_files_together_unpack_to_no_more_than_the_limit() -> None:
    half = pack(bytes(MAX_UNPACKED_BYTES // 2))
    assert len(list(Files(packed={"a": half, "b": half}).iter_unpacked())) == 2
    with pytest.raises(BadFiles, match="c is too large"):
        list(Files(packed={"a": half, "b": half, "c": pack(b"x")}).iter_unpacked())


@needs_linux
def test_locust_reads_a_conf_alike_and_has_no_setting_that_was_not_decided() -> None:
    answer = subprocess.run([sys.executable, "-c", ASK_LOCUST, CONF], capture_output=True, check=True)
    options, theirs = json.loads(answer.stdout)
    ours = read_settings("locust.conf", CONF.encode())
    assert {**ours, "f": ["x", "y"]} == {name.removeprefix("--"): value for name, value in theirs.items()}
    users = {"tags", "exclude-tags", "config-users", "equal-weights", "loglevel", "profile", "otel"}
    assert options.keys() - LAB_SETTINGS == users
    options.setdefault("web-allowed-hosts", "LOCUST_WEB_ALLOWED_HOSTS")  # New in Locust 2.49.
    assert {options[name]: name for name in options.keys() - users if options[name]} == LAB_VARIABLES


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_conf_from_windows_loses_no_setting(encoding: str) -> None:
    assert read_settings("locust.conf", "tags = é\r\nb\r\n".encode(encoding)) == {"tags": "é", "b": "true"}


@pytest.mark.parametrize(
    ("name", "content", "says"),
    [
        ("locust.conf", b"a = 1\n= 2", "locust.conf, line 2"),
        ("locust.conf", b"exclude-tags = caf\xe9", "save the file as UTF-8"),
        ("pyproject.toml", b"[tool.locust", "not valid TOML"),
        ("pyproject.toml", b"[tool]\nlocust = 1", "must be a table"),
    ],
)
def test_a_configuration_that_cannot_be_read_is_refused(name: str, content: bytes, says: str) -> None:
    with pytest.raises(BadSettings, match=says):
        read_settings(name, content)


def test_a_project_runs_with_its_own_settings_and_without_the_labs(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    text = {
        "common/paths.py": "HOME = '/home'",
        "src/extra.py": "WORD = 'word'",
        "locustfiles/locust.conf": "expect-workers = 5\nexclude-tags = [destructive, slow]",
        "pyproject.toml": "[tool.locust]\nmaster = true\nrun-time = '1s'\nshop = 'old'",
    }
    (tmp_path / "files.json").write_bytes(msgspec.json.encode(Files(text, {"data/a.bin": pack(b"\0\xff")})))
    env = {"LOCUST_HOST": "http://shop.invalid", "LOCUST_USER_CLASSES": "Buyer", "PYTHONPATH": "src"}
    own = {"files": str(tmp_path / "files.json"), "place": "locustfiles/x.py", "env": env}
    with serving() as service:
        config = _config(
            tmp_path, service.server_port, PROJECT, {**own, "settings": {"shop": "né"}}, workers=2
        )
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, lambda status: status["ok"] >= 20)
    assert set(service.paths) == {"/home/word/00ff/n%C3%A9"}
    assert status["setAside"] == ["expect-workers", "master", "run-time", "LOCUST_HOST", "LOCUST_MODE_WORKER"]


def test_pytest_style_users_outlive_a_failed_assert(tmp_path: Path, unused_tcp_port: int) -> None:
    with (
        serving() as service,
        running(_config(tmp_path, service.server_port, PYTEST_STYLE), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda status: status["fail"] >= 10 and status["ok"] >= 10)
        assert set(_requests(base)) == {"GET /broken", "GET /fast"}


RAISES = """
    import time

    import requests
    from locust.exception import CatchResponseError

    def ask(session, name, path="/"):
        time.sleep(0.02)
        return session.get(path, name=name)

    def test_builtin(session):
        ask(session, "builtin")
        raise ConnectionError("the order was not stored")

    def test_of_requests(session):
        ask(session, "of requests")
        raise requests.HTTPError("a request that Locust did not see has failed")

    def test_of_locust(session):
        ask(session, "of locust")
        raise CatchResponseError("no order")

    def test_status(session):
        ask(session, "status", "/broken").raise_for_status()

    def test_fast_status(fastsession):
        ask(fastsession, "fast status", "/broken").raise_for_status()
"""


def test_a_pytest_style_test_may_raise_only_what_a_failed_request_has_recorded(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    with (
        serving() as service,
        running(_config(tmp_path, service.server_port, RAISES, users=5), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda status: status["ok"] + status["fail"] >= 100)
        _requests(base)
        last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    report = msgspec.convert(last["value"], UsersReport)
    assert {(exception.task, exception.type) for exception in report.exceptions} == {
        ("test_builtin", "ConnectionError"),
        ("test_of_requests", "HTTPError"),
        ("test_of_locust", "CatchResponseError"),
    }
    assert set(report.completed_tasks) == {"test_status", "test_fast_status"}
