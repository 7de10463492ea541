"""A run of a few hundred operations with one fault, whose events are recorded as the operator does it."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import FaultRecord, VerdictDocument
from faultlab.history.events import Event
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.collection.run_events import record_fault
from faultlab_operator.scenario.environment import ObservedFault

from tests.e2e.recount import discrepancies
from tests.unit.operator.judge.sample import MEMBERS, MS, START, S, Sample, at, sample


def short_run(fails: Callable[[Event], bool] = lambda _: False, **fault: Any) -> Sample:
    """Returns a run in which demo-0 leads, and the fault lasts from 1 s to 3 s.

    The keys a and b are written every 20 ms in turn.
    """
    made = Sample(sample(rate=0).record)
    kind = "ProcessFault" if "action" in fault else "NetworkPartition"
    record = FaultRecord("fault", kind, at(S), at(2 * S), at(3 * S), at(3 * S))
    made.change(faults=(msgspec.structs.replace(record, **fault),))
    for member in MEMBERS:
        made.say("Started", -2 * S, subject=member)
    made.say("LeaderElected", -S, subject="demo-0", term=1)
    for number in range(200):
        call = Event(
            0, "invoke", "write", "ab"[number % 2], number, number * 20 * MS, member=MEMBERS[number % 5]
        )
        answer = msgspec.structs.replace(call, type="fail" if fails(call) else "ok", time=call.time + MS)
        made.history += [call, answer]
    return made


def judged(made: Sample, directory: Path) -> VerdictDocument:
    recorder = Recorder(made.write(directory))
    recorder.load_start_ns = START
    for fault in made.record.faults:
        record_fault(recorder, ObservedFault(fault), at(3 * S))
    recorder.close()
    return judge(load_run(directory), run_faultlab_checker, time.monotonic() + 60)


def recounted(made: Sample, directory: Path) -> VerdictDocument:
    """Returns the verdict, once the independent recount has confirmed its numbers."""
    verdict = judged(made, directory)
    wrong = discrepancies(directory, msgspec.to_builtins(verdict))
    assert not wrong, wrong
    return verdict
