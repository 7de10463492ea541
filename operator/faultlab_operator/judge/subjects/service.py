"""A service, whose load sends requests. Nothing is known of its keys, writes or leader."""

from collections.abc import Sequence

from msgspec.structs import replace

from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.measures import mark_all_unmeasurable
from faultlab_operator.judge.steady.narrator import ServiceNarrator
from faultlab_operator.judge.steady.new_connections import build_connection_tables
from faultlab_operator.judge.steady.service import find_service_doubts
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.subjects.contract import Description
from faultlab_operator.judge.summary.figures import measure_service_figures
from faultlab_operator.judge.validity import find_load_stall_doubts, find_warm_up_doubts
from faultlab_operator.systems.contract import ReportSection


class ServiceSubject:
    """The `Subject` of a run whose load sends requests to a service."""

    def __init__(self, measured: Measurements) -> None:
        self._measured = measured
        self.durations = mark_all_unmeasurable("this run's load sent requests, not writes to a store")
        self.steady_state = SteadyState(measured)
        # A service's crashes are a doubt whatever the scenario expects.
        self.unready = [container for container in measured.record.unready if container.state != "crashed"]

    def find_load_doubts(self) -> list[Reason]:
        """Returns the doubts about the warm-up and about stalls of the load.

        Whether there were enough requests depends on the bound, so each check decides that itself.
        """
        return [*find_warm_up_doubts(self._measured), *find_load_stall_doubts(self._measured)]

    def find_doubts(self) -> list[Reason]:
        """Returns the doubts about a broken Locust file, followed by those about the service."""
        return [*self.steady_state.users.find_broken_load_doubts(), *find_service_doubts(self.steady_state)]

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        """Returns the story, figures and tables of the service's requests and new connections."""
        del sections  # A service's story is about its requests alone.
        measured = self._measured
        narrator = ServiceNarrator(measured.record, self.steady_state, measured.run.events)
        steady = self.steady_state
        has_faults = self.steady_state.timeline.is_disturbed
        connections = steady.new_connections.build_figures(steady.timeline, has_faults=has_faults)
        service = replace(narrator.build_record(), connections=connections)
        tables = (*narrator.build_tables(), *build_connection_tables(connections, has_faults=has_faults))
        return Description(
            narrator.build_story(),
            figures=tuple(measure_service_figures(service)),
            tables=tables,
            service=service,
        )
