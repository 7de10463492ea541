"""`faultlab sandbox` and `faultlab learn --web`: what their server refuses, and which link they open."""

import asyncio
import html
import json
import signal
import socket
import stat
from collections.abc import AsyncIterator, Coroutine
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit
from urllib.request import url2pathname

import aiohttp
import psutil
import pytest
import pytest_asyncio
from aiohttp.test_utils import TestClient, TestServer
from typer.testing import CliRunner

from faultlab_cli.docs import server
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.terminal import browser
from faultlab_course.cli.learn import progress, submission
from faultlab_course.cli.learn.web_server import TOKEN_HEADER, build_application
from faultlab_course.exercises import list_exercises

from tests.support.local_player import running_player
from tests.support.polling import until
from tests.support.sentences import assert_mentions

Client = TestClient[Any, Any]
TOKEN = "the-token"
WITH_TOKEN = {TOKEN_HEADER: TOKEN}
CHECK = "/learn/calls/exercise.check"
EXERCISE = list_exercises()[0]


@pytest_asyncio.fixture
async def client(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Client]:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    async with TestClient(TestServer(build_application(TOKEN))) as made:
        yield made


def make_marking_answer(mark: Path, then: str = EXERCISE.solution) -> dict[str, str]:
    """Returns an answer that writes its process's id into a file when it runs."""
    code = f"import os, pathlib\npathlib.Path({str(mark)!r}).write_text(str(os.getpid()))\n{then}"
    return {"name": EXERCISE.name, "code": code}


@pytest.mark.parametrize(
    ("headers", "reason"),
    [
        ({}, "token"),
        ({TOKEN_HEADER: ""}, "token"),
        ({TOKEN_HEADER: TOKEN[:-1]}, "token"),
        ({TOKEN_HEADER: "tökén"}, "token"),
        (WITH_TOKEN | {"Host": "example.org"}, "Host"),
        (WITH_TOKEN | {"Host": "localhost.example.org"}, "Host"),
        (WITH_TOKEN | {"Host": "example.org", "Origin": "http://example.org"}, "Host"),
        (WITH_TOKEN | {"Origin": "https://example.org"}, "Origin"),
        (WITH_TOKEN | {"Origin": "http://127.0.0.1:1"}, "Origin"),
        (WITH_TOKEN | {"Origin": "null"}, "Origin"),
    ],
)
async def test_a_refused_call_runs_no_code(
    client: Client, tmp_path: Path, headers: dict[str, str], reason: str
) -> None:
    response = await client.post(CHECK, json=make_marking_answer(tmp_path / "ran"), headers=headers)
    assert response.status == 403
    assert_mentions(await response.text(), reason, absent=TOKEN)
    assert not (tmp_path / "ran").exists()


@pytest.mark.slow
async def test_the_servers_own_page_may_run_code(client: Client, tmp_path: Path) -> None:
    headers = WITH_TOKEN | {"Host": "localhost:9000", "Origin": "http://localhost:9000"}
    response = await client.post(CHECK, json=make_marking_answer(tmp_path / "ran"), headers=headers)
    assert (await response.json())["result"]["outcome"] == "passed"
    assert (tmp_path / "ran").exists()


@pytest.mark.parametrize("name", ["progress.sync", "a.new.call", "sandbox.show/../exercise.check"])
async def test_a_call_that_is_not_declared_harmless_needs_the_token(client: Client, name: str) -> None:
    assert (await client.post(f"/learn/calls/{name}", json={"changes": []})).status == 403


@pytest.mark.slow
async def test_a_simulation_needs_no_token_but_has_limits(client: Client) -> None:
    response = await client.post("/learn/calls/sandbox.show", json={"link": "#sandbox=paxos"})
    assert (await response.json())["result"]["system"] == "paxos"
    assert (await client.post("/learn/calls/sandbox.show", json={"link": "x" * 2**16})).status == 413
    too_large = {"name": "cap", "settings": {}, "seed": 2**32}
    response = await client.post("/learn/calls/lesson.simulate", json=too_large)
    assert_mentions((await response.json())["error"], "are wrong")


@pytest.mark.parametrize("headers", [{"Host": "example.org"}, {"Origin": "https://example.org"}])
async def test_a_simulation_is_refused_to_other_sites(client: Client, headers: dict[str, str]) -> None:
    assert (await client.post("/learn/calls/sandbox.contents", json={}, headers=headers)).status == 403


async def sync(client: Client, *changes: dict[str, str], reset: bool = False) -> Any:
    request = {"changes": changes, "reset": reset}
    return await (await client.post("/learn/calls/progress.sync", json=request, headers=WITH_TOKEN)).json()


async def test_a_draft_that_another_browser_replaces_is_kept_until_a_reset(client: Client) -> None:
    draft = {"kind": "drafts", "name": "raft-vote"}
    await sync(client, draft | {"text": "first"})
    await sync(client, draft | {"text": "second", "base": "first"})
    assert await sync(client, draft | {"text": "other"}) == {"result": [draft | {"text": "other"}]}
    folder = progress.get_progress_folder()
    assert [path.read_text() for path in (folder / "replaced-drafts").iterdir()] == ["second"]
    assert await sync(client, reset=True) == {"result": []}
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize(
    ("kind", "name"), [("drafts", "../x"), ("drafts", "x\n"), ("lessons", ""), ("..", "x")]
)
async def test_progress_is_written_only_into_its_own_folders(client: Client, kind: str, name: str) -> None:
    assert_mentions((await sync(client, {"kind": kind, "name": name}))["error"], "not saved")
    assert not progress.get_progress_folder().exists()


async def test_no_other_site_gets_a_preflight(client: Client) -> None:
    assert (await client.get("/learn/calls/sandbox.contents")).status == 404
    preflight = await client.options(CHECK, headers={"Origin": "https://example.org"})
    assert preflight.status == 403
    assert "Access-Control-Allow-Origin" not in preflight.headers


async def test_the_page_has_no_token_and_cannot_be_framed_or_rebound(client: Client) -> None:
    response = await client.get("/learn/index.html")
    assert_mentions(await response.text(), 'data-host="local"', absent=TOKEN)
    assert "frame-ancestors 'none'" in response.headers["Content-Security-Policy"]
    assert (await client.get("/learn/index.html", headers={"Host": "example.org"})).status == 403


@pytest.mark.parametrize("name", ["os:getcwd", "faultlab_course.exercises.checking:check"])
async def test_a_function_cannot_be_called_by_its_name(client: Client, name: str) -> None:
    assert (await client.post(f"/learn/calls/{name}", json={}, headers=WITH_TOKEN)).status == 404


@pytest.mark.parametrize(
    ("body", "reason"), [({"name": "none", "code": ""}, "no exercise"), ({"name": EXERCISE.name}, "code")]
)
async def test_a_bad_submission_gets_the_reason(client: Client, body: dict[str, str], reason: str) -> None:
    response = await client.post(CHECK, json=body, headers=WITH_TOKEN)
    assert_mentions((await response.json())["error"], reason)


async def test_code_that_takes_too_long_is_stopped(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(submission, "TIMEOUT_S", 0.05)
    answer = {"name": EXERCISE.name, "code": "import time; time.sleep(600)"}
    response = await client.post(CHECK, json=answer, headers=WITH_TOKEN)
    assert_mentions((await response.json())["result"]["message"], "stopped")


async def test_without_the_site_the_manuals_pages_are_rendered(client: Client) -> None:
    assert "<h1 id=" in await (await client.get("/course.html")).text()
    assert (await client.get("/..%2FREADME.html")).status == 404


@pytest.mark.slow
@pytest.mark.parametrize("ending", [None, signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
async def test_a_students_code_ends_with_its_connection_or_the_command(
    tmp_path: Path, ending: signal.Signals | None
) -> None:
    mark = tmp_path / "pid"
    if ending and signal.getsignal(ending) is signal.SIG_IGN:
        pytest.skip("the command would inherit that this signal is ignored")
    with running_player("learn", "--web") as (link, process):
        address = urlsplit(link)
        headers = {TOKEN_HEADER: parse_qs(address.query)["token"][0]}
        async with aiohttp.ClientSession(f"http://{address.netloc}", headers=headers) as session:
            answer = make_marking_answer(mark, "import time; time.sleep(600)")
            call = asyncio.ensure_future(session.post(CHECK, data=json.dumps(answer)))
            pid = int(await until(mark.read_text, "the code runs", 60, ignoring=FileNotFoundError))
            if ending:
                process.send_signal(ending)
            else:
                call.cancel()
            await until(lambda: not psutil.pid_exists(pid), "the code ends")
            await asyncio.gather(call, return_exceptions=True)


def test_the_server_listens_on_loopback_even_if_the_usual_port_is_taken(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        usual = taken.getsockname()[1]
        monkeypatch.setattr(server, "PREFERRED_PORT", usual)
        with server.listen(0) as listener:
            assert listener.getsockname()[0] == "127.0.0.1"
        assert_mentions(capsys.readouterr().err, str(usual), "another port")
        with pytest.raises(CliError, match="cannot listen"):
            server.listen(usual)
    with server.listen(0) as listener:
        assert listener.getsockname() == ("127.0.0.1", usual)
    assert capsys.readouterr().err == ""


@pytest.fixture
def without_serving(monkeypatch: pytest.MonkeyPatch) -> None:
    def discard(coroutine: Coroutine[Any, Any, None]) -> None:
        coroutine.close()

    monkeypatch.setattr(server, "PREFERRED_PORT", 0)
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(asyncio, "run", discard)


@pytest.mark.usefixtures("without_serving")
@pytest.mark.parametrize("has_snaps", [False, True])
def test_the_browser_gets_the_token_through_a_private_file(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, has_snaps: bool
) -> None:
    opened = []

    def record(address: str) -> None:
        file = Path(url2pathname(urlsplit(address).path))
        opened.append((address, file, file.read_text(), stat.S_IMODE(file.parent.stat().st_mode)))

    monkeypatch.setenv("HOME", str(tmp_path))
    if has_snaps:
        (tmp_path / "snap").mkdir()
    monkeypatch.setattr(browser, "can_open_browser", lambda: True)
    monkeypatch.setattr(browser, "open_address", record)
    at_exit = []
    monkeypatch.setattr(browser.atexit, "register", at_exit.append)
    link = CliRunner().invoke(app, ["sandbox"]).stdout.splitlines()[0]
    other_link = CliRunner().invoke(app, ["sandbox", "--no-open"]).stdout.splitlines()[0]

    ((address, file, text, mode),) = opened
    assert (html.escape(link) in text, "token" in urlsplit(address).query, mode) == (True, False, 0o700)
    assert (file.parent.parent == tmp_path) == has_snaps
    at_exit[-1]()
    assert not file.exists()
    assert urlsplit(link).query != urlsplit(other_link).query


@pytest.mark.usefixtures("without_serving")
@pytest.mark.parametrize(
    ("command", "fragment"),
    [
        ("sandbox", "sandbox=raft&pre_vote=false&check_quorum=false"),
        ("sandbox quorum", "sandbox=quorum"),
        ("sandbox figure-8", "sandbox=raft&challenge=figure-8"),
        (
            "sandbox http://127.0.0.1:8087/learn/index.html#sandbox=raft&members=3&do=crash+node-0,wait+600",
            "sandbox=raft&members=3&do=crash+node-0,wait+600",
        ),
        ("learn --web", ""),
        ("learn leader-cut-off --web --seed 7", "lesson=leader-cut-off&seed=7"),
        ("learn power-failure --web --set fsync=always", "lesson=power-failure&fsync=always"),
        ("learn raft-vote --web", "exercise=raft-vote"),
    ],
)
def test_the_link_leads_to_what_the_command_names(command: str, fragment: str) -> None:
    result = CliRunner().invoke(app, command.split(), catch_exceptions=False)
    assert urlsplit(result.stdout.splitlines()[0]).fragment == fragment


@pytest.mark.usefixtures("without_serving")
@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("sandbox zab", "choose from raft"),
        ("sandbox #sandbox=raft&do=explode", "no action"),
        ("learn sandbox", "faultlab sandbox"),
        ("learn nothing --web", "no lesson"),
        ("learn mine.toml --web", "only in the terminal"),
        ("learn cap --web --live", "only in the terminal"),
        ("learn lost-update --web --seed 1", "simulator"),
        ("learn leader-cut-off --web --seed 4000000000", "at most"),
        ("learn raft-vote --web --seed 1", "exercise"),
        ("learn --port 9000", "--web"),
    ],
)
def test_a_bad_command_gets_the_reason(command: str, reason: str) -> None:
    with pytest.raises(CliError, match=reason):
        CliRunner().invoke(app, command.split(), catch_exceptions=False)
