"""`faultlab client check`: tries a client without faults, on this machine or in a scenario's world."""

import ast
import copy
import logging
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from faultlab.contract.addresses import strip_host_brackets
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_cli.errors import CliError
from faultlab_cli.runs.own_locks import find_comparison
from faultlab_operator.systems.locks import MUTUAL_EXCLUSION

OPERATION_TIMEOUT_S: Final = 2.0
_MAX_NAME_LENGTH: Final = 40
_FAULT_FIELDS: Final = (
    "timeline",
    "nemesis",
    "changes",
    "alternatives",
    "unpreventable",
    "invocation",
    "description",
)
_CLIENT_CHECKS: Final = ("acknowledgedWritesKept", "noUnexpectedValues")
"""The checks that test the client itself.

A sound store can fail the other checks without any fault, as a weak isolation level does.
"""


def remove_faults(scenario: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a short copy of the scenario, named NAME-check, that tests only whether the client works.

    The copy has the same systems and workload, no faults, a light load, and only the checks for a client.
    Raises CliError if it has neither a LockComparison nor a load with a client workload.
    """
    short = copy.deepcopy(dict(scenario))
    spec = short.get("spec") or {}
    for field in _FAULT_FIELDS:
        spec.pop(field, None)
    checks = [MUTUAL_EXCLUSION] if find_comparison(short) else _lighten_load(spec.get("load"))
    spec["expect"] = [{"check": name} for name in checks]
    spec |= {"title": "Does the client work without faults?", "warmUp": {"duration": "2s"}, "settle": "1s"}
    short["metadata"]["name"] = f"{short['metadata']['name'][:_MAX_NAME_LENGTH].rstrip('-.')}-check"
    return short


def _lighten_load(load: Any) -> Sequence[str]:
    """Gives the load a low, even rate, and returns the checks for its client. Raises CliError without one."""
    if not isinstance(load, dict) or str(load.get("workload")) not in CLIENT_WORKLOADS:
        raise CliError(f"the scenario needs load.workload: write one of {', '.join(CLIENT_WORKLOADS)}")
    for field in ("shape", "stop"):
        load.pop(field, None)
    # Keep the load light, or the client would be blamed for a slow machine.
    load["arrival"] = {"mode": "constantRate", "operationsPerSecond": 50}
    checks = [name for name in CLIENT_WORKLOADS[load["workload"]].checks if name in _CLIENT_CHECKS]
    return checks or _CLIENT_CHECKS[:1]


def has_client(scenario: Mapping[str, Any]) -> bool:
    """Returns whether the manifest has the client's code, or says where it is."""
    match scenario:
        case {"spec": {"load": {"client": dict(client)}}}:
            return any(field in client for field in ("inline", "configMap", "files", "packedFiles"))
    return False


def guess_workload(file: Path) -> str:
    """Returns the workload of whose methods the client's file defines the largest share.

    Raises CliError if the file is not valid Python, or if several workloads tie.
    """
    try:
        nodes = list(ast.walk(ast.parse(file.read_bytes())))
    except SyntaxError as error:
        line = f", line {error.lineno}" if error.lineno else ""
        raise CliError(f"{file}{line}: SyntaxError: {error.msg}", code=1) from error
    except (ValueError, RecursionError) as error:
        raise CliError(f"{file} is not a Python file: {error}") from error
    defined = {node.name for node in nodes if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)}
    shares = {
        name: len(defined & workload.methods.keys()) / len(workload.methods)
        for name, workload in CLIENT_WORKLOADS.items()
    }
    best = [name for name, share in shares.items() if share == max(shares.values())]
    if len(best) > 1:
        raise CliError(
            f"{file} does not define one workload's methods: add --workload with one of {', '.join(best)}; "
            "or, for a lock, name the class Lock"
        )
    return best[0]


def parse_members(options: Sequence[str]) -> list[PeerAddress]:
    """Parses `--member HOST:PORT` options into addresses. Raises CliError for a malformed option."""
    members = []
    for option in options:
        host, _, port = option.rpartition(":")
        if "," in host:
            raise CliError(f"--member {option}: give each member with a --member of its own")
        if not host or not port.isascii() or not port.isdigit() or len(port) > 5 or not 0 < int(port) < 65536:
            raise CliError(f"--member {option}: write HOST:PORT, such as 127.0.0.1:6379")
        members.append(PeerAddress(option, strip_host_brackets(host), client_port=int(port)))
    return members


def try_locally(
    file: Path, workload: str, members: Sequence[PeerAddress], limit_s: float, notify: Callable[[str], object]
) -> bool:
    """Imports the client in a subprocess, and tries it on the members if there are any.

    Reports progress to `notify`, and returns whether the client works. Raises CliError on Windows.
    """
    if sys.platform == "win32":
        raise CliError("on Windows a client can be tried only in a cluster: name its scenario")
    from faultlab.load.own_client.process import ClientCode, ClientProcess
    from faultlab.load.own_client.results import ClientContractError
    from faultlab.load.own_client.trial import ClientTrial
    from faultlab.masking.load import SECRETS

    SECRETS.learn_options((), {})  # The shell's variables may have a login.
    absolute_path = file.absolute()
    process = ClientProcess(
        ClientCode(absolute_path, absolute_path.parent, workload), members, lambda _: None
    )
    try:
        with _forward_log(notify):
            try:
                process.start()
                notify(
                    f"{file} has the methods of the workload {workload}: {', '.join(sorted(process.methods))}"
                )
                if members:
                    ClientTrial(process, members, timeout_s=OPERATION_TIMEOUT_S, limit_s=limit_s).run(
                        workload
                    )
            finally:
                process.stop()
    except ClientContractError as mistake:
        notify(f"The client does not work: {mistake}")
        return False
    notify(
        "The client works."
        if members
        else "None was called. To try them, add a scenario or --member HOST:PORT."
    )
    return True


@contextmanager
def _forward_log(notify: Callable[[str], object]) -> Iterator[None]:
    """Passes the lab's log to `notify` during the block.

    The log has the trial's steps, and all that the client prints.
    """

    class Handler(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            """Passes the record's message, indented, to `notify`."""
            notify(f"  {record.getMessage()}")

    logger = logging.getLogger("faultlab")
    handler = Handler()
    level = logger.level
    logger.setLevel(logging.INFO)
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)
        logger.setLevel(level)
