"""Properties of the operator's layers that import-linter cannot check."""

import asyncio
import ssl
import subprocess
import sys
from asyncio.sslproto import SSLProtocol

import pytest

from faultlab_operator import main
from faultlab_operator.http.web_ui.keys import KEY_CLIENTS
from faultlab_operator.systems.contract import KEY_VALUE_PROTOCOLS


@pytest.mark.slow
def test_the_judge_and_the_models_load_without_the_network_libraries() -> None:
    program = "import sys, faultlab_operator.judge_run, faultlab_operator.kinds; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert not {"kopf", "kubernetes", "aiohttp"} & set(done.stdout.split())


async def test_this_python_takes_the_size_of_tls_buffers(monkeypatch: pytest.MonkeyPatch) -> None:
    """asyncio does not document the attribute."""
    monkeypatch.setattr(SSLProtocol, "max_size", SSLProtocol.max_size)  # Restores it afterwards.
    main.shrink_tls_buffers()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    protocol = SSLProtocol(asyncio.get_running_loop(), asyncio.Protocol(), context, None)  # type: ignore[arg-type]
    assert len(protocol.get_buffer(-1)) == main.TLS_BUFFER_BYTES


def test_the_page_has_a_client_for_every_key_value_protocol() -> None:
    assert KEY_CLIENTS.keys() == KEY_VALUE_PROTOCOLS
