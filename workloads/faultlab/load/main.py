"""`faultlab-load --config FILE`: checks the configuration, then becomes Locust."""

import argparse
import faulthandler
import os
import re
import secrets
import signal
import socket
import sys
import time
from pathlib import Path

import msgspec

from faultlab import __version__
from faultlab.contract.addresses import ALL_ADDRESSES, strip_host_brackets
from faultlab.contract.load import (
    JOIN_KEY,
    MASTER_HOST,
    MAX_SEQUENTIAL_KEYS,
    MAX_USERS_PER_PROCESS,
    OTHER_VERSION,
    SERVICE_PROTOCOLS,
    Keys,
    LoadConfig,
)
from faultlab.contract.own_client import SPEAKS
from faultlab.contract.ports import LOCUST_PORT, MASTER_PORT
from faultlab.load import drivers, plan
from faultlab.load.locust_import import import_locust
from faultlab.load.login import read_login
from faultlab.load.own_client import preparation as own_client
from faultlab.load.service import settings
from faultlab.load.service.errors import LocustfileError
from faultlab.load.service.own_file import config_file, locate_working_copy, prepare
from faultlab.masking.load import SECRETS, find_placeholder_problem, mask_output

EPILOG = "Locust's page is on the port; beside it /faultlab/status, /faultlab/finish, /faultlab/history."
JOIN_KEY_BYTES = 32
YEAR_S = 365 * 24 * 3600


def main() -> None:
    """Runs the load. Exits with 2 and one line if the configuration is unusable, and otherwise with Locust's
    code.
    """
    options = _build_parser().parse_args()
    try:
        config = _read_config(options.config)
        problem = find_config_problem(config)
        read_login(config)
        secret = _take_join_key(config)
    except (OSError, ValueError, msgspec.DecodeError) as error:
        problem = str(error)
    if problem:
        print(f"faultlab-load: {options.config}: {problem}", file=sys.stderr)
        sys.exit(2)
    os.environ["FAULTLAB_LOAD_CONFIG"] = str(options.config.absolute())
    try:
        _become_locust(config, options, secret)
    except LocustfileError as error:
        print(error, file=sys.stderr)
        sys.exit(2)


def _read_config(file: Path) -> LoadConfig:
    """Raises ValueError for the file of another version, before any field of it can be misread."""
    fields = msgspec.json.decode(file.read_bytes(), type=dict)
    if (version := fields.get("version", __version__)) != __version__:
        raise ValueError(f"{OTHER_VERSION} {__version__}, and the operator has version {version}")
    return msgspec.json.decode(file.read_bytes(), type=LoadConfig)


def _take_join_key(config: LoadConfig) -> bytes:
    """Returns the secret of the load's processes, and removes it from the environment of the user's code.

    A load in one pod makes up its own. Raises ValueError if the variables do not fit the configuration.
    """
    text = os.environ.pop(JOIN_KEY, "")
    if config.worker_pods is None:
        if os.environ.get(MASTER_HOST):
            raise ValueError(f"{MASTER_HOST} is set, but the load has no workerPods")
        return secrets.token_bytes(JOIN_KEY_BYTES)
    if not re.fullmatch(f"[0-9a-fA-F]{{{2 * JOIN_KEY_BYTES}}}", text):
        raise ValueError(
            f"workerPods: set {JOIN_KEY} to {JOIN_KEY_BYTES} random bytes as hex, in all pods alike"
        )
    return bytes.fromhex(text)


def _become_locust(config: LoadConfig, options: argparse.Namespace, secret: bytes) -> None:
    """Prepares the user's files, and then runs Locust's own `main` in this process."""
    faulthandler.enable()  # A crash in C code would otherwise leave nothing but an exit code.
    # An audit turns tracing on, and Python then prepares only the code on the threads' stacks for it. Python
    # 3.15 crashes if a greenlet that was waiting raises in other code. This prepares all code as it starts.
    sys.monitoring.restart_events()
    master_host = os.environ.get(MASTER_HOST, "")
    if master_host:
        # A container's first process ignores a signal that it has no handler for. Locust sets its own late.
        signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    if config.locustfile is not None:
        if problem := find_placeholder_problem(config.locustfile):
            raise LocustfileError(problem)
        data_dir = Path(config.data_dir)
        try:
            prepare(config.locustfile, data_dir)
        finally:  # The error may repeat a secret too.
            root = locate_working_copy(config.locustfile, data_dir).root
            host = settings.build_host(config)
            SECRETS.learn_configuration(config.locustfile, host, root, config_file(data_dir))
            mask_output()
    if config.client is not None:
        own_client.prepare(config.client.code, Path(config.data_dir))
    os.environ["FAULTLAB_LOAD_START_NS"] = str(time.monotonic_ns())
    sys.argv = ["locust", *_build_locust_arguments(config, options, master_host)]
    import_locust("locust.main")  # patches everything, so only after the checks
    import gevent
    from locust.main import main as locust_main

    from faultlab.load import joining

    # The resolver's threads stay. When one ends, greenlet changes its state without the GIL, and under
    # Python 3.15 the garbage collector reads that state to decide whether to clear a greenlet's frames.
    gevent.config.threadpool_idle_task_timeout = YEAR_S  # gevent refuses its own -1 for "never".
    joining.install(config, secret, is_worker_pod=bool(master_host))
    locust_main()


def _build_parser() -> argparse.ArgumentParser:
    """Returns the parser of the options of `faultlab-load`."""
    parser = argparse.ArgumentParser(
        prog="faultlab-load", description="Offers load to the members and records it.", epilog=EPILOG
    )
    parser.add_argument("--config", type=Path, required=True, help="a LoadConfig as JSON")
    parser.add_argument(
        "--port", type=int, default=LOCUST_PORT, help="of Locust's page (default %(default)s)"
    )
    parser.add_argument(
        "--listen",
        default=ALL_ADDRESSES,
        metavar="ADDRESS",
        help="address of the page (default %(default)s, all of both families; 0.0.0.0: all of IPv4)",
    )
    parser.add_argument(
        "--master-port", type=int, default=MASTER_PORT, help="where worker pods join (default %(default)s)"
    )
    parser.add_argument("--headless", action="store_true", help="no page: run for --run-time, then finish")
    parser.add_argument("--run-time", default="30s", help="with --headless (default %(default)s)")
    return parser


def find_config_problem(config: LoadConfig) -> str | None:
    """Returns why a well-formed configuration is unusable, or None."""
    for mix in config.planned_mixes:
        if problem := find_config_problem(msgspec.structs.replace(config, mix=mix, planned_mixes=())):
            return f"one of the scenario's changes: {problem}"
    if not config.members:
        return "members is empty; name at least one"
    if config.users < 1 or config.workers < 1 or config.keys.count < 1:
        return "users, workers and keys.count must be at least 1"
    if config.worker_pods is not None and config.worker_pods < 1:
        return "workerPods must be at least 1"
    if config.users < config.processes:
        return f"{config.processes} workers for {config.users} users; use at most one worker for each user"
    if config.users > MAX_USERS_PER_PROCESS * config.processes:
        return f"a process runs at most {MAX_USERS_PER_PROCESS} users: raise workers, or set workerPods"
    if problem := _find_keys_problem(config.keys):
        return f"keys: {problem}"
    weights = msgspec.structs.astuple(config.mix)
    if min(weights) < 0:
        return "mix: weights must not be negative"
    if not any(weights):
        return "mix: at least one weight must be above 0"
    rate = config.arrival.operations_per_second
    if config.arrival.mode == "constantRate" and (rate is None or rate <= 0):
        return "arrival: constantRate needs operationsPerSecond above 0"
    if config.find_limit is not None and (config.arrival.rate is None or config.shape is not None):
        return "findLimit: write the first rate as an arrival with constantRate, and leave shape out"
    if config.client is not None or config.speaks == SPEAKS:
        return plan.find_plan_problem(config.shape, config.stop) or own_client.find_config_problem(config)
    is_service_load = config.speaks in SERVICE_PROTOCOLS or config.locustfile is not None
    if not is_service_load and config.reconnect_every_ms is not None:
        return f"reconnectEvery: only for a service, and this system speaks {config.speaks}; leave it out"
    return plan.find_plan_problem(config.shape, config.stop) or (
        settings.find_config_problem(config) if is_service_load else drivers.find_config_problem(config)
    )


def _find_keys_problem(keys: Keys) -> str | None:
    """Returns why the settings of the keys are invalid, or None if they are valid."""
    if not 1 <= keys.hot_keys <= keys.count:
        return f"hotKeys must be at least 1, and at most count, which is {keys.count}"
    if not 0 <= keys.first_hot_key < keys.count:
        return f"firstHotKey must be at least 0, and less than count, which is {keys.count}"
    if not (0 <= keys.hot_reads <= 1 and 0 <= keys.hot_writes <= 1):
        return "hotReads and hotWrites are shares of the operations: at least 0 and at most 1"
    if keys.move_every_ms < 1:
        return "moveEveryMs must be at least 1"
    if keys.distribution == "sequential" and keys.count > MAX_SEQUENTIAL_KEYS:
        return (
            f"count may be {MAX_SEQUENTIAL_KEYS} at most: each new key is read again when the load has ended"
        )
    return None


def _build_locust_arguments(config: LoadConfig, options: argparse.Namespace, master_host: str) -> list[str]:
    """Returns Locust's command line for this load: locustfile, users, workers, and page or run time."""
    is_service_load = config.speaks in SERVICE_PROTOCOLS
    arguments = [
        "--locustfile",
        str(Path(__file__).parent / ("service/locustfile.py" if is_service_load else "locustfile.py")),
        "--users",
        str(config.users),
        "--spawn-rate",
        str(config.users),
        "--stop-timeout",
        str(settings.STOP_TIMEOUT_S),
    ]
    if is_service_load:
        arguments += ["--host", settings.build_host(config)]
    if config.locustfile is not None:
        arguments += ["--config", str(config_file(Path(config.data_dir)))]
    if master_host:
        arguments += ["--worker", "--master-host", strip_host_brackets(master_host)]
        # Failed operations are the system's, and no reason to report the pod as failed.
        return [*arguments, "--master-port", str(options.master_port), "--exit-code-on-error", "0"]
    if config.worker_pods is not None:
        host = strip_host_brackets(options.listen)
        arguments += ["--master", "--master-bind-host", "*" if host == ALL_ADDRESSES else host]
        arguments += [
            "--master-bind-port",
            str(options.master_port),
            "--expect-workers",
            str(config.processes),
        ]
    elif config.workers > 1:
        # Locust's default port is the same for all loads of a machine, so a second load's workers would join
        # the first.
        port = str(_find_free_port())
        arguments += ["--processes", str(config.workers), "--master-bind-host", "127.0.0.1"]
        arguments += ["--master-bind-port", port, "--master-port", port]
    if options.headless:
        return [*arguments, "--headless", "--only-summary", "--run-time", options.run_time]
    return [
        *arguments,
        "--headful",  # whatever a ~/.locust.conf in the image says
        "--autostart",
        "--web-host",
        choose_page_host(options.listen),
        "--web-port",
        str(options.port),
    ]


def _find_free_port() -> int:
    """Returns a TCP port that is free on the loopback address now. The port is not reserved."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def choose_page_host(listen: str) -> str:
    """Returns the address for Locust's one socket.

    Bound to `::`, it takes both families if the kernel has both.
    """
    if strip_host_brackets(listen) != ALL_ADDRESSES or socket.has_dualstack_ipv6():
        return strip_host_brackets(listen)
    return "0.0.0.0"
