"""Builds the link to the lab's web UI, with the token that authorizes the browser."""

import contextlib
import os
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

import msgspec

from faultlab.contract.web_ui import Lab
from faultlab_cli.cluster.kube import connect
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_embedded.world import WorldInfo


def get_embedded_page_url(world: WorldInfo, notify: Callable[[str], None] | None = None) -> str:
    """Returns the URL of the embedded world's web UI.

    If `notify` is given, first waits until the operator is ready, and reports progress to `notify`.
    """
    kube = connect(Path(world.kubeconfig), None)
    if notify is not None:
        OperatorPod(kube).await_ready(notify)
    return _add_token(OperatorPod(kube), f"{world.pages_url}/")


def get_page_url(operator: OperatorPod) -> str | None:
    """Returns the URL of the web UI as the operator reports it, or None if it does not know it."""
    with contextlib.suppress(CliError, msgspec.DecodeError):
        page = msgspec.json.decode(operator.get("/v1/lab").content, type=Lab).page
        return _add_token(operator, page) if page else None
    return None


def format_page_url(page: str, *, is_terminal: bool) -> str:
    """Returns the URL as it may be printed: with its token only on a terminal, and never in CI.

    The token opens the whole lab, so it must not end up in a file or a job's output.
    """
    return page if is_terminal and not os.environ.get("CI") else page.partition("#")[0]


def _add_token(operator: OperatorPod, page: str) -> str:
    """Appends the token to the URL. Returns the URL unchanged if the operator has not created it yet."""
    token = operator.read_token()
    return f"{page}#token={quote(token)}" if token else page
