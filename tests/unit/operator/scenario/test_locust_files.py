"""What Locust says of a load is kept with its run, as far as it can be had."""

from importlib.util import find_spec
from pathlib import Path
from unittest.mock import Mock

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.runs import RunMasker
from faultlab_operator.members.loads import LoadsHub
from faultlab_operator.scenario.collection import locust_files
from faultlab_operator.scenario.collection.locust_files import make_standalone, save_locust_files

from tests.support.markers import markers_in

POD = {"metadata": {"name": "web"}, "spec": {"env": [{"name": "DB_PASSWORD", "value": "Mk7Server"}]}}
MASKER = RunMasker(ManifestSecrets({}), [POD])


async def test_each_file_is_kept_unless_it_is_too_long_or_not_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(locust_files, "MAX_FILE_BYTES", 100)

    async def answer(request: web.Request) -> web.Response:
        sizes = {"/stats/report": 101, "/stats/requests/csv": 100}
        if request.path not in sizes:
            raise web.HTTPNotFound
        return web.Response(body=b"x" * sizes[request.path])

    app = web.Application()
    app.add_routes([web.get("/{path:.*}", answer)])
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    async with aiohttp.ClientSession() as http:
        hub = LoadsHub(http, port=runner.addresses[0][1])
        hub.follow("lab", "demo", "127.0.0.1")
        await save_locust_files(hub, "lab", "demo", tmp_path, MASKER)
        await save_locust_files(hub, "lab", "gone", tmp_path, MASKER)
        await hub.close()
    await runner.cleanup()
    assert _sizes(tmp_path) == {"locust-requests.csv": 100}


def _sizes(folder: Path) -> dict[str, int]:
    return {file.name: file.stat().st_size for file in folder.iterdir()}


def test_the_report_of_this_version_of_locust_can_stand_alone() -> None:
    locust = find_spec("locust")  # not imported: that patches everything for gevent
    assert locust is not None
    assert locust.origin is not None
    page = Path(locust.origin).with_name("webui").joinpath("dist", "report.html").read_bytes()
    kept = make_standalone(page)
    assert b'rel="shortcut icon"' in page
    assert b'rel="shortcut icon"' not in kept
    assert b'defineProperty(window, "localStorage"' in kept.partition(b"</script>")[0]


async def test_the_tables_that_are_kept_have_no_formulas(tmp_path: Path) -> None:
    """The tables are safe even if the load's own image or code serves them unescaped."""

    async def answer(_: web.Request) -> web.Response:
        return web.Response(body=b"Name,Count\r\n=1+1,2\r\n")

    app = web.Application()
    app.add_routes([web.get("/{path:.*}", answer)])
    async with TestServer(app) as server, aiohttp.ClientSession() as http:
        hub = LoadsHub(http, port=server.port or 0)
        hub.follow("lab", "demo", server.host)
        await save_locust_files(hub, "lab", "demo", tmp_path, MASKER)
        await hub.close()
    for name in ("locust-requests.csv", "locust-failures.csv"):
        assert (tmp_path / name).read_bytes() == b"Name,Count\r\n'=1+1,2\r\n"


async def test_the_files_that_are_kept_have_no_secret_of_a_pod(tmp_path: Path) -> None:
    async def fetch_page(_namespace: str, _name: str, path: str, **_: object) -> bytes:
        if "report" in path:
            return b'<script>window.templateArgs = {"failures": [{"error": "seen Mk7Server"}]}</script>'
        return b"Name,Error\r\n/a,seen Mk7Server\r\n" if "csv" in path else b"seen Mk7Server\n"

    await save_locust_files(Mock(fetch_page=fetch_page), "lab", "demo", tmp_path, MASKER, with_log=True)
    texts = _read_texts(tmp_path)
    assert len(texts) == 4
    assert all("seen __MASKED__" in text and not markers_in(text) for text in texts)


def _read_texts(folder: Path) -> list[str]:
    return [file.read_text() for file in folder.iterdir()]
