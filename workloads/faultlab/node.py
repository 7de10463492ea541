"""`faultlab-node SYSTEM --config FILE`: one member of one system, as a process.

PROGRAMS lists the subcommands. Each imports its system late to save start-up time: a member loads no other
system, and `--help` or a bad configuration loads none.
"""

import argparse
import logging
import os
import re
import signal
import sys
from collections.abc import Callable, Sequence
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab import __version__
from faultlab.contract.addresses import ALL_ADDRESSES
from faultlab.contract.group import GroupConfig
from faultlab.contract.lock_reports import DashboardConfig
from faultlab.contract.locks import LockersConfig
from faultlab.contract.member import EXIT_DATA, MEMORY_LIMIT_VARIABLE, RaftConfig
from faultlab.contract.ports import ADMIN_PORT, LOCUST_PORT, PEER_PORT
from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.errors import ConfigError, MemberError
from faultlab.systems import HOSTED

_MAX_CONFIG_BYTES = 1024 * 1024


class Program(NamedTuple):
    """One subcommand: its help texts, its options and the function that runs it."""

    summary: str
    description: str
    add_arguments: Callable[[argparse.ArgumentParser], None]
    run: Callable[[argparse.Namespace], None]


def main(argv: Sequence[str] | None = None) -> None:
    """Runs one member, as the console script `faultlab-node`.

    It exits with 0 after SIGTERM or SIGINT, 2 for a bad configuration, 65 (EXIT_DATA) if its data is lost or
    damaged, and 1 if it cannot run for another reason.
    """
    arguments = _build_parser().parse_args(argv)
    # As PID 1 of its container, a process without a handler would ignore SIGTERM while it is still loading.
    # Ctrl-C during loading, or during the search for a leader, is no error either.
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: sys.exit(0))
    try:
        PROGRAMS[arguments.system].run(arguments)
    except MemberError as error:
        sys.exit(_report_error(error, error.exit_code))


def _build_parser() -> argparse.ArgumentParser:
    """Returns the parser of `faultlab-node`, with one subcommand for each entry of `PROGRAMS`."""
    parser = argparse.ArgumentParser(
        prog="faultlab-node", description="Runs one member of a distributed system, until SIGTERM."
    )
    parser.add_argument("--version", action="version", version=f"faultlab-node {__version__}")
    systems = parser.add_subparsers(dest="system", required=True, metavar="SYSTEM")
    for name, program in PROGRAMS.items():
        program.add_arguments(systems.add_parser(name, help=program.summary, description=program.description))
    return parser


def _add_raft_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds `--config`, `--bootstrap`, `--replace` and the options that all members have."""
    _add_member_arguments(
        parser,
        'JSON, the same for all members: {"cluster": "demo", "members": [{"name": "demo-0", "host":'
        ' "10.0.0.1"}, ...], "dataDir": "/data"}; docs/systems/raft.md has a whole one',
    )
    one_start = parser.add_mutually_exclusive_group()
    one_start.add_argument(
        "--bootstrap",
        action="store_true",
        help="begin a new cluster. For the first start only, so it does not belong into a unit file",
    )
    one_start.add_argument(
        "--replace",
        action="store_true",
        help="this member has lost its data: have the leader replace it, and start under the new id. For one"
        " start: each makes a new id, so it does not belong into a unit file",
    )


def _add_lock_clients_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds the options of a lock's clients: the configuration, where to listen, and the dashboard."""
    parser.add_argument("--config", type=Path, required=True, metavar="FILE", help="a LockersConfig as JSON")
    parser.add_argument("--listen", default=ALL_ADDRESSES, metavar="ADDRESS", help="default: %(default)s")
    parser.add_argument("--admin-port", type=int, default=ADMIN_PORT, help="default: %(default)s")
    parser.add_argument("--port", type=int, default=LOCUST_PORT, help="of the history; default: %(default)s")
    parser.add_argument(
        "--dashboard", default="", metavar="HOST:PORT", help="where a lock-dashboard takes reports"
    )


def _add_dashboard_arguments(parser: argparse.ArgumentParser) -> None:
    """Adds the options of the lock dashboard: the configuration, the address and the two ports."""
    parser.add_argument(
        "--config", type=Path, required=True, metavar="FILE", help="a DashboardConfig as JSON"
    )
    parser.add_argument("--listen", default=ALL_ADDRESSES, metavar="ADDRESS", help="default: %(default)s")
    parser.add_argument("--port", type=int, default=LOCUST_PORT, help="of the page; default: %(default)s")
    parser.add_argument("--reports-port", type=int, default=PEER_PORT, help="default: %(default)s")


def _add_member_arguments(parser: argparse.ArgumentParser, config_help: str) -> None:
    """Adds the options that all members have: `--config`, `--member` and `--listen`."""
    parser.add_argument("--config", type=Path, required=True, metavar="FILE", help=config_help)
    parser.add_argument(
        "--member",
        default=os.environ.get("POD_NAME"),
        metavar="NAME",
        help="which member this is (default: the environment's POD_NAME)",
    )
    parser.add_argument(
        "--listen",
        default=ALL_ADDRESSES,
        metavar="ADDRESS",
        help="address to listen on (default: %(default)s, all of both families; 0.0.0.0: all of IPv4)",
    )


def _run_hosted(package: str, arguments: argparse.Namespace) -> None:
    """Runs one member of the hosted protocol in `package`, until the process is stopped."""
    config = read_config(arguments.config, GroupConfig, f"a {arguments.system} group")
    _require_member(arguments)
    from faultlab.runtime.hosted.member import HostedMember
    from faultlab.runtime.process import log_to_stderr, run

    system = import_module(f"faultlab.systems.{package}.system").SYSTEM
    log_to_stderr()
    run(lambda: HostedMember(system, config, arguments.member, arguments.listen))


def _run_failover_agent(arguments: argparse.Namespace) -> None:
    """Runs the failover agent of one member of a ReplicatedStore, until the process is stopped."""
    config = read_config(arguments.config, GroupConfig, "a ReplicatedStore")
    _require_member(arguments)
    from faultlab.runtime.process import log_to_stderr, run
    from faultlab.systems.postgres.member import FailoverAgentMember

    log_to_stderr()
    run(lambda: FailoverAgentMember(config, arguments.member, arguments.listen))


def _run_lock_clients(arguments: argparse.Namespace) -> None:
    """Runs the clients of a lock, until the process is stopped."""
    config = read_config(arguments.config, LockersConfig, "clients of a lock")
    from faultlab.runtime.process import log_to_stderr, run
    from faultlab.systems.locks.clients.process import LockClientsProcess

    log_to_stderr()
    run(
        lambda: LockClientsProcess(
            config, arguments.listen, arguments.admin_port, arguments.port, arguments.dashboard
        )
    )


def _run_dashboard(arguments: argparse.Namespace) -> None:
    """Serves the lock dashboard's page and receives its reports, until the process is stopped."""
    config = read_config(arguments.config, DashboardConfig, "a dashboard of locks")
    from faultlab.load.locust_import import import_locust

    import_locust()
    from faultlab.runtime.process import log_to_stderr
    from faultlab.systems.locks.dashboard.process import Dashboard

    log_to_stderr()
    Dashboard(config).run(arguments.listen, arguments.port, arguments.reports_port)


def _run_shards(arguments: argparse.Namespace) -> None:
    """Runs one member of a ShardedStore until it is stopped. Exits with `EXIT_DATA` for damaged data."""
    config = read_config(arguments.config, ShardsConfig, "a ShardedStore")
    _require_member(arguments)
    from faultlab.runtime.process import log_to_stderr, run
    from faultlab.systems.raft.errors import BadState, RaftError
    from faultlab.systems.raft.storage.errors import DamagedLog
    from faultlab.systems.sharding.member import ShardMember

    log_to_stderr()
    try:
        run(lambda: ShardMember(config, arguments.member, arguments.listen, _read_memory_limit()))
    except (BadState, DamagedLog) as error:
        sys.exit(_report_error(f"{config.data_dir}: {error}", EXIT_DATA))
    except RaftError as error:
        sys.exit(_report_error(error, MemberError.exit_code))


def _require_member(arguments: argparse.Namespace) -> None:
    """Raises ConfigError unless `--member` or `POD_NAME` says which member this process is."""
    if not arguments.member:
        raise ConfigError("which member is this? Give --member NAME, or set POD_NAME in the environment")


def _read_memory_limit() -> int | None:
    """Returns the memory limit in bytes that the environment gives, if any; raises ConfigError."""
    text = os.environ.get(MEMORY_LIMIT_VARIABLE)
    if not text:
        return None
    if not re.fullmatch("[1-9][0-9]{6,17}", text):
        raise ConfigError(
            f"{MEMORY_LIMIT_VARIABLE} is {text!r}; write bytes, at least a million, such as 268435456"
        )
    return int(text)


def _run_raft(arguments: argparse.Namespace) -> None:
    """Runs one Raft member until it is stopped; with `--replace`, has the member replaced first.

    Exits with `EXIT_DATA` if its data is damaged or its identity is refused.
    """
    config = read_config(arguments.config, RaftConfig, "a RaftCluster")
    _require_member(arguments)
    from faultlab.runtime.process import log_to_stderr, run
    from faultlab.systems.raft.errors import BadState, RaftError
    from faultlab.systems.raft.identity import IdentityRefused
    from faultlab.systems.raft.member import RaftMember
    from faultlab.systems.raft.replacement import replace
    from faultlab.systems.raft.storage.errors import DamagedLog

    log_to_stderr()
    try:
        if arguments.bootstrap:
            config = msgspec.structs.replace(config, initial_state="new")
        if arguments.replace:
            config = replace(config, arguments.member)
        run(lambda: RaftMember(config, arguments.member, arguments.listen, _read_memory_limit()))
    except BadState as error:
        message = f"{config.data_dir}: {error}. Restore the directory, or replace the member (--replace)"
        sys.exit(_report_error(message, EXIT_DATA))
    except (DamagedLog, IdentityRefused) as error:
        sys.exit(_report_error(error, EXIT_DATA))
    except RaftError as error:
        sys.exit(_report_error(error, MemberError.exit_code))


def _build_hosted_program(summary: str, *, package: str) -> Program:
    """Builds the subcommand for a protocol whose SYSTEM is in `faultlab.systems.PACKAGE.system`."""
    return Program(
        summary,
        f"One member of {summary}.",
        partial(
            _add_member_arguments,
            config_help='JSON, the same for all members: {"cluster": "demo", "members":'
            ' [{"name": "demo-0", "host": "10.0.0.1", "role": "..."}, ...], "dataDir": "/data"};'
            " docs/contributing/add-a-system.md says more",
        ),
        partial(_run_hosted, package),
    )


PROGRAMS: Final = {
    "raft": Program(
        summary="a key-value store replicated by Raft",
        description="One member of a RaftCluster: clients (RESP), peers and admin HTTP on the ports that"
        " the configuration gives it. A cluster begins when a majority of its members has started with"
        " --bootstrap. Without it, an empty data directory is refused (exit code 65), so that members that"
        " have lost their data do not begin another cluster.",
        add_arguments=_add_raft_arguments,
        run=_run_raft,
    ),
    **{name: _build_hosted_program(summary, package=name) for name, summary in HOSTED.items()},
    # Not in HOSTED, because it has no simulation.
    "guard": _build_hosted_program(
        "what the locks of a LockComparison protect, and who sees when they do not",
        package="locks.critical_section",
    ),
    "shards": Program(
        summary="a key-value store in shards, each replicated by Raft",
        description="One node of a ShardedStore: clients (RESP), peers and admin HTTP on the ports that the"
        " configuration gives it.",
        add_arguments=partial(
            _add_member_arguments,
            config_help='JSON, the same for all: {"cluster": "demo", "directory": ["demo-0"], "settings":'
            ' {"nodes": [{"address": {"name": "demo-0", "host": "10.0.0.1"}}, ...]}};'
            " docs/systems/commands.md has a whole one",
        ),
        run=_run_shards,
    ),
    "failover-agent": Program(
        summary="the failover agent of one PostgreSQL server of a ReplicatedStore",
        description="Elects a primary with the other failover agents, and promotes or attaches its server.",
        add_arguments=partial(
            _add_member_arguments,
            config_help="a GroupConfig with FailoverAgentSettings, as JSON",
        ),
        run=_run_failover_agent,
    ),
    "lock-clients": Program(
        summary="clients of one lock of a LockComparison",
        description="Clients that take a lock, write to what it protects and give it back, over and over.",
        add_arguments=_add_lock_clients_arguments,
        run=_run_lock_clients,
    ),
    "lock-dashboard": Program(
        summary="Locust's dashboard for the clients of a LockComparison",
        description="Serves Locust's page with the calls that the clients of all locks report.",
        add_arguments=_add_dashboard_arguments,
        run=_run_dashboard,
    ),
}


def read_config[ConfigT](path: Path, kind: type[ConfigT], system_description: str) -> ConfigT:
    """Decodes the JSON file at `path` as `kind`. Raises ConfigError, which mentions `system_description`."""
    try:
        if path.stat().st_size > _MAX_CONFIG_BYTES:
            raise ConfigError(f"{path} is longer than {_MAX_CONFIG_BYTES} bytes; is it the configuration?")
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except OSError as error:
        raise ConfigError(f"cannot read the configuration {path}: {error.strerror}") from error
    except msgspec.MsgspecError as error:
        raise ConfigError(f"{path} is no configuration of {system_description}: {error}") from error


def _report_error(error: Exception | str, code: int) -> int:
    """Logs the error, or prints it to standard error if logging is not set up. Returns `code` unchanged."""
    if logging.getLogger().hasHandlers():
        logging.getLogger("faultlab").error("%s", error)
    else:
        print(f"faultlab-node: {error}", file=sys.stderr)
    return code
