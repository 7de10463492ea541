"""Finds out whether this node can pause and kill processes, by doing both."""

from collections.abc import Callable
from contextlib import closing

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import ProcessInjection
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck, Injector
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject

_Factory = Callable[[ContainerFinder, float], Injector[ProcessInjection]]


def _try_pause_and_kill(create: _Factory) -> None:
    """Pauses, resumes and then kills a test process. Raises KernelRefused if a step fails."""
    with running_subject() as subject, closing(create(subject, TIMEOUT_S)) as injector:
        pause = ProcessInjection(NAME, LEASE_MS, held=(POD,))
        kill = ProcessInjection(NAME, LEASE_MS, killed=(POD,), unseen=True)
        for injection in (pause, kill):
            subject.read_clock_offset_s()  # It answers only while it runs.
            with injected(injector, injection):
                pass


def make_checks(create: _Factory) -> dict[str, CapabilityCheck]:
    """Returns the check of the `ptrace` capability, which pauses and kills a test process with a new injector
    from `create`.
    """
    return {
        "ptrace": CapabilityCheck(
            "ProcessFault: pause and kill processes", lambda: _try_pause_and_kill(create), ALLOW_PTRACE
        )
    }
