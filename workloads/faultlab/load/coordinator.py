"""Coordinates a load: one process with its users, or a master with its workers, in this pod or in others.

With workers, Locust's master serves the page and directs the workers. They report their counts twice a second
in a custom message, since Locust's statistics know nothing of `info`, and get their settings in return.
"""

import logging
import time
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

import gevent
import msgspec
from flask import has_request_context
from locust.env import Environment
from locust.runners import (
    STATE_CLEANUP,
    STATE_INIT,
    STATE_RUNNING,
    STATE_SPAWNING,
    STATE_STOPPED,
    STATE_STOPPING,
    WorkerRunner,
)

from faultlab.contract.load import (
    MAX_USERS_PER_PROCESS,
    SERVICE_PROTOCOLS,
    LoadChange,
    LoadConfig,
    LoadOffer,
    LoadPace,
    LoadPhase,
    LoadStatus,
)
from faultlab.contract.load_timeline import ErrorCount
from faultlab.contract.users import USERS
from faultlab.history.events import Event, encode_event
from faultlab.history.operations import NEMESIS
from faultlab.load.change_log import CAUSE_PHRASES, ChangeLog
from faultlab.load.collection import (
    HistoryCollector,
    get_worker_number,
    merge_history,
    read_events,
    serve_excerpts,
)
from faultlab.load.drivers import addresses
from faultlab.load.limit.meter import LimitMeter
from faultlab.load.main import find_config_problem
from faultlab.load.master import LoadMaster
from faultlab.load.master_link import DISMISS, END, REPORT, SETTINGS, MasterLink
from faultlab.load.recorder import merge_paces
from faultlab.load.reports import WorkerReport, build_report, summarize_reports
from faultlab.load.roster import Roster, Worker
from faultlab.load.service.blocking import Stall
from faultlab.load.service.loop_watch import SCHEDSTAT, LoopWatch
from faultlab.load.service.user_log import UserLog, merge_reports
from faultlab.load.stats import errors
from faultlab.load.stats.ticks import Tick, TickAggregator, Ticker
from faultlab.load.steering import Steering
from faultlab.load.worker import BaseWorker
from faultlab.load.worker_settings import Share, Stage, Traffic, WorkerSettings

log = logging.getLogger("faultlab.load")

WORKER_POLL_INTERVAL_S = 0.1
WATCH_INTERVAL_S = 0.25


class Coordinator[WorkerT: BaseWorker]:
    """Controls the whole load, through the local worker or through the workers' reports."""

    def __init__(
        self,
        config: LoadConfig,
        start_ns: int,
        new_worker: Callable[[int], WorkerT],
        user_log: UserLog | None = None,
    ) -> None:
        """`new_worker` creates this process's worker from its number.

        Only a load on a service has a `user_log`.
        """
        self._user_log = user_log
        self._problem = ""
        """Why the master has failed."""
        self.worker: WorkerT | None = None
        self._new_worker = new_worker
        self._is_service_load = config.speaks in SERVICE_PROTOCOLS
        self.environment: Environment | None = None
        self._config = config
        self._start_ns = start_ns
        self._setup_ns = 0
        self._change_log = ChangeLog(start_ns, time.monotonic_ns)
        self._loop_watch: LoopWatch | None = None
        """Finds the stalls of a load with a Locust file, and the lines that cause them."""
        self._offer = LoadOffer(
            config.users, config.arrival, worker_pods=config.worker_pods, mix=config.mix, keys=config.keys
        )
        """What the lab has asked for. Edits on the page stay out of it, or the operator would undo them."""
        self._edited_rate: float | None = None
        """The rate from Locust's page, until the lab asks for another arrival or cap."""
        self._traffic: Traffic | None = None
        self._users_wanted = config.users
        self.roster = Roster(config.processes, is_remote=False)
        """A master's workers; empty in any other process."""
        self._collector: HistoryCollector | None = None
        self._reader: WorkerT | None = None
        """The worker without users that a master of worker pods has for the setup and the final read."""
        self._conclusion: Any = None
        """The greenlet in which that master collects the rest of the history, and makes the final read."""
        self._stage: Stage = "run"
        self._rate_resets = 0
        self._has_run = False
        self._has_finished = False
        self._finishing = False
        self._locust_stops = False
        """Whether Locust is stopping the users for good."""
        self._multiplier = 1.0
        """The current multiplier of the load's shape."""
        self._base_users = config.users
        """The user count that the shape multiplies: the last one requested from outside."""
        self.begun_ns: int | None = None
        """When the lab started the shape and the stop conditions."""
        self._ended = ""
        """A description of the stop condition that was met; empty while there is none."""
        self._ticks = TickAggregator(config.processes)
        self._ticker: Ticker | None = None
        self._steering = Steering(self, config, start_ns)
        self._addresses = addresses.get_first_addresses(config.members)

    def attach(self, environment: Environment) -> None:
        """Connects this process to Locust's runner, registers the handlers of the lab's messages, and starts
        the background tasks. Every process except a master also gets a worker.
        """
        self.environment = environment
        runner = environment.runner
        if self._user_log is not None and self._config.locustfile is not None and SCHEDSTAT.exists():
            self._loop_watch = LoopWatch(self._user_log.source, self._is_running, self._note_stall)
            self._loop_watch.start()
        if not isinstance(runner, WorkerRunner):
            gevent.spawn(self._watch)
            if self._config.shape or self._config.stop or self._config.find_limit:
                gevent.spawn(self._steering.run)
        if isinstance(runner, LoadMaster):
            self.roster = runner.roster
            runner.before_spawning = self._publish
            runner.register_message(REPORT, self._handle_report)
            runner.register_message(END, lambda **_: runner.quit(), concurrent=True)
            if self.roster.is_remote:
                self._attach_collector(runner)
            return
        self.worker = self._new_worker(get_worker_number(self._config, runner))
        if self._config.find_limit is not None:
            self.worker.meter = LimitMeter(self._config.find_limit, self.worker.recorder)
            gevent.spawn(self.worker.meter.sample_lag_forever)
        worker = self.worker
        environment.events.test_stop.add_listener(lambda **_: worker.pause_schedule())
        if not isinstance(runner, WorkerRunner):
            self._ticker = Ticker(worker.recorder, time.monotonic_ns, _now_ms, lambda: worker.missed)
            return
        is_remote = self._config.worker_pods is not None
        link = MasterLink(runner, worker, self._change_log, self._user_log, self._follow, is_remote=is_remote)
        if is_remote:
            serve_excerpts(self._config, runner, worker, self._start_ns)
        environment.events.quitting.add_listener(lambda **_: link.leave(self._drain))
        if self._is_service_load and self._loop_watch is None:
            gevent.spawn(self._watch_worker, worker)

    def _attach_collector(self, runner: LoadMaster) -> None:
        """Makes a master of worker pods collect their histories, and gives it its reader if it needs one."""
        config = self._config
        collector = self._collector = HistoryCollector(config, runner, self._start_ns)
        if not self._is_service_load and (config.record or config.client is not None):
            self._reader = self._new_worker(0)
            self._reader.read_history = lambda: read_events(config, collector)

    def _conclude(self, collector: HistoryCollector) -> None:
        """Collects the rest of the worker pods' histories, and then makes the final read."""
        collector.conclude()
        if self._reader:
            self._reader.drain()
            self._reader.finish()

    def finish(self) -> None:
        """Ends the load. A store's workers finish only once all have drained, because of the final read."""
        self._finishing = True
        self._drain()
        if self.worker:
            self.worker.finish()
        elif self._collector and self._conclusion is None:
            self._conclusion = gevent.spawn(self._conclude, self._collector)

    def fail(self, problem: str) -> None:
        """Fails the load from any of its processes: a worker gives up, and a master stores the problem unless
        the load is already finishing.
        """
        if self.worker:
            self.worker.give_up(problem)
        elif not self._finishing:
            self._problem = problem

    @property
    def base_rate(self) -> float | None:
        """The rate that a shape multiplies: the page's, or else the lab's, capped by `at_most`. None if
        replies set the pace.
        """
        requested = self._offer.arrival.rate if self._offer.arrival else None
        if requested is None:
            return None
        return self._edited_rate or min(requested, self._offer.at_most or requested)

    @property
    def rate(self) -> float | None:
        """The operations per second that are due now. None if replies set the pace."""
        return self.base_rate and self._multiplier * self.base_rate

    @property
    def stopped(self) -> bool:
        """Whether Locust's runner is stopping, has stopped or is cleaning up."""
        runner = self.environment and self.environment.runner
        return getattr(runner, "state", None) in (STATE_CLEANUP, STATE_STOPPING, STATE_STOPPED)

    @property
    def phase(self) -> LoadPhase:
        """The phase of the whole load."""
        phase: LoadPhase = self._combine_phases(self._list_worker_phases())
        # Neither the loss of all workers nor the arrival of a new one takes the load back.
        self._has_run = self._has_run or phase == "running"
        self._has_finished = self._has_finished or phase == "finished"
        return phase

    @property
    def pace(self) -> LoadPace | None:
        """The recent throughput and latency of the live workers; None until each has measured them."""
        if self.worker:
            return self.worker.pace()
        return merge_paces([report.pace for report in self.roster.list_live_reports()])

    @property
    def users(self) -> int:
        """The number of running clients."""
        return getattr(self.environment and self.environment.runner, "user_count", 0) or 0

    @property
    def changes(self) -> Sequence[LoadChange]:
        """The changes to the load so far, in order."""
        return self._change_log.changes

    @property
    def now_ms(self) -> int:
        """The Unix time in milliseconds."""
        return _now_ms()

    def read_history_clock(self) -> int:
        """Returns the nanoseconds since the history's time zero. In a worker pod, that is the master's."""
        return time.monotonic_ns() - self._change_log.start_ns

    @property
    def start_ms(self) -> int:
        """The history's time zero on the wall clock, in milliseconds since 1970."""
        return _now_ms() - (time.monotonic_ns() - self._start_ns) // 1_000_000

    def find_offer_problem(self, offer: LoadOffer) -> str | None:
        """Returns why the offer cannot be applied, or None if it can."""
        if offer.at_most is not None and offer.at_most <= 0:
            return "atMost must be above 0 operations/s"
        if offer.worker_pods is not None and self._config.worker_pods is None:
            return "workerPods: this load runs in one pod; start it again to give it worker pods"
        wanted = msgspec.structs.replace(self._offer, **offer.find_changes(self._offer))
        config = msgspec.structs.replace(
            self._config, users=wanted.users, arrival=wanted.arrival, worker_pods=wanted.worker_pods
        )
        config = msgspec.structs.replace(config, mix=wanted.mix, keys=wanted.keys)
        if config.client is not None and (config.mix, config.keys) != (self._config.mix, self._config.keys):
            return "your own client cannot change its mix or its keys while it runs"
        return find_config_problem(config)

    def apply_offer(self, offer: LoadOffer) -> bool:
        """Applies and records the fields in which the lab's offer differs from its earlier ones.

        So an edit on Locust's page lasts until the lab changes that same field. Returns False, without
        applying the offer, once the load is ending.
        """
        if self._finishing or self._ended:
            return False
        changed = offer.find_changes(self._offer)
        by = "lab" if offer.at_most else "spec"
        if "phase" in changed:
            by = "scenario"
            self._change_log.record("phase", by, f"began the phase {offer.phase}")
        before = self.rate
        self._offer = msgspec.structs.replace(self._offer, **changed)
        if self._offer.begin and self.begun_ns is None:
            self.begun_ns = time.monotonic_ns()
        if changed.keys() & {"arrival", "at_most"}:
            self._edited_rate = None
            self._follow_rate(before, by)
        if fields := [field for field in ("mix", "keys") if field in changed]:
            self._change_log.record("traffic", by, f"changed its {' and '.join(fields)}")
            first = self._config
            mix = self._offer.mix or first.mix
            if self._collector:
                self._collector.mixes.add(mix)
            self._traffic = Traffic(mix, self._offer.keys or first.keys, first.keys, first.key_prefix)
            self._publish()
        if "worker_pods" in changed:
            self._runner.expect(changed["worker_pods"] * self._config.workers)
        if "users" in changed and not self._shaped_by:
            self.on_users_requested(changed["users"], by)
            if not (self.roster.is_remote and self._runner.change_first_start(changed["users"])):
                gevent.spawn(self._start_users, changed["users"])
        return True

    def edit_rate(self, rate: float) -> None:
        """Applies and records a `base_rate` from Locust's page, unless the load is ending."""
        if not (self._finishing or self._ended):
            before = self.rate
            self._edited_rate = rate
            self._follow_rate(before, "page")

    def _follow_rate(self, before: float | None, by: str) -> None:
        """Records the rate and passes it to the workers, if it differs from `before`."""
        if self.rate != before:
            verb = "reduced" if by == "lab" else "changed"
            description = f"was {verb} from {_format_rate(before)} to {_format_rate(self.rate)}"
            self._change_log.record("rate", by, description, (before, self.rate))
            self._apply_rate()

    def find_address_problem(self, current: dict[str, str | None]) -> str | None:
        """Returns why the addresses are refused, or None. A host name must be the member's own."""
        first = addresses.get_first_addresses(self._config.members)
        for name, address in current.items():
            if address is not None and address != first.get(name) and not addresses.is_ip_address(address):
                return f"not an IP address: {address!r}"
        return None

    def update_addresses(self, current: dict[str, str | None]) -> None:
        """Updates the pods' addresses, given by name."""
        may_grow = self._config.follows_members
        self._use_addresses(addresses.merge_addresses(self._addresses, current, may_grow=may_grow))
        self._publish()

    def _use_addresses(self, table: dict[str, str | None]) -> None:
        """Stores the table of members' addresses, and makes this process's connections follow it."""
        self._addresses = table
        addresses.update(self._config.members, table)

    def on_users_requested(self, users: int, by: str) -> None:
        """Records a restart or a changed user count before Locust applies it, unless the load is finishing.

        A count that does not come from the plan also becomes the base that a shape multiplies.
        """
        runner = self.environment and self.environment.runner
        if self._finishing or runner is None:
            return
        if by != "plan":
            self._base_users = users
        if runner.state not in (STATE_INIT, STATE_RUNNING, STATE_SPAWNING):
            self._change_log.record("started", by, f"was started again with {users} users")
        elif users != self._users_wanted:
            self._change_log.record("users", by, f"was changed from {self._users_wanted} to {users} users")
        self._users_wanted = users

    def on_stopping(self) -> None:
        """Records that Locust is stopping its users, unless the lab itself is ending the load.

        With a Locust file, a stop that does not come from Locust's page also ends the load.
        """
        if self._finishing or self._locust_stops or self.phase == "failed":
            return
        if self._config.locustfile is not None and not has_request_context():
            self._locust_stops = True
            # Before Locust's own message, or the workers would take the end for a cut in the user count.
            self._drain_workers()
            self._change_log.record("ended", "file", "ended")
            self._end(CAUSE_PHRASES["file"])
        else:
            self._change_log.record("stopped", "page" if has_request_context() else "locust", "was stopped")

    def on_statistics_reset(self) -> None:
        """Records that Locust's statistics were reset, after which they say nothing about the time before."""
        if not self._finishing:
            self._change_log.record("statistics", "page", "had its statistics reset")

    def status(self) -> LoadStatus:
        """Returns the status of the whole load, combined from the latest reports of all workers."""
        reports = self.reports()
        now_ns = time.monotonic_ns()
        now = datetime.now(UTC)
        # A worker without users is still starting. If it gets some later, the setup does not begin again.
        present = reports if self.worker else self.roster.list_live_reports()
        ends_ns = [report.setup_ended_ns or 0 for report in present if report.phase != "starting"]
        if not self._setup_ns and ends_ns and all(ends_ns):
            self._setup_ns = max(ends_ns) - self._start_ns
        problem = next((report.problem for report in reports if report.problem), self._find_own_problem())
        readers = [build_report(self._reader)] if self._reader else reports
        nodes = self._runner.clients.all if self.roster.workers else ()
        return summarize_reports(
            reports,
            name=self._config.name,
            phase=self.phase,
            users=self.users,
            monotonic_ns=now_ns,
            wall_time=now.isoformat(timespec="microseconds").replace("+00:00", "Z"),
            started_at_monotonic_ns=self._start_ns,
            message=problem or ("" if self._stage != "run" else self.roster.describe_shortage()),
            unread=sum(report.unread for report in readers),
            users_wanted=self._users_wanted,
            offered_per_second=self.rate,
            told=self._offer,
            pace=self.pace,
            changes=tuple(self._change_log.changes),
            times=round(self._multiplier, 3) if self._config.shape else None,
            ended=self._ended,
            limit=self._steering.limit,
            shaped_by=self._shaped_by,
            setup_ns=(self._setup_ns or now_ns - self._start_ns) if self._is_service_load else 0,
            addresses=self._addresses,
            workers=self.roster.list_statuses({node.id: node.user_count for node in nodes}),
            leaders=next((report.leaders for report in readers if report.leaders is not None), None),
        )

    def ticks(self) -> list[Tick]:
        """Returns the ticks completed since the last call, summed over all workers."""
        if self._ticker:
            self._ticks.add(self._ticker.take_completed())
        else:
            self._ticks.workers = len(self.roster.live)
        return self._ticks.take_completed(self.now_ms)

    def errors(self) -> list[ErrorCount]:
        """Returns the error counts since the load started."""
        ahead_ms = _now_ms() - time.monotonic_ns() // 1_000_000
        own = [self.worker.recorder.errors.totals()] if self.worker else []
        others = (report.errors for report in self.roster.list_reports())
        return errors.merge_errors([*own, *others], ahead_ms)

    def history(self) -> Iterator[bytes]:
        """Yields the history so far as NDJSON, merged by time over all workers, including the changes to the
        load. Any extra events and the report on the users come last.
        """
        if worker := self.worker or self._reader:
            worker.recorder.flush()
        yield from merge_history(self._config, list(self._change_log.events()), self._collector)
        yield from self._iter_extra_events()
        if self._user_log is not None:
            worker_reports = [report.users for report in self.roster.list_reports() if report.users]
            merged = merge_reports([self._user_log.report(), *worker_reports])
            users = msgspec.to_builtins(msgspec.structs.replace(merged, setup_ns=self._setup_ns))
            now_ns = time.monotonic_ns() - self._start_ns
            yield encode_event(Event(NEMESIS, "info", USERS, None, users, now_ns)) + b"\n"

    def _iter_extra_events(self) -> Iterator[bytes]:
        """Yields further lines for the history, between its operations and the report on its users."""
        return iter(())

    def _combine_phases(self, phases: list[str]) -> Any:
        """Returns the phase of the whole load, given those of `_list_worker_phases`."""
        if "failed" in phases or self._find_own_problem():
            return "failed"
        if (
            self._collector
            and self._finishing
            and not (self._conclusion is not None and self._conclusion.successful())
        ):
            return "finishing"
        if not (self.worker or self.roster.has_assembled or (self.roster.is_remote and self._finishing)):
            return "starting"
        if self._has_finished or (
            all(phase == "finished" for phase in phases) and (phases or self._finishing)
        ):
            return "finished"
        if self._finishing or self._ended or any(phase in ("finishing", "finished") for phase in phases):
            return "finishing"
        if self.stopped:
            return "stopped"
        return "running" if self._has_run or "running" in phases else "starting"

    def _find_own_problem(self) -> str:
        """Returns why the master has failed, or an empty string."""
        parts = (self._reader, self._collector)
        return self._problem or next((part.problem for part in parts if part and part.problem), "")

    def _start_users(self, users: int) -> None:
        """Starts the users once all workers are connected; stopped workers take a moment to return.

        Does nothing if by then the load is finishing or another count is wanted.
        """
        runner = self.environment and self.environment.runner
        while isinstance(runner, LoadMaster) and not runner.has_all_workers:
            gevent.sleep(WORKER_POLL_INTERVAL_S)
        if runner is not None and not self._finishing and users == self._users_wanted:
            runner.start(users, users)

    def _watch(self) -> None:
        """Records process stalls, which a history cannot tell from slow operations, until the load finishes.

        If the load fails, logs the reason, drains the load and returns.
        """
        while not self._finishing:
            due_ns = time.monotonic_ns() + int(WATCH_INTERVAL_S * 1e9)
            gevent.sleep(WATCH_INTERVAL_S)
            phase = self.phase
            if phase == "running" and self._loop_watch is None:
                self._change_log.check_for_stall(due_ns)
            elif phase == "failed":
                log.error("the load ends: %s", self.status().message)
                self._drain()
                self._end_without_page()
                return

    def _watch_worker(self, worker: WorkerT) -> None:
        """Watches a worker for stalls.

        The master runs no users, so it may keep running while a worker is stalled.
        """
        while worker.phase in ("starting", "running"):
            due_ns = time.monotonic_ns() + int(WATCH_INTERVAL_S * 1e9)
            was_running = worker.phase == "running"
            gevent.sleep(WATCH_INTERVAL_S)
            if was_running:
                self._change_log.check_for_stall(due_ns)

    def _is_running(self) -> bool:
        return self.phase == "running"

    def _note_stall(self, stall: Stall) -> None:
        """Records a stall of this process's event loop in the change log."""
        self._change_log.record_stall(stall.start_ns, stall.end_ns, stall.blocker)

    def set_multiplier(self, multiplier: float) -> None:
        """Scales the load's rate, or in a closed loop its user count, by a multiplier of its shape."""
        if multiplier == self._multiplier:
            return
        before = self.rate
        self._multiplier = multiplier
        should_record = self._config.shape is not None and self._config.shape.waves is None
        if self.rate is None:
            processes = self.roster.expected
            users = min(
                max(round(self._base_users * multiplier), processes), MAX_USERS_PER_PROCESS * processes
            )
            if users != self._users_wanted:
                if should_record:
                    self.on_users_requested(users, "plan")
                self._users_wanted = users
                gevent.spawn(self._start_users, users)
            return
        if should_record:
            description = f"was changed from {_format_rate(before)} to {_format_rate(self.rate)}"
            self._change_log.record("rate", "plan", description, (before, self.rate))
        self._publish()

    def end(self, why: str) -> None:
        """Ends the load at a stop condition, and records the end with `why` in the change log."""
        self._change_log.record("ended", "plan", f"ended {why},")
        self._end(why)

    def _end(self, why: str) -> None:
        """Ends the load. In a scenario it only drains, since active faults could break the final read."""
        self._ended = why
        # In a greenlet of its own: Locust may be waiting for the caller before it stops the users.
        gevent.spawn(self._drain if self._config.held_back else self.finish)

    @property
    def _runner(self) -> Any:
        """Locust's runner, or None until the coordinator is attached to an environment."""
        return self.environment and self.environment.runner

    @property
    def _shaped_by(self) -> str:
        """The name of the Locust shape class that controls the load, or an empty string."""
        shape = self.environment and self.environment.shape_class
        return type(shape).__name__ if shape else ""

    def _drain(self) -> None:
        """Stops starting operations.

        A store's users then end by themselves; Locust stops a service's, with all its events.
        """
        self._drain_workers()
        if self._is_service_load and not self._locust_stops:
            self._locust_stops = True
            gevent.spawn(self._runner.stop)
        if self.worker:
            self.worker.drain()

    def _drain_workers(self) -> None:
        """Tells a master's workers to start no more operations."""
        if isinstance(self._runner, LoadMaster):
            self._runner.may_rebalance = False
            self._stage = "drain" if self._stage == "run" else self._stage
            self._publish()

    def _end_without_page(self) -> None:
        """Quits a headless load. With a page the process stays up to report the failure."""
        if self.environment and self.environment.web_ui is None and self.environment.runner:
            self.environment.process_exit_code = 1
            self.environment.runner.quit()

    def _apply_rate(self) -> None:
        """Restarts the workers' schedules at the current rate."""
        self._rate_resets += 1
        self._publish()

    def _list_worker_phases(self) -> list[str]:
        """Returns the local worker's phase, or else those of the live workers and of any that has failed."""
        if self.worker:
            return [self.worker.phase]
        failed = [report for report in self.roster.list_reports() if report.phase == "failed"]
        return [report.phase for report in failed + self.roster.list_live_reports()]

    def reports(self) -> list[WorkerReport]:
        """Returns a fresh report of the local worker or, on a master, the latest reports of its workers.

        Those of departed workers have only counts.
        """
        return [build_report(self.worker)] if self.worker else self.roster.list_reports()

    def _handle_report(self, msg: Any, **_: Any) -> None:
        """Stores a worker's report, and replies with its settings."""
        report = msgspec.convert(msg.data, WorkerReport)
        worker = self.roster.workers[msg.node_id]
        if report.phase == "failed" and self._replaces_failed_workers():
            if not worker.has_quit:
                log.error("the worker pod %s is replaced: %s", report.pod, report.problem)
                self._runner.send_message(DISMISS, client_id=worker.id)
            report = msgspec.structs.replace(report, phase="running", problem="")
        self.roster.store_report(worker, report)
        self._ticks.add(report.ticks)
        self._change_log.merge_stalls(report.stalls)
        self._send_settings(worker)

    def _replaces_failed_workers(self) -> bool:
        """Returns whether this is a standing load with worker pods, whose code has been seen to work.

        A later failure may come from an outage. It would spread to each worker that takes over the users, so
        going on without the pod would leave none.
        """
        is_standing = not (self._config.record or self._config.held_back)
        has_worked = any(report.totals["ok"] for report in self.roster.list_reports())
        return self.roster.is_remote and is_standing and has_worked and self.phase != "failed"

    def _publish(self) -> None:
        """Passes the current settings to the local worker, or to all of a master's workers."""
        if local := self.worker or self._reader:
            local.follow(self._build_settings(Share(0, 1)))
        for worker in self.roster.live:
            if worker.report is not None:  # Only then does it listen.
                self._send_settings(worker)

    def _send_settings(self, worker: Worker) -> None:
        """Sends one worker its settings."""
        shares = self.roster.assign_shares((self.users and self.rate) or 0.0)
        settings = self._build_settings(shares.get(worker.id))
        is_collected = self._collector is None or self._collector.is_collected(worker)
        if worker.has_quit and worker.is_drained and is_collected:
            settings = msgspec.structs.replace(settings, may_exit=True)
        self._runner.send_message(SETTINGS, msgspec.to_builtins(settings), client_id=worker.id)

    def _build_settings(self, share: Share | None) -> WorkerSettings:
        """Returns the settings for a worker with this share."""
        all_drained = self._stage != "run" and self.roster.is_drained
        if self._finishing and (all_drained or (self._is_service_load and self._stage == "drain")):
            self._stage = "finish"
        rate = self.rate
        if rate and share and 0 < self._users_wanted < share.workers:
            rate *= share.workers / self._users_wanted  # The workers without a user offer nothing.
        now_ns = time.monotonic_ns()
        return WorkerSettings(
            share,
            rate,
            rate_resets=self._rate_resets,
            addresses=self._addresses,
            stage=self._stage,
            is_set_up=self._reader is not None and self._reader.is_set_up and not self._reader.problem,
            all_drained=all_drained,
            now_ns=now_ns,
            wall_ns=time.time_ns(),
            start_ns=self._start_ns,
            traffic=self._traffic,
        )

    def _follow(self, settings: WorkerSettings) -> None:
        """Applies the master's settings that concern a worker's whole process."""
        if settings.addresses != self._addresses:
            self._use_addresses(settings.addresses)


def _now_ms() -> int:
    """Returns the Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


def _format_rate(rate: float | None) -> str:
    """Returns "N operations/s", or "a closed loop" for None."""
    return "a closed loop" if rate is None else f"{rate:.0f} operations/s"
