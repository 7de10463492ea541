"""Chooses the service of a copy that gets the load."""

import time
from typing import Final

import httpx

from faultlab_cli.cluster.remote import Forwarder, build_api_server
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_kube.remote.client import PodName
from faultlab_search.compose.names import to_label
from faultlab_search.compose.obstacles import is_tool
from faultlab_search.compose.project import Project
from faultlab_search.compose.startup import POLL_INTERVAL_S, Startup
from faultlab_search.compose.stores import identify_server
from faultlab_search.compose.translation import PUBLISHED_SUFFIX, SERVICE_LABEL, list_published_ports

FIRST_ANSWER_TIMEOUT_S: Final = 120
OTHER_ANSWERS_TIMEOUT_S: Final = 30
"""How much later than the first a candidate may answer. One that has crashed is awaited longer."""


def find_loaded_port(scenario: Document) -> str | None:
    """Returns the SERVICE:PORT to which a Scenario sends its load, or None if it names none."""
    for system in scenario["spec"].get("systems") or ():
        match system:
            case {"spec": {"service": {"name": name, "port": port}}}:
                return f"{name}:{port}"
    return None


def list_candidates(project: Project, requested: str | None) -> dict[str, list[int]]:
    """Returns the ports that may get the load, by service. Raises CliError if there are none.

    `requested` is NAME or NAME:PORT. Such a port is published, if the file does not do that.
    """
    wanted, _, port = (requested or "").partition(":")
    if port and not (port.isdecimal() and len(port) <= 5 and 0 < int(port) < 2**16):
        raise CliError("--service: expected NAME or NAME:PORT, with a port from 1 to 65535")
    candidates = {}
    for name, service in project.services.items():
        if identify_server(service):
            continue
        if wanted in (name, to_label(name), to_label(name) + PUBLISHED_SUFFIX):
            if port:
                service.setdefault("ports", []).insert(0, {"target": int(port)})
            candidates[name] = [int(port)] if port else list_published_ports(service)
        elif not wanted and not is_tool(name, service):
            candidates[name] = list_published_ports(service)
    if not any(candidates.values()):
        names = [name for name, service in project.services.items() if not identify_server(service)]
        problem = "found no published port for the load"
        if wanted and not candidates:
            problem = f"{wanted[:100]} is no service that can get the load"
        raise CliError(
            f"{problem}: write --service NAME:PORT, with the container's port of "
            f"a service that is not a store ({', '.join(names) or 'there is none'})"
        )
    return {name: ports for name, ports in candidates.items() if ports}


def choose_front(startup: Startup, candidates: dict[str, list[int]]) -> str:
    """Returns SERVICE:PORT of the one candidate that answers HTTP. Raises CliError for none or several."""
    answering = _await_answers(startup, candidates)
    if len(answering) > 1:
        choices = "".join(f"\n  --service {name}:{port}" for name, port in answering.items())
        raise CliError(f"several services answer HTTP. Choose where the load goes:{choices}")
    name, port = answering.popitem()
    for service in startup.translation.services:
        for entry in service["spec"]["ports"]:
            if (service["spec"]["selector"][SERVICE_LABEL], entry["port"]) == (to_label(name), port):
                entry["appProtocol"] = "http"
                startup.kube.apply(service, startup.namespace)
    return f"{to_label(name)}{PUBLISHED_SUFFIX}:{port}"


def recheck_candidates(startup: Startup, candidates: dict[str, list[int]]) -> None:
    """Raises CliError if a candidate has exited since the last look, and does not come back."""
    # The run without faults judges the other services, and a crash from which a candidate comes back.
    startup.watched = list(candidates)
    before = dict(startup.exits)
    startup.observe()
    exited = {name: ports for name, ports in candidates.items() if startup.exits[name] > before[name]}
    if exited:
        _await_answers(startup, exited)


def _await_answers(startup: Startup, candidates: dict[str, list[int]]) -> dict[str, int]:
    """Returns the port of each candidate that answers HTTP. Raises CliError for none, or if one has failed.

    A silent candidate is passed over only if it has run without a crash. Otherwise the load could go to a
    dashboard, and pass while the application is down.
    """
    answering: dict[str, int] = {}
    crashed: list[str] = []
    deadline = time.monotonic() + FIRST_ANSWER_TIMEOUT_S
    others_deadline = deadline
    silent = [name for name in candidates if startup.translation.workloads[name]["kind"] != "Job"]
    while silent and time.monotonic() < (deadline if crashed else others_deadline):
        time.sleep(POLL_INTERVAL_S)
        startup.observe(silent)
        for name in silent:
            if name in startup.ended:
                raise startup.build_error(name, "has ended, so it cannot get the load")
            for port in candidates[name]:
                if name not in answering and _answers_http(startup, name, port):
                    answering[name] = port
                    others_deadline = min(others_deadline, time.monotonic() + OTHER_ANSWERS_TIMEOUT_S)
        silent = [name for name in silent if name not in answering]
        crashed = [name for name in silent if startup.exits.get(name)]
    if crashed or not answering:
        raise startup.build_error([*crashed, *candidates][0], "answers HTTP on no published port")
    for name in silent:
        startup.report(name, f"{name} answers HTTP on no published port, so it gets no load.")
    return answering


def _answers_http(startup: Startup, name: str, port: int) -> bool:
    """Returns whether `GET /` gets a response with any status."""
    pods = startup.pods.list_by_service(name)
    if not pods:
        return False
    pod = PodName(startup.namespace, pods[0]["metadata"]["name"])
    try:
        with (
            Forwarder(build_api_server(startup.kube)) as forwarder,
            forwarder.forward_port(pod, port, on_failure=lambda _: None) as local_port,
            httpx.stream("GET", f"http://127.0.0.1:{local_port}/", trust_env=False),
        ):
            return True
    except httpx.HTTPError:
        return False
