"""The real load process with variables that came from a Secret."""

import base64
import io
import threading
import zipfile
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import Locustfile
from faultlab.load.service.own_file import prepare

from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _at_least, _config

pytestmark = pytest.mark.slow

CODE = """
    from locust import HttpUser, constant, events, task

    @events.init_command_line_parser.add_listener
    def _(parser):
        parser.add_argument("--api-token")
        parser.add_argument("--tenant", env_var="TENANT")

    class Visitor(HttpUser):
        wait_time = constant(0.02)

        @task
        def home(self):
            options = self.environment.parsed_options
            self.client.get(f"/{options.api_token}/{options.tenant}", name="home")
"""


def test_a_secret_sets_the_arguments_of_the_file_and_stays_off_the_page(
    tmp_path: Path, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOCUST_API_TOKEN", "marker-1")
    monkeypatch.setenv("TENANT", "marker-2")
    monkeypatch.setenv("FAULTLAB_SECRET_VARIABLES", "LOCUST_API_TOKEN,TENANT")
    own = {"settings": {"api-token": "of-the-manifest"}}
    with serving() as service:
        with running(_config(tmp_path, service.server_port, CODE, own, workers=2), unused_tcp_port) as base:
            wait_for_status(base, _at_least(8))
            page = fetch(f"{base}/")
        assert set(service.paths) == {"/marker-1/marker-2"}
    assert b"marker-" not in page


class _Index(BaseHTTPRequestHandler):
    """Has one package, for those who log in."""

    def do_GET(self) -> None:
        name, info = "shop_paths-1.0-py3-none-any.whl", "shop_paths-1.0.dist-info"
        body = io.BytesIO()
        if self.path.endswith(".whl"):
            with zipfile.ZipFile(body, "w") as wheel:
                wheel.writestr("shop_paths.py", "")
                wheel.writestr(f"{info}/METADATA", "Metadata-Version: 2.1\nName: shop-paths\nVersion: 1.0\n")
                wheel.writestr(
                    f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any"
                )
                wheel.writestr(f"{info}/RECORD", "")
        else:
            body.write(f'<a href="{name}">{name}</a>'.encode())
        is_known = self.headers.get("Authorization") == f"Basic {base64.b64encode(b'ada:marker').decode()}"
        self.send_response(200 if is_known else 401)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(body.getvalue())

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture
def index_url() -> Iterator[str]:
    with HTTPServer(("127.0.0.1", 0), _Index) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        yield f"http://ada:marker@127.0.0.1:{server.server_port}/simple"
        server.shutdown()
        thread.join()


@pytest.mark.parametrize("from_secret", [True, False])
def test_pip_uses_the_index_of_a_variable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, index_url: str, from_secret: bool
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)  # So that the path is restored afterwards.
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    monkeypatch.delenv("PIP_EXTRA_INDEX_URL", raising=False)
    monkeypatch.setenv("PIP_INDEX_URL", index_url if from_secret else (tmp_path / "default-index").as_uri())
    (tmp_path / "locustfile.py").write_text("import shop_paths")
    env = {} if from_secret else {"PIP_INDEX_URL": index_url}
    prepare(Locustfile(str(tmp_path / "locustfile.py"), ("shop-paths==1.0",), env=env), tmp_path / "data")
    assert (tmp_path / "data/packages/site/shop_paths.py").is_file()
