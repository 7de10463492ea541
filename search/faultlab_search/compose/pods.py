"""Looks into the pods of a copy: their states, logs and warnings, and commands that run in them."""

import asyncio
import re
from contextlib import suppress
from typing import Final, NamedTuple

from faultlab.masking.masker import Masker
from faultlab.text import format_count
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.cluster.remote import build_api_server
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_kube.remote.client import PodName, RemoteError, execute
from faultlab_search.compose.names import to_label
from faultlab_search.compose.translation import SERVICE_LABEL, Translation

MAX_LOG_LINES: Final = 500
TAIL_LINES: Final = 50
"""The lines at the end of a log that an error quotes. A stack or two may follow the line that matters."""
SHORT_TAIL_LINES: Final = 10
"""The lines that a warning quotes."""
MAX_LINE_LENGTH: Final = 2000
MAX_OUTPUT_BYTES: Final = 2**16
"""The number of bytes that are kept from the end of a command's output."""
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*m")


class Outcome(NamedTuple):
    """How a command in a container has ended."""

    exit_code: int | None
    """None if it did not run to its end. The last line then says why."""
    lines: list[str]


class Pods:
    """The pods of a copy. Text from them has secrets until it has gone through `quote`. Raises CliError."""

    def __init__(self, kube: Kube, namespace: str, translation: Translation) -> None:
        self.kube = kube
        self.namespace = namespace
        self.translation = translation
        self.path = f"/api/v1/namespaces/{namespace}/pods"

    def list_by_service(self, name: str) -> list[Document]:
        """Returns the pods of a service, except those that are being deleted."""
        selector = f"{SERVICE_LABEL}={to_label(name)}"
        pods = self.kube.list_objects(self.path, params={"labelSelector": selector})
        return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]

    def read_log(self, pod: Document, container: str) -> list[str]:
        """Returns the last lines that the container has logged in its latest run."""
        options = {"container": container, "tailLines": MAX_LOG_LINES}
        with suppress(ApiError):  # A container that has not started has no log.
            response = self.kube.request("GET", f"{self.path}/{pod['metadata']['name']}/log", params=options)
            return _split_lines(response.text)
        return []

    def list_warnings(self, pod: Document) -> list[str]:
        """Returns the pod's last warnings, except that it is being restarted."""
        selector = {"fieldSelector": f"involvedObject.name={pod['metadata']['name']},type=Warning"}
        with suppress(ApiError):
            events = self.kube.list_objects(f"/api/v1/namespaces/{self.namespace}/events", params=selector)
            messages = [event.get("message", "") for event in events if event.get("reason") != "BackOff"]
            return _split_lines("\n".join(messages[-3:]))
        return []

    def run_script(self, pod: Document, script: str, timeout_s: float) -> Outcome:
        """Runs a shell script in the pod's container, as `docker compose exec` would."""
        name = PodName(self.namespace, pod["metadata"]["name"], pod["spec"]["containers"][0]["name"])
        output = bytearray()

        def collect(_channel: object, data: bytes) -> None:
            output.extend(data)
            if len(output) > MAX_OUTPUT_BYTES:  # The rest of a cut line could be half a secret.
                output[:] = output[-MAX_OUTPUT_BYTES:].partition(b"\n")[2]

        exit_code = None
        session = execute(build_api_server(self.kube), name, ["sh", "-c", script], collect)
        try:
            exit_code = asyncio.run(asyncio.wait_for(session, timeout_s))
        except TimeoutError:
            output += f"\nIt has not ended after {timeout_s:.0f} s.".encode()
        except RemoteError as error:
            output += f"\n{error}".encode()
        return Outcome(exit_code, _split_lines(output.decode(errors="replace")))

    def describe(self, pod: Document, log_lines: int = TAIL_LINES) -> str:
        """Quotes a container's state, its pod's warnings, and the end of its log.

        The container is the service's own, unless an init container keeps it from starting.
        """
        statuses = list_unfinished_containers(pod)
        if not statuses:
            return self.quote(["State: no container yet", *self.list_warnings(pod)])
        status = statuses[0]
        # While a container waits for its restart, its log is that of the run that failed.
        log = self.read_log(pod, status["name"])
        heading = "Last log lines:" if log else "Its log is empty."
        summary = [*_describe_state(status), *self.list_warnings(pod), heading]
        return self.quote(summary) + self.quote(log, log_lines).replace("\n", "\n  ")

    def quote(self, lines: list[str], count: int = TAIL_LINES) -> str:
        """Returns the last lines without secrets and control characters, each indented on a new line."""
        masker = Masker(self.translation.secret_finder.values)
        masked = masker.mask("\n".join(lines)).splitlines()
        return "".join(f"\n  {escape_controls(line[:500])}" for line in masked[-count:])


def list_unfinished_containers(pod: Document) -> list[Document]:
    """Returns the statuses of the init containers that are not done, and then that of the service's own."""
    status = pod.get("status", {})
    unfinished = [init for init in status.get("initContainerStatuses", ()) if not init.get("ready")]
    return [*unfinished, *status.get("containerStatuses", ())]


def _describe_state(status: Document) -> list[str]:
    """Returns a line on a container's state and last exit, and then what its runtime said about them."""
    state = status.get("state", {})
    waiting = state.get("waiting", {})
    ended = state.get("terminated") or status.get("lastState", {}).get("terminated", {})
    if "running" in state:
        parts = ["running", "ready" if status.get("ready") else "not ready"]
    else:
        parts = [f"waiting ({waiting.get('reason')})" if waiting else "exited"]
    if restarts := status.get("restartCount"):
        parts.append(format_count(restarts, "restart"))
    if ended:
        parts.append(f"last exit code {ended['exitCode']} ({ended.get('reason', 'no reason')})")
    return [f"Container {status['name']}: {', '.join(parts)}", *_split_lines(ended.get("message", ""))]


def get_container_status(pod: Document) -> Document:
    """Returns the status of the service's own container, which is empty until the pod has a node."""
    statuses = pod.get("status", {}).get("containerStatuses") or [{}]
    return dict(statuses[0])


def _split_lines(text: str) -> list[str]:
    """Returns the lines that are not blank, without colours."""
    return [line[:MAX_LINE_LENGTH] for line in _COLOUR.sub("", text).splitlines() if line.strip()]
