"""What a run has tested: a store, a service, or a system with clients of its own."""

from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.subjects.own_clients import OwnClientsSubject
from faultlab_operator.judge.subjects.service import ServiceSubject
from faultlab_operator.judge.subjects.store import StoreSubject


def create_subject(measured: Measurements) -> Subject:
    """Returns the subject of a run, chosen by who wrote the run's history."""
    if not measured.record.has_load:
        return OwnClientsSubject(measured)
    return ServiceSubject(measured) if measured.record.is_request_load else StoreSubject(measured)
