"""How the agent starts, and what it refuses to start with."""

import asyncio
import subprocess
import sys
import threading
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp.test_utils import TestClient, TestServer

from faultlab_chaos.agent import server
from faultlab_chaos.contract.signing import Signer
from faultlab_chaos.contract.wire import Capabilities, InjectionsStatus, InjectionState, Leftovers, PodRef
from faultlab_chaos.errors import KeyFileError
from faultlab_chaos.main import KeyFile, main, read_key, split_listen

from tests.support.agents import make_verifier, send_signed
from tests.support.polling import until


def test_the_key_is_read_without_its_newline(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("0123456789abcdef\n")
    assert read_key(tmp_path / "key") == b"0123456789abcdef"


def test_a_key_that_changes_is_the_new_one_and_a_spoilt_one_is_none(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("0123456789abcdef")
    key = KeyFile(tmp_path / "key")
    (tmp_path / "key").write_text("another-key-of-length")
    assert key() == b"another-key-of-length"
    (tmp_path / "key").write_text("short")
    assert key() == b"another-key-of-length"


@pytest.mark.parametrize("content", [None, "", "\n", "short\n"])
def test_without_a_usable_key_it_does_not_start(
    tmp_path: Path, content: str | None, capsys: pytest.CaptureFixture[str]
) -> None:
    key = tmp_path / "key"
    if content is not None:
        key.write_text(content)
    with pytest.raises(KeyFileError):
        read_key(key)
    assert main(["--key-file", str(key)]) == 2
    assert str(key) in capsys.readouterr().err


@pytest.mark.parametrize("listen", ["7010", "host:port", ":7010"])
def test_a_strange_address_is_refused_with_the_form_expected(
    tmp_path: Path, listen: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "key").write_text("0123456789abcdef")
    assert main(["--key-file", str(tmp_path / "key"), "--listen", listen]) == 2
    assert "HOST:PORT" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("listen", "place"),
    [("[::]:7010", ("::", 7010)), ("0.0.0.0:7010", ("0.0.0.0", 7010)), ("[fd00::1]:80", ("fd00::1", 80))],
)
def test_an_ipv6_address_to_listen_on_has_brackets(listen: str, place: tuple[str, int]) -> None:
    assert split_listen(listen) == place


def test_help_says_how_injections_end(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["--help"])
    assert ended.value.code == 0
    assert "SIGTERM" in capsys.readouterr().out


def test_the_slow_libraries_are_imported_without_garbage_collection() -> None:
    script = """
import gc, sys
from faultlab_chaos.main import fast_imports
assert not {"aiohttp", "pyroute2"} & sys.modules.keys()
with fast_imports():
    assert not gc.isenabled()
assert gc.isenabled()
"""
    subprocess.run([sys.executable, "-c", script], check=True)


def test_the_http_client_is_imported_only_when_it_is_used() -> None:
    script = """
import sys
from faultlab_chaos.main import import_package_lazily
import_package_lazily("aiohttp")
import aiohttp, faultlab_chaos.agent.server
assert "aiohttp.client" not in sys.modules
assert aiohttp.ClientSession is sys.modules["aiohttp.client"].ClientSession
"""
    subprocess.run([sys.executable, "-c", script], check=True)


@pytest.fixture
def node(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """The injection manager and the capability checks of an agent that adopts an injection."""
    adopted = InjectionsStatus((InjectionState("cut", "lab", PodRef("", "", ""), True),))
    node = Mock()
    node.read.return_value = node.put.return_value = adopted
    node.detect.return_value = Capabilities("", "", ())
    monkeypatch.setattr(server, "InjectionManager", lambda _: node)
    monkeypatch.setattr(server, "capabilities", node)
    return node


async def test_checks_wait_until_adopted_leases_are_renewed(node: Mock) -> None:
    app = server.Agent(Mock(), make_verifier(), AsyncMock()).build_app()
    async with TestClient(TestServer(app)) as client:
        assert (
            await send_signed(client, "PUT", "/v1/injections", b'{"owner": "lab", "injections": []}')
        ).status == 200
        assert (await send_signed(client, "GET", "/v1/capabilities")).status == 200
    assert [name for name, *_ in node.method_calls if name in ("put", "detect")] == ["put", "detect"]


async def test_the_search_for_leftovers_waits_for_the_end_of_the_checks(node: Mock) -> None:
    """The checks inject real faults into processes of the agent's own container."""
    may_end = threading.Event()
    node.detect.side_effect = may_end.wait
    node.leftovers.return_value = Leftovers(())
    signer = Signer()
    app = server.Agent(Mock(), make_verifier(), AsyncMock()).build_app()
    async with TestClient(TestServer(app)) as client:
        try:
            search = asyncio.create_task(send_signed(client, "GET", "/v1/leftovers", signer=signer))
            await until(lambda: node.detect.called or node.leftovers.called)
            assert (await send_signed(client, "GET", "/v1/injections", signer=signer)).status == 200
            assert not node.leftovers.called
        finally:
            may_end.set()
        assert (await search).status == 200
        assert node.leftovers.called
