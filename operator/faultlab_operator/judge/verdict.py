"""The verdict on a run, as a pure function of what the run's directory holds.

It takes three steps. `measure` finds out what happened. `decide` compares that with what the scenario
expects. `describe` puts the result into words, and cannot change it. What differs between a store and a
service is behind one interface, `Subject`.
"""

from faultlab.contract.run import VerdictDocument
from faultlab_operator.judge.decision import decide
from faultlab_operator.judge.description import describe
from faultlab_operator.judge.linearizability import Checker
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.measurements import Measurements, measure
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.subjects.own_clients import OwnClientsSubject
from faultlab_operator.judge.subjects.service import ServiceSubject
from faultlab_operator.judge.subjects.store import StoreSubject


def judge(run: RecordedRun, checker: Checker, deadline: float) -> VerdictDocument:
    """Judges a run and returns its verdict document.

    `deadline` is the value of `time.monotonic()` by which the checks must end. Raises SpecError for an
    unknown expectation.
    """
    measured = measure(run)
    subject = _create_subject(measured)
    decision = decide(measured, subject, checker, deadline)
    return describe(measured, subject, decision)


def _create_subject(measured: Measurements) -> Subject:
    """Returns the subject of a run, chosen by who wrote the run's history."""
    if not measured.record.has_load:
        return OwnClientsSubject(measured)
    return ServiceSubject(measured) if measured.record.is_request_load else StoreSubject(measured)
