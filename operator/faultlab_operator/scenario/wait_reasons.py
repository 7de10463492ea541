"""Says what a run is waiting for. Pure."""

from collections.abc import Sequence

from faultlab.contract.run import Phase
from faultlab.text import join_names
from faultlab_operator.runs.limits import MAX_PULL_S
from faultlab_operator.scenario.environment import Observation, ObservedSystem
from faultlab_operator.scenario.resource import ScenarioSpec


def describe_unready_systems(observed: Observation) -> str:
    """Names the systems that are not ready, with their messages. Empty if all are ready."""
    unready = [(key.name, system.message) for key, system in observed.systems.items() if not system.ready]
    return "; ".join(f"{name}: {message or 'no status yet'}" for name, message in unready)


def describe_pulls(images: Sequence[str]) -> str:
    """Says which images the run waits for. Empty if there are none."""
    return f"a node is still pulling {join_names(images)}, or creating its container" if images else ""


def describe_rollout(system: ObservedSystem) -> str:
    """Says how far a workload's rollout is, and what holds it up."""
    return "; ".join(filter(None, (system.message, system.failing_probe)))


def explain_hopeless(observed: Observation) -> str:
    """Returns why the systems cannot become ready, or an empty string while they may."""
    for system in observed.systems.values():
        if system.hopeless:
            return f"cannot become healthy: {system.complaint}"
        # Two leaders of one term, for example, never yield to each other. The judge has its proof already.
        if system.alarm and not system.ready:
            return f"broke before it was healthy: {system.alarm}"
    return ""


def explain_timeout(spec: ScenarioSpec, phase: Phase, observed: Observation) -> str:
    """Returns the reason for a run that timed out, which names what it was waiting for."""
    reason = _describe_timeout(spec, phase, observed)
    if pulls := describe_pulls(observed.awaited_images):
        return f"{reason}; {pulls} (the timeout allows {MAX_PULL_S / 60:.0f} more minutes for that)"
    return reason


def _describe_timeout(spec: ScenarioSpec, phase: Phase, observed: Observation) -> str:
    """Says what did not happen within the timeout."""
    within = f"within the timeout of {spec.timeout}"
    missing = [key.name for key, system in observed.systems.items() if not system.exists]
    if phase == "Deploy" and missing:
        return f"{', '.join(missing)} could not be created {within}"
    if phase == "Healthy" and describe_unready_systems(observed):
        probes = dict.fromkeys(system.failing_probe for system in observed.systems.values())
        return (
            f"not healthy {within}: {'; '.join(filter(None, (describe_unready_systems(observed), *probes)))}"
        )
    status = observed.load.status
    if phase == "WarmUp" and status is not None and status.setup_ns and not status.since_setup_ns:
        return (
            f"the load's setup did not end {within}: not every user has begun a task; "
            "if test_start or on_start needs longer, raise timeout"
        )
    if phase in ("Setup", "WarmUp") and (status is None or status.phase == "starting"):
        return f"the load did not start {within}: {observed.load.complaint}".removesuffix(": ")
    for key, system in observed.systems.items():
        if phase == "Fault" and system.progressed_at is not None:
            return f"the rollout of {key.name} did not complete {within}: {describe_rollout(system)}"
    if phase == "Fault" and observed.lagging:
        return f"the system did not recover {within}: {observed.lagging}"
    return f"the run took longer than its timeout of {spec.timeout}"
