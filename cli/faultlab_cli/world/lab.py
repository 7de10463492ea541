"""Starts and stops the embedded world with the lab in it, and keeps it alive while a command uses it."""

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from faultlab_cli.errors import CliError
from faultlab_cli.world.lab_manifests import (
    INSTALLER,
    OPERATOR,
    OPERATOR_PORT,
    SYSTEM_NAMESPACE,
    build_initial_objects,
    build_static_pods,
    read_crds,
)
from faultlab_embedded import world
from faultlab_embedded.world.home import WorldHome

_MAX_START_ATTEMPTS = 3
_PORT_ATTEMPTS = 3
PAGES_PORT = 8088
"""The port on which the pages are served if it is free. Otherwise any free port is used."""


def get_home() -> Path:
    """Returns the embedded world's state directory: FAULTLAB_HOME, else the user's state directory."""
    if configured := os.environ.get("FAULTLAB_HOME"):
        return Path(configured).absolute()
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(state) / "faultlab"


def make_home() -> Path:
    """Returns the home, which it creates if needed. Raises CliError if that folder is not the lab's."""
    try:
        WorldHome(get_home()).make()
    except world.WorldError as error:
        raise CliError(str(error)) from error
    return get_home()


def read_ip_families() -> list[str]:
    """Returns the pods' address families: FAULTLAB_IP_FAMILIES, as `IPv6` or `IPv4,IPv6`, else IPv4.

    Raises CliError for an unknown or repeated family.
    """
    setting = os.environ.get("FAULTLAB_IP_FAMILIES") or "IPv4"
    known = {"ipv4": "IPv4", "ipv6": "IPv6"}
    names = [family.strip().lower() for family in setting.split(",")]
    if not set(names) <= set(known) or len(set(names)) < len(names):
        raise CliError(
            f"FAULTLAB_IP_FAMILIES is {setting!r}: write IPv4, IPv6, or both with a comma between them"
        )
    return [known[name] for name in names]


def start(*, persist: bool) -> world.WorldInfo:
    """Starts the embedded world unless it is running, and returns its info. Raises CliError with a remedy.

    With `persist`, the world keeps running after its last user has ended.
    """
    try:
        for _ in range(_PORT_ATTEMPTS):
            try:
                return _start_at(_find_pages_port(), persist)
            except world.PortTaken:
                continue  # Another world took it between our check and our start.
        return _start_at(_find_pages_port(), persist)
    except world.NamespacesForbidden as error:
        raise CliError(_add_remedy(error)) from error
    except world.WorldError as error:
        raise CliError(str(error)) from error


def _add_remedy(refusal: world.NamespacesForbidden) -> str:
    """Returns the error's message, followed by the step that allows namespaces on this machine."""
    # Imported late, because the doctor's package takes long to load.
    from faultlab_cli.doctor.check import Machine
    from faultlab_cli.doctor.namespaces import suggest_fix

    return (
        f"{refusal}\nTo allow them: {suggest_fix(Machine())}\n"
        "A scenario of a RaftCluster also runs without them: add `--world simulation`."
    )


def _start_at(port: int, persist: bool) -> world.WorldInfo:
    """Starts the embedded world with the lab in it, and its pages on this port."""
    from faultlab_operator.manual.pages import find_manual_folder  # Deferred to keep start-up fast.

    return world.up(
        get_home(),
        build_initial_objects(),
        build_static_pods(f"http://127.0.0.1:{port}"),
        world.default_table("faultlab/faultlab:*", INSTALLER, [find_manual_folder()]),
        persist=persist,
        pages_port=port,
        ip_families=read_ip_families(),
        front=f"{SYSTEM_NAMESPACE}/{OPERATOR}:{OPERATOR_PORT}",
        definitions=read_crds(),
    )


@contextmanager
def keep_running() -> Iterator[world.WorldInfo]:
    """Keeps the embedded world running during the block.

    If it had to be started, it ends with its last user.
    """
    with ExitStack() as stack:
        yield _start_and_register(stack)


def _start_and_register(stack: ExitStack) -> world.WorldInfo:
    """Starts the world if needed, and registers as its user until `stack` is closed.

    Retries if the world that was found was about to end, and raises CliError if the world keeps exiting.
    """
    for _ in range(_MAX_START_ATTEMPTS):
        start(persist=False)
        try:
            return stack.enter_context(world.hold(get_home()))
        except world.NotRunning:
            continue
        except world.WorldError as error:
            raise CliError(str(error)) from error
    raise CliError(f"the world in {get_home()} keeps exiting; see {get_home() / 'world.log'}")


def find_running() -> world.WorldInfo | None:
    """Returns the info of the embedded world, or None if it is not running."""
    return world.status(get_home())


def has_state() -> bool:
    """Returns whether the world has stored objects, which it finds again at its next start."""
    return WorldHome(get_home()).database.exists()


def stop(*, purge: bool) -> bool:
    """Stops the world, and returns whether one was running. With `purge`, also deletes its state."""
    try:
        return world.down(get_home(), purge=purge)
    except world.WorldError as error:
        raise CliError(str(error)) from error


def _find_pages_port() -> int:
    """Returns `PAGES_PORT` if it is free on the loopback, and otherwise any free port."""
    for port in (PAGES_PORT, 0):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return int(probe.getsockname()[1])
    raise CliError("no TCP port is free on the loopback")
