"""Finds out whether this node can pause and kill processes, by doing both."""

from contextlib import closing
from typing import Final

from faultlab_chaos.contract.wire import ProcessInjection
from faultlab_chaos.injectors.contract import Trial
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, PATIENCE_S, POD, injected, running_subject


def _ptrace() -> None:
    from faultlab_chaos.injectors.process.injector import ProcessInjector  # It imports TRIALS.

    with running_subject() as subject, closing(ProcessInjector(subject, PATIENCE_S)) as injector:
        pause = ProcessInjection(NAME, LEASE_MS, held=(POD,))
        kill = ProcessInjection(NAME, LEASE_MS, killed=(POD,), unseen=True)
        for wish in (pause, kill):
            subject.clock_offset_s()  # It answers only while it runs.
            with injected(injector, wish):
                pass


TRIALS: Final = {"ptrace": Trial("ProcessFault: pause and kill processes", _ptrace)}
