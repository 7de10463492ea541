"""Chooses the service of a copy that gets the load."""

import time
from typing import Final

import httpx

from faultlab_cli.cluster.remote import Forwarder, build_api_server
from faultlab_cli.compose.names import to_label
from faultlab_cli.compose.project import Project
from faultlab_cli.compose.startup import POLL_INTERVAL_S, Startup
from faultlab_cli.compose.stores import identify_server
from faultlab_cli.compose.translation import PUBLISHED_SUFFIX, SERVICE_LABEL, list_published_ports
from faultlab_cli.discovery import vocabulary
from faultlab_cli.errors import CliError
from faultlab_cli.manifest_files import Document
from faultlab_kube.remote.client import PodName

FIRST_ANSWER_TIMEOUT_S: Final = 120
OTHER_ANSWERS_TIMEOUT_S: Final = 10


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
        elif not wanted and not vocabulary.matches_name(vocabulary.TOOL, {**service, "name": name}):
            candidates[name] = list_published_ports(service)
    if not any(candidates.values()):
        names = [name for name, service in project.services.items() if not identify_server(service)]
        raise CliError(
            "found no published port for the load: write --service NAME:PORT, with the container's port of "
            f"a service that is not a store ({', '.join(names) or 'there is none'})"
        )
    return {name: ports for name, ports in candidates.items() if ports}


def choose_front(startup: Startup, candidates: dict[str, list[int]]) -> str:
    """Returns SERVICE:PORT of the one candidate that answers HTTP. Raises CliError for none or several."""
    answering: dict[str, int] = {}
    deadline = time.monotonic() + FIRST_ANSWER_TIMEOUT_S
    while len(answering) < len(candidates) and time.monotonic() < deadline:
        time.sleep(POLL_INTERVAL_S)
        startup.observe()
        for name, ports in candidates.items():
            for port in ports:
                if name not in answering and _answers_http(startup, name, port):
                    answering[name] = port
                    deadline = min(deadline, time.monotonic() + OTHER_ANSWERS_TIMEOUT_S)
    if not answering:
        raise startup.build_error(next(iter(candidates)), "answers HTTP on no published port")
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


def _answers_http(startup: Startup, name: str, port: int) -> bool:
    """Returns whether `GET /` gets a response with any status."""
    pods = startup.list_pods(name)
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
