"""A worker's side of its link to the master: it sends reports, and receives settings.

A worker in another pod also has to cope with another clock, with a master that falls silent, and with the end
of its own pod.
"""

import logging
import signal
import time
from collections.abc import Callable
from typing import Any, Final

import gevent
import msgspec
from locust.runners import STATE_RUNNING, WorkerRunner

from faultlab.load.change_log import ChangeLog
from faultlab.load.master_clock import MasterClock
from faultlab.load.reports import WorkerReport, build_report, get_pod_name, shift_times
from faultlab.load.roster import LOST_AFTER_S
from faultlab.load.service.user_log import UserLog
from faultlab.load.stats.ticks import Ticker
from faultlab.load.worker import BaseWorker
from faultlab.load.worker_settings import WorkerSettings

log = logging.getLogger("faultlab.load")

REPORT: Final = "faultlab-report"
SETTINGS: Final = "faultlab-settings"
DISMISS: Final = "faultlab-dismiss"
"""Tells a worker that has failed to end its pod, so that the load gets a new one."""
END: Final = "faultlab-end"
"""Tells the master that the Locust file has called `quit` in a worker."""
REPORT_INTERVAL_S: Final = 0.5
GIVE_UP_AFTER_S: Final = 300
"""A worker pod exits after this long without its master."""
EXIT_TIMEOUT_S: Final = 5
"""How long a worker that has drained waits for the master's permission to exit."""


class MasterLink:
    """Connects one worker process with its master. `follow` is called with the settings that arrive."""

    def __init__(
        self,
        runner: WorkerRunner,
        worker: BaseWorker,
        change_log: ChangeLog,
        user_log: UserLog | None,
        follow: Callable[[WorkerSettings], None],
        *,
        is_remote: bool,
    ) -> None:
        self._runner = runner
        self._worker = worker
        self._change_log = change_log
        self._user_log = user_log
        self._follow = follow
        self._is_remote = is_remote
        self._clock = MasterClock(time.monotonic_ns)
        self._ticker: Ticker | None = None
        self._silent_s = 0.0
        """Counted in reports, so that a stall of this process is not blamed on the master."""
        self._paused_users: dict[str, int] | None = None
        self._may_exit = False
        self._is_leaving = False
        self._quit_runner = runner.quit
        runner.quit = self._quit
        runner.register_message(SETTINGS, self._handle_settings)
        runner.register_message(DISMISS, self._handle_dismissal)
        gevent.spawn(self._report_forever)

    def leave(self, drain: Callable[[], None]) -> None:
        """Hands this worker's share to the others, ends its operations with `drain`, and closes its history.

        Then waits a limited time for the master to fetch the rest. A local worker has nothing to hand over.
        """
        self._is_leaving = True
        if not self._is_remote:
            return
        if not self._runner.greenlet:
            return  # The runner has quit, and hears the master no more.
        if self._user_log and self._user_log.may_audit() and self._worker.phase != "finished":
            self._user_log.unaudited_pods = (get_pod_name(),)
        self._runner.send_message("quit")
        drain()
        with gevent.Timeout(EXIT_TIMEOUT_S, False):
            while not self._worker.drained:
                gevent.sleep(0.01)
        self._worker.recorder.close()
        with gevent.Timeout(EXIT_TIMEOUT_S, False):
            while not self._may_exit and self._silent_s < LOST_AFTER_S:
                gevent.sleep(0.01)

    def _quit(self) -> None:
        """Stands in for the runner's `quit`. Unless the process is exiting, asks the master to end the load.

        As in a load of one process, the call does not return to a user.
        """
        if self._is_leaving:
            self._quit_runner()
            return
        self._runner.send_message(END)
        if gevent.getcurrent() in self._runner.user_greenlets:
            while self._worker.phase == "running":
                gevent.sleep(REPORT_INTERVAL_S)
                self._runner.send_message(END)  # A reconnection may have lost it.
            raise gevent.GreenletExit

    def _handle_dismissal(self, **_: Any) -> None:
        """Leaves as if the pod were deleted. The operator replaces no pod that exits with an error."""
        self._runner.environment.process_exit_code = 0
        if not self._is_leaving:
            self._is_leaving = True
            signal.raise_signal(signal.SIGTERM)

    def _handle_settings(self, msg: Any, **_: Any) -> None:
        """Follows the master's settings, and resumes the users if its silence had stopped them."""
        settings = msgspec.convert(msg.data, WorkerSettings)
        self._clock.observe(settings)
        self._silent_s = 0.0
        self._may_exit = settings.may_exit
        worker = self._worker
        if self._is_remote:
            worker.load_start_ns = settings.start_ns - self._clock.offset_ns
            self._change_log.start_ns = worker.load_start_ns
        if self._ticker is None:
            self._ticker = Ticker(
                worker.recorder, time.monotonic_ns, self._clock.read_wall_ms, lambda: worker.missed
            )
        self._follow(settings)
        worker.follow(settings)
        if settings.stage != "run":
            gevent.spawn(worker.drain)
            # Lets the drain begin. Locust's `stop` may be the next message, and would pass for a mere pause.
            gevent.sleep(0)
        if settings.stage == "finish" and worker.phase != "finished":
            gevent.spawn(worker.finish)
        if self._paused_users is not None:
            self._resume(self._paused_users)

    def _report_forever(self) -> None:
        """Sends a report every `REPORT_INTERVAL_S`, and watches for the master's replies."""
        while self._silent_s < GIVE_UP_AFTER_S:
            self._worker.recorder.flush()
            if not self._runner.user_count:
                self._worker.pause_schedule()
            if self._silent_s >= LOST_AFTER_S:
                self._pause()
            # A long silence would fill the queue with old reports. Locust's heartbeats go on.
            if self._silent_s < LOST_AFTER_S or self._silent_s % LOST_AFTER_S == 0:
                self._runner.send_message(REPORT, msgspec.to_builtins(self._build_report()))
            gevent.sleep(REPORT_INTERVAL_S)
            if self._is_remote:
                self._silent_s += REPORT_INTERVAL_S
        log.error("the load's master has not answered for %d s, so this worker ends", GIVE_UP_AFTER_S)
        self._quit_runner()

    def _build_report(self) -> WorkerReport:
        """Builds a report with all that the master shows, and with its times on the master's clock."""
        report = build_report(self._worker)
        report.ticks = self._ticker.take_completed() if self._ticker else []
        report.errors = self._worker.recorder.errors.totals()
        report.users = self._user_log.report() if self._user_log else None
        report.stalls = self._change_log.changes
        return shift_times(report, self._clock.offset_ns) if self._is_remote else report

    def _pause(self) -> None:
        """Stops the users, because the master has given them to other workers by now, or is gone."""
        runner = self._runner
        if self._paused_users is None and runner.state == STATE_RUNNING and runner.user_count:
            log.warning("no answer from the load's master for %d s: stopping the users", LOST_AFTER_S)
            self._paused_users = runner.target_user_classes_count
            self._set_users(dict.fromkeys(self._paused_users, 0))

    def _resume(self, users: dict[str, int]) -> None:
        """Starts the users again, unless the master has sent other orders.

        A master that was itself stalled has not lost this worker, and will not send any.
        """
        self._paused_users = None
        runner = self._runner
        if runner.state == STATE_RUNNING and not runner.target_user_count and self._worker.phase == "running":
            self._set_users(users)

    def _set_users(self, users: dict[str, int]) -> None:
        """Changes the numbers of users by class, in the way of the master's `spawn` message."""
        runner = self._runner
        if runner.spawning_greenlet:
            runner.spawning_greenlet.kill()
        runner.spawning_greenlet = runner.greenlet.spawn(runner.start_worker, users)
