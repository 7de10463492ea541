"""The extra time and validation that a scenario with the user's own client needs. Pure."""

from collections.abc import Iterator, Mapping
from typing import Any

from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_operator.judge.check_registry import get_check_name, get_declaration
from faultlab_operator.judge.checks.contents import CONTENT_CHECKS, explain_missing_client
from faultlab_operator.loads.protocol import describe_protocol_mismatch
from faultlab_operator.scenario.resource import ScenarioSpec


def has_client(spec: ScenarioSpec) -> bool:
    """Returns whether the scenario's load uses the user's own client."""
    return spec.load is not None and spec.load.client is not None


def get_extra_final_read_s(spec: ScenarioSpec) -> float:
    """Returns how much longer the final reads of the user's own client may take than those of other loads.

    That covers their timeout, a last read that hangs, and ending the client's calls before and after them.
    """
    if spec.load is None or spec.load.client is None:
        return 0.0
    return 10 + 1.5 * spec.load.client.final_read_timeout.seconds + 3 * spec.load.operation_timeout.seconds


def find_client_errors(spec: ScenarioSpec, system: Mapping[str, Any] | None) -> Iterator[str]:
    """Yields a message for each mismatch between the user's code, the system and the expectations.

    `system` is the spec of the system under load, if that is known.
    """
    if spec.load is None:
        return
    if system is not None and (problem := describe_protocol_mismatch(spec.load, system.get("speaks", ""))):
        yield problem
        return
    for index, entry in enumerate(spec.expect or ()):
        if problem := _explain_workload_mismatch(get_check_name(entry.to_entry()), spec.load.workload):
            yield f"expect[{index}]: {problem}"


def _explain_workload_mismatch(name: str, workload: str | None) -> str:
    """Returns why a load with this `workload` cannot decide the check, or an empty string if it can."""
    if workload is None:
        return explain_missing_client(CONTENT_CHECKS[name]) if name in CONTENT_CHECKS else ""
    fitting = get_declaration(name).workloads
    if fitting is None or workload in fitting:
        return ""
    instead = ", ".join(CLIENT_WORKLOADS[workload].checks)
    return f"the workload {workload} cannot show {name}: write for example {instead}"
