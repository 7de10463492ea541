"""Opens pages in the user's browser."""

import os
import subprocess
import sys
from collections.abc import Mapping


def can_open_browser(environ: Mapping[str, str] = os.environ) -> bool:
    """Returns whether a person is at this terminal, and a browser window can be opened for them."""
    if environ.get("CI") or not sys.stdout.isatty():
        return False
    if sys.platform == "darwin":
        return not environ.get("SSH_CONNECTION")
    return bool(environ.get("DISPLAY") or environ.get("WAYLAND_DISPLAY"))


def open_lab_page(page: str) -> None:
    """Opens the lab's page in the background, so that the browser's messages do not spoil the command's
    screen.

    The token that authorizes actions is left out, because all users of a machine can read a browser's
    arguments.
    """
    open_address(page.partition("#")[0])


def open_address(address: str) -> None:
    """Opens the URL in a browser, from a detached process whose output is discarded."""
    subprocess.Popen(
        [sys.executable, "-m", "webbrowser", address],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
