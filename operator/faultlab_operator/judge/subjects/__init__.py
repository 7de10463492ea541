"""What a run has tested: a store, a service, or a system with clients of its own."""

from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.subjects.own_clients import OwnClients
from faultlab_operator.judge.subjects.service import Service
from faultlab_operator.judge.subjects.store import Store


def subject_of(measured: Measurements) -> Subject:
    """Returns the subject of a run, chosen by who wrote the run's history."""
    if not measured.record.has_load:
        return OwnClients(measured)
    return Service(measured) if measured.record.of_requests else Store(measured)
