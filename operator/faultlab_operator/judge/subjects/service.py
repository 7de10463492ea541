"""A service, whose load sends requests. Nothing is known of its keys, writes or leader."""

from collections.abc import Sequence

from msgspec.structs import replace

from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.lesson.figures import of_service
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.measures import not_measurable
from faultlab_operator.judge.steady.account import ServiceAccount
from faultlab_operator.judge.steady.new_connections import connection_tables
from faultlab_operator.judge.steady.service import ServiceState
from faultlab_operator.judge.subjects.contract import Description
from faultlab_operator.judge.validity import load_stood_still, warm_up_shortfalls
from faultlab_operator.systems.contract import ReportSection


class Service:
    """The `Subject` of a run whose load sends requests to a service."""

    def __init__(self, measured: Measurements) -> None:
        self._measured = measured
        self.times = not_measurable("this run's load sent requests, not writes to a store")
        self.steady_state = ServiceState(measured.run, measured.faults, measured.load_changes)
        # A service's crashes are a doubt whatever the scenario expects.
        self.unready = [container for container in measured.record.unready if container.state != "crashed"]

    def load_shortfalls(self) -> list[Reason]:
        """Returns the doubts about the warm-up and about stalls of the load.

        Whether there were enough requests depends on the bound, so each check decides that itself.
        """
        return [*warm_up_shortfalls(self._measured), *load_stood_still(self._measured)]

    def doubts(self) -> list[Reason]:
        return [*self.steady_state.users.broken(), *self.steady_state.doubts]

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        del sections  # A service's story is about its requests alone.
        measured = self._measured
        narrator = ServiceAccount(measured.record, self.steady_state, measured.run.events)
        steady, has_faults = self.steady_state, bool(measured.record.faults)
        connections = steady.new_connections.figures(steady.timeline, has_faults=has_faults)
        service = replace(narrator.figures(), connections=connections)
        tables = (*narrator.build_tables(), *connection_tables(connections, has_faults=has_faults))
        return Description(
            narrator.build_story(), figures=tuple(of_service(service)), tables=tables, service=service
        )
