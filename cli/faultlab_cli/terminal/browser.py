"""Opens pages in the user's browser."""

import atexit
import html
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path


def can_open_browser(environ: Mapping[str, str] = os.environ) -> bool:
    """Returns whether a person is at this terminal, and a browser window can be opened for them."""
    if environ.get("CI") or not sys.stdout.isatty():
        return False
    if sys.platform == "darwin":
        return not environ.get("SSH_CONNECTION")
    return bool(environ.get("DISPLAY") or environ.get("WAYLAND_DISPLAY"))


def open_lab_page(link: str) -> None:
    """Opens a link with a token through a file that only this user can read, and that ends with the process.

    The browser does not get the link itself, because all users of a machine can read its arguments.
    """
    # A browser from a snap, as on Ubuntu, can read neither /tmp nor the home's hidden folders.
    parent = Path.home() if os.path.isdir(Path.home() / "snap") else None
    folder = tempfile.TemporaryDirectory(prefix="faultlab-", dir=parent)
    atexit.register(folder.cleanup)
    page = Path(folder.name) / "open.html"
    page.write_text(
        f'<!doctype html><meta http-equiv="refresh" content="0; url={html.escape(link)}">\n', "utf-8"
    )
    open_address(page.as_uri())


def open_address(address: str) -> None:
    """Opens the URL in a browser, from a detached process whose output is discarded."""
    subprocess.Popen(
        [sys.executable, "-m", "webbrowser", address],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
