"""Finds where the history of a load that did not finish may lack operations.

Each worker writes its own file through a buffer, so a worker that is killed loses its last operations while
the others go on and read what it wrote. Up to the last event of the shortest file nothing is missing.
"""

from collections.abc import Iterable

from faultlab.contract.load import PROCESSES_PER_WORKER
from faultlab.history.events import Event
from faultlab_operator.runs.record import RunRecord


def find_first_gap_ns(record: RunRecord, history: Iterable[Event]) -> int | None:
    """Returns the time from which operations may be missing between recorded ones; None if none can be."""
    workers = record.scenario_spec.load.workers
    if record.history_complete or workers == 1:
        return None
    last_ns = {
        event.process // PROCESSES_PER_WORKER: event.time
        for event in history
        if isinstance(event.process, int)
    }
    return min(last_ns.get(worker, 0) for worker in range(workers))
