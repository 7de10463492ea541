"""A Locust master that counts what its workers report, and gives them no orders.

No verdict depends on it. It subclasses `MasterRunner` without the RPC server, so check it with a new Locust.
"""

from typing import Final

from locust.env import Environment
from locust.runners import (
    STATE_INIT,
    STATE_MISSING,
    STATE_RUNNING,
    STATE_SPAWNING,
    STATE_STOPPED,
    DistributedRunner,
    MasterRunner,
    WorkerNode,
    WorkerNodes,
)

from faultlab.contract.lock_reports import ClientsReport, DashboardConfig
from faultlab.systems.locks.dashboard.calls import CallCounts

MISSING_AFTER_S: Final = 2.0
"""How long a worker may be silent before the Workers tab shows it as missing."""
USER_CLASS: Final = "LockUser"


class ObservingMaster(MasterRunner):  # type: ignore[misc]
    """Has a worker for each pod of clients. Locust's page shows its Workers tab only for a MasterRunner."""

    def __init__(self, environment: Environment, config: DashboardConfig, counts: CallCounts) -> None:
        # MasterRunner's own constructor starts the RPC server and the heartbeat that would stop or move the
        # users of a paused worker.
        DistributedRunner.__init__(self, environment)
        self.clients = WorkerNodes()
        for pod in config.backends:
            self.clients[pod] = WorkerNode(pod)
        self.state = STATE_SPAWNING
        self._backends = config.backends
        self._counts = counts
        self._next_call = dict.fromkeys(config.backends, 0)
        self._incarnations: dict[str, str | None] = {}
        self._reported_at: dict[str, float] = {}

    def add_report(self, report: ClientsReport, now_s: float) -> None:
        """Adds the report's new calls to Locust's statistics, and updates the state of the pod's worker.

        The very first report resets the statistics. `now_s` is Unix time. The pod must be one of `clients`.
        """
        if not self._reported_at:
            self.stats.reset_all()  # Rates are not to include the time in which the servers started.
        self._reported_at[report.pod] = now_s
        if self._incarnations.get(report.pod) != report.incarnation:
            self._incarnations[report.pod] = report.incarnation
            self._next_call[report.pod] = 0
        backend = self._backends[report.pod]
        counted = self._next_call[report.pod]
        for call in report.calls[max(0, counted - report.first_call) :]:
            error = self._counts.add(report.pod, backend, call, now_s)
            self.stats.log_request(backend, call.name, call.latency_ms, 0)
            if error is not None:
                self.stats.log_error(backend, call.name, error)
        self._next_call[report.pod] = max(counted, report.first_call + len(report.calls))
        worker = self.clients[report.pod]
        worker.state = STATE_STOPPED if report.finished else STATE_RUNNING
        worker.user_classes_count = {USER_CLASS: report.users}
        worker.cpu_usage = round(report.cpu_percent)
        worker.memory_usage = report.memory_bytes
        self.update_states(now_s)

    def update_states(self, now_s: float) -> None:
        """Marks silent workers as missing, and derives the state of the whole test."""
        for worker in self.clients.running:
            if now_s - self._reported_at[worker.id] > MISSING_AFTER_S:
                worker.state = STATE_MISSING
                worker.user_classes_count = {}
        states = {worker.state for worker in self.clients.all}
        if states == {STATE_INIT}:
            self.state = STATE_SPAWNING
        elif STATE_STOPPED in states and STATE_RUNNING not in states:
            self.state = STATE_STOPPED
        else:
            self.state = STATE_RUNNING

    @property
    def reported_user_classes_count(self) -> dict[str, int]:
        """Returns no classes: the users run in other pods, so this process has no task ratios to show."""
        return {}
