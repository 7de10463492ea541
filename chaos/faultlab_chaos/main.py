"""`faultlab-agent`: the command line of the node agent, and how it starts and ends."""

import argparse
import asyncio
import gc
import importlib
import logging
import os
import resource
import signal
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.namespaces import read_host_inodes
from faultlab_chaos.contract.signing import Verifier
from faultlab_chaos.contract.wire import AGENT_PORT
from faultlab_chaos.errors import KeyFileError

_log = logging.getLogger("faultlab_chaos")
_DEFAULT_KEY_FILE: Final = Path("/etc/faultlab/agent/key")
_DEFAULT_RUNTIME_ROOT: Final = Path("/run/containerd/runc/k8s.io")
_DEFAULT_DAEMON_SET: Final = "faultlab-agent"
_MIN_KEY_LENGTH: Final = 16
_SHUTDOWN_S: Final = 1.0
_WAIT_FOR_LEASES_S: Final = 4.5
"""How long to wait at shutdown for leases to expire.

The operator's leases last 3 s, and the sweep waits one more second. Together with the handover check, this
fits into a pod's grace period.
"""
_OPEN_FILES: Final = 8192
_USAGE_ERROR: Final = 2

_EPILOG: Final = """\
An injection ends when its owner stops asking for it (a PUT without it), or when its lease expires, even if
the agent has been killed. On SIGTERM or SIGINT, --at-end decides:
  heal   end all injections at once.
  leave  keep them until their leases expire, so that the node's next agent can adopt them.
  ask    in a DaemonSet's pod: `heal` if the DaemonSet, its namespace or the pod's account is gone or being
         deleted. Otherwise, or if the API server does not answer within 4 s, `leave`.
A new agent looks for active injections in the containers listed under --runtime-root.
"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Parses the command line, and serves the agent's API until SIGTERM or SIGINT.

    Returns 0 after a clean end, or 2 if the key or the listening address is unusable.
    """
    options = _build_parser().parse_args(arguments)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        host, port = split_listen(options.listen)
        key = KeyFile(options.key_file)
    except (KeyFileError, ValueError) as error:
        print(f"faultlab-agent: {error}", file=sys.stderr)
        return _USAGE_ERROR
    _allow_more_files()
    finder = ContainerFinder(options.runtime_root or [_DEFAULT_RUNTIME_ROOT], protected=read_host_inodes())
    try:
        heals_at_end = partial(_should_heal_at_end, options.at_end, options.daemon_set)
        asyncio.run(_serve(finder, key, host, port, options.node, heals_at_end))
    except OSError as error:
        print(f"faultlab-agent: cannot listen on {options.listen}: {error.strerror}", file=sys.stderr)
        return _USAGE_ERROR
    return 0


def _allow_more_files() -> None:
    """Raises the limit of open files. A fault needs a few per pod, and some runtimes allow only 1,024."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft < _OPEN_FILES:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, _OPEN_FILES), hard))


def read_key(path: Path) -> bytes:
    """Returns the shared key without surrounding white space.

    Raises KeyFileError if it is unreadable or short.
    """
    try:
        key = path.read_bytes().strip()
    except OSError as error:
        raise KeyFileError(
            f"cannot read the key file {path}: {error.strerror}; mount the Secret faultlab-agent there, or "
            "name another with --key-file"
        ) from error
    if len(key) < _MIN_KEY_LENGTH:
        raise KeyFileError(
            f"the key in {path} has {len(key)} bytes: expected {_MIN_KEY_LENGTH} or more "
            "(head -c 32 /dev/urandom | base64)"
        )
    return key


class KeyFile:
    """Reads the key from its file at each call, because kubelet updates the file when the Secret changes."""

    def __init__(self, path: Path) -> None:
        """Raises KeyFileError if the file has no usable key."""
        self._path = path
        self._last = read_key(path)

    def __call__(self) -> bytes:
        """Returns the current key, or the last valid one if the file has become unusable."""
        with suppress(KeyFileError):
            self._last = read_key(self._path)
        return self._last


async def _should_heal_at_end(at_end: str, daemon_set: str) -> bool:
    """Returns whether to undo the active injections at shutdown, according to `--at-end`.

    With `ask`, the result is True only if the API server shows that no agent will take over. If that is
    unknown, first waits for the leases to expire.
    """
    from faultlab_chaos.agent.handover import ApiServer, Handover, check_handover  # See `fast_imports`.

    reason = f"--at-end {at_end}"
    if at_end == "ask":
        handover = await check_handover(ApiServer.from_environment(daemon_set))
        reason = f"successor of DaemonSet {daemon_set}: {handover.value}"
        at_end = "heal" if handover is Handover.NONE else "leave"
        if handover is Handover.UNKNOWN:
            # There may be no successor, in which case this agent must still remove the empty tables.
            _log.info(
                "ending: waiting for leases to expire, then removing the injections that nobody renewed"
            )
            await asyncio.sleep(_WAIT_FOR_LEASES_S)
    heals = at_end == "heal"
    _log.info("ending: injections are %s (%s)", "healed" if heals else "left to their leases", reason)
    return heals


async def _serve(
    finder: ContainerFinder,
    key: Callable[[], bytes],
    host: str,
    port: int,
    node: str,
    heals_at_end: Callable[[], Awaitable[bool]],
) -> None:
    """Serves the agent's HTTP API until SIGTERM or SIGINT arrives."""
    with fast_imports():
        import_package_lazily("aiohttp")  # Its client takes 6 MB, and is needed only at the end.
        from aiohttp import web

        from faultlab_chaos.agent.server import Agent

    loop = asyncio.get_running_loop()
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop.set)
    app = Agent(finder, Verifier(key, node), heals_at_end).build_app()
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=_SHUTDOWN_S)
    await runner.setup()
    try:
        # None opens a socket for each family that the kernel has; `::` would take no IPv4.
        await web.TCPSite(runner, None if host == "::" else host, port).start()
        display_host = f"[{host}]" if ":" in host else host
        _log.info("agent of node %s listens on %s:%d", node or "(unnamed)", display_host, port)
        await stop.wait()
    finally:
        await runner.cleanup()


def _build_parser() -> argparse.ArgumentParser:
    """Returns the parser of `faultlab-agent`'s options, some of whose defaults come from the environment."""
    parser = argparse.ArgumentParser(
        prog="faultlab-agent",
        description="The node agent: injects faults into pods for as long as their leases are renewed.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--listen",
        default=f"[::]:{AGENT_PORT}",
        metavar="HOST:PORT",
        help="where to serve HTTP (default %(default)s, all addresses of both families; "
        f"0.0.0.0:{AGENT_PORT}: all of IPv4)",
    )
    parser.add_argument(
        "--key-file",
        type=Path,
        default=_DEFAULT_KEY_FILE,
        metavar="FILE",
        help="the key with which callers sign requests (default %(default)s)",
    )
    parser.add_argument(
        "--runtime-root",
        type=Path,
        action="append",
        metavar="DIR",
        help=f"where ID/state.json of containers are; repeatable (default {_DEFAULT_RUNTIME_ROOT})",
    )
    parser.add_argument(
        "--node",
        default=os.environ.get("NODE_NAME", ""),
        metavar="NAME",
        help="the name for which callers sign requests (env NODE_NAME)",
    )
    parser.add_argument(
        "--at-end",
        choices=("heal", "leave", "ask"),
        default="heal",
        help="what SIGTERM does to active injections (default %(default)s)",
    )
    parser.add_argument(
        "--daemon-set",
        default=os.environ.get("FAULTLAB_DAEMON_SET", "") or _DEFAULT_DAEMON_SET,
        metavar="NAME",
        help=f"for --at-end ask: whose pod this is, in the namespace POD_NAMESPACE "
        f"(env FAULTLAB_DAEMON_SET, default {_DEFAULT_DAEMON_SET})",
    )
    return parser


def split_listen(listen: str) -> tuple[str, int]:
    """Splits `HOST:PORT` into the host, without IPv6 brackets, and the port.

    Raises ValueError if malformed.
    """
    host, _, port = listen.rpartition(":")
    if not host or not port.isdecimal():
        raise ValueError(
            f"--listen {listen!r}: expected HOST:PORT, as [::]:{AGENT_PORT} or 0.0.0.0:{AGENT_PORT}"
        )
    return host.removeprefix("[").removesuffix("]"), int(port)


@contextmanager
def fast_imports() -> Iterator[None]:
    """Pauses the garbage collector within the block, because imports leave little garbage to collect.

    After a crash, the agent must serve again within the 2 to 3 s that its leases have left, and nearly all of
    its start is spent on imports.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


def import_package_lazily(name: str) -> None:
    """Imports a package, and defers each import of its `__init__` until the imported name is used."""
    mode = sys.get_lazy_imports()
    sys.set_lazy_imports("all")
    try:
        importlib.import_module(name)
    finally:
        sys.set_lazy_imports(mode)


if __name__ == "__main__":
    sys.exit(main())
