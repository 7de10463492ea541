"""`--setup`: runs migrations and seeds in a copy."""

import time
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_search.compose.names import to_label, to_unique_label
from faultlab_search.compose.pods import Outcome, Pods, get_container_status
from faultlab_search.compose.translation import SERVICE_LABEL
from faultlab_search.compose.volumes import build_manifest

MAX_STEPS: Final = 20
MAX_COMMAND_BYTES: Final = 2000
"""A command travels in a URL."""
STEP_TIMEOUT_S: Final = 600
SPARE_POD_TIMEOUT_S: Final = 120
EXIT_DELAY_S: Final = 2
"""How long a container's exit may take to show in its pod's status."""


class SetupStep(NamedTuple):
    """A shell command that runs once in a service, whenever a copy starts."""

    service: str
    command: str

    def __str__(self) -> str:
        return f"{self.service}: {self.command}"


def parse_steps(options: Sequence[str], services: Collection[str]) -> list[SetupStep]:
    """Returns the values of `--setup`. Raises CliError, which never repeats a command."""
    if len(options) > MAX_STEPS:
        raise CliError(f"--setup: expected at most {MAX_STEPS} commands: put the others into a script")
    steps = []
    for option in options:
        service, _, command = map(str.strip, option.partition(":"))
        if service not in services or not command:
            raise CliError(
                f"--setup: expected 'SERVICE: COMMAND', with a service of the copy ({', '.join(services)})"
            )
        if not command.isprintable() or len(command.encode()) > MAX_COMMAND_BYTES:
            raise CliError(f"--setup: expected one line of at most {MAX_COMMAND_BYTES:,} bytes")
        if PLACEHOLDER in command:
            raise CliError(f"--setup: replace {PLACEHOLDER} by the secret, or by a variable of {service}")
        steps.append(SetupStep(service, command))
    return steps


def run_step(pods: Pods, step: SetupStep, timeout_s: float) -> Outcome:
    """Runs the command in the service's container, or in a spare pod if that does not keep running."""
    if before := _find_running_pod(pods, step.service):
        outcome = pods.run_script(before, step.command, timeout_s)
        if outcome.exit_code == 0:
            return outcome
        time.sleep(EXIT_DELAY_S)
        after = _find_running_pod(pods, step.service)
        if after and get_container_status(after)["state"] == get_container_status(before)["state"]:
            return outcome
    return _run_in_spare_pod(pods, step, timeout_s)


def _find_running_pod(pods: Pods, service: str) -> Document | None:
    for pod in pods.list_by_service(service):
        if "running" in get_container_status(pod).get("state", {}):
            return pod
    return None


def _run_in_spare_pod(pods: Pods, step: SetupStep, timeout_s: float) -> Outcome:
    """Runs the command in a new pod with the service's image, variables and volumes, and deletes that pod."""
    template = pods.translation.workloads[step.service]["spec"]["template"]
    container = template["spec"]["containers"][0] | {
        "command": ["sleep", str(SPARE_POD_TIMEOUT_S + STEP_TIMEOUT_S)],
        "args": [],
    }
    container.pop("readinessProbe", None)
    spec = template["spec"] | {"containers": [container], "terminationGracePeriodSeconds": 1}
    name = to_unique_label(f"setup-{to_label(step.service)}")
    manifest = build_manifest("Pod", name, spec=spec)
    # The NetworkPolicy selects this label, and no Service selects this value.
    manifest["metadata"]["labels"] = template["metadata"]["labels"] | {SERVICE_LABEL: name}
    pods.kube.apply(manifest, pods.namespace)
    try:
        deadline = time.monotonic() + SPARE_POD_TIMEOUT_S
        while not (pod := _find_running_pod(pods, name)):
            has_exited = any(get_container_status(pod).get("lastState") for pod in pods.list_by_service(name))
            if has_exited or time.monotonic() > deadline:
                return Outcome(None, [*pods.list_warnings(manifest), "A pod for the command does not start."])
            time.sleep(0.5)
        return pods.run_script(pod, step.command, timeout_s)
    finally:
        pods.kube.delete(f"{pods.path}/{name}", wait_s=SPARE_POD_TIMEOUT_S)
