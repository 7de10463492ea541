"""Locust's master, changed so that a load outlasts the coming and going of its workers.

Locust's dispatcher still divides the users. But the roster decides which workers are lost, and rebalancing
has a greenlet of its own. Locust rebalances in the greenlet that reads the workers' messages, where each
change blocks it for a second, so that the arrival of a few workers makes it lose the others.
"""

import logging
from collections.abc import Callable
from typing import Any, Final

import gevent
from locust.env import Environment
from locust.rpc import Message
from locust.runners import (
    STATE_INIT,
    STATE_MISSING,
    STATE_RUNNING,
    STATE_STOPPED,
    STATE_STOPPING,
    MasterRunner,
)

from faultlab.contract.load import MAX_USERS_PER_PROCESS, LoadConfig
from faultlab.load.roster import Roster, Worker

log = logging.getLogger("faultlab.load")

WATCH_INTERVAL_S: Final = 0.25


class LoadMaster(MasterRunner):  # type: ignore[misc]
    """The runner of a load with several processes, whether they are local or in other pods."""

    def __init__(self, environment: Environment, config: LoadConfig, **address: Any) -> None:
        self.roster = Roster(config.processes, is_remote=config.worker_pods is not None)
        self.before_spawning: Callable[[], None] = lambda: None
        """Called before users are divided, so that the workers can be given their shares first."""
        self.may_rebalance = True
        self._listener: Any = None
        self._open_starts = 0
        self._users_wanted = 0
        self._is_exiting = False
        super().__init__(environment, **address)
        # Listeners of this event run in reverse, so this one comes before Locust's, which calls `quit`.
        environment.events.quitting.add_listener(self._on_quitting)

    @property
    def has_all_workers(self) -> bool:
        """Whether users can be started: the workers have assembled, and no live one is still stopping."""
        return self.roster.has_assembled and self.worker_count >= max(len(self.roster.live), 1)

    def expect(self, processes: int) -> None:
        """Sets the number of workers that the load should have. Its start waits for them."""
        self.roster.expected = processes
        self.environment.parsed_options.expect_workers = processes

    def change_first_start(self, users: int) -> bool:
        """Gives Locust's automatic start this number of users. Returns False if it is too late for that."""
        if self.state != STATE_INIT or self._open_starts:
            return False
        self.environment.parsed_options.num_users = users
        self.environment.parsed_options.spawn_rate = users
        return True

    def start(self, user_count: int, spawn_rate: float, *arguments: Any, **options: Any) -> None:
        """Divides the users among the live workers. In many pods, no process gets more than its limit."""
        if gevent.getcurrent() is self._listener:
            return  # `_rebalance` follows.
        self._users_wanted = user_count
        if self.roster.is_remote:
            user_count = min(user_count, MAX_USERS_PER_PROCESS * max(self.worker_count, 1))
        self._open_starts += 1
        try:
            self.before_spawning()
            super().start(user_count, spawn_rate, *arguments, **options)
        finally:
            self._open_starts -= 1

    def stop(self, send_stop_to_client: bool = True) -> None:
        """Stops all users, but not because the last worker pod has left: another may take its place."""
        if not (self.roster.is_remote and gevent.getcurrent() is self._listener):
            super().stop(send_stop_to_client)

    def quit(self) -> None:
        """Only stops the users if a Locust file asks: the workers must stay to finish their histories."""
        if self._is_exiting or self.environment.web_ui is None:
            super().quit()
        else:
            gevent.spawn(self.stop)

    def check_stopped(self) -> None:
        """Ends a stop once no live worker runs users. A load without workers has not stopped."""
        if self.state == STATE_STOPPING and not (self.clients.running or self.clients.spawning):
            self.update_state(STATE_STOPPED)

    def handle_message(self, client_id: str, msg: Message) -> None:
        """Notes in the roster what a message says about its sender, and lets Locust handle it."""
        self._listener = gevent.getcurrent()
        if msg.type == "client_ready":
            self.roster.workers.setdefault(client_id, Worker(client_id, self.get_worker_index(client_id)))
            self._suspend(client_id)  # Locust would list a worker twice that asks twice.
        worker = self.roster.workers.get(client_id)
        if worker is None:
            self.send_message("quit", client_id=client_id)
            return
        if worker.has_quit and msg.type in ("client_ready", "spawning", "spawning_complete"):
            return
        if worker.is_silent and msg.type != "client_ready":
            self._readmit(worker)
        worker.silent_s = 0.0
        worker.has_quit = worker.has_quit or msg.type == "quit"
        super().handle_message(client_id, msg)

    def heartbeat_worker(self) -> None:
        """Makes Locust's list of workers follow the roster, forever."""
        while True:
            gevent.sleep(WATCH_INTERVAL_S)
            if self.connection_broken:
                self.reset_connection()
                continue
            for client_id in self.roster.advance(WATCH_INTERVAL_S):
                self.clients.pop(client_id, None)
                self.worker_indexes.pop(client_id, None)
                self.environment.worker_logs.pop(client_id, None)
            for worker in self.roster.workers.values():
                if worker.is_silent and self._suspend(worker.id):
                    log.warning("lost worker %d in %s", worker.index, worker.pod)
            self.check_stopped()
            self._rebalance()

    def _on_quitting(self, **_: Any) -> None:
        self._is_exiting = True

    def _suspend(self, client_id: str) -> bool:
        """Takes a worker's users away, and returns whether it was among Locust's active workers."""
        node = self.clients.get(client_id)
        if node is None or node.state == STATE_MISSING:
            return False
        node.state = STATE_MISSING
        node.user_classes_count = {}
        if self._users_dispatcher is not None:
            self._users_dispatcher.remove_worker(node)
        return True

    def _readmit(self, worker: Worker) -> None:
        """Gives a lost worker users again, or repeats the stop that it has missed."""
        node = self.clients.get(worker.id)
        if node is None or node.state != STATE_MISSING:
            return
        log.info("worker %d in %s is back", worker.index, worker.pod)
        node.state = STATE_RUNNING
        if self._users_dispatcher is not None:
            self._users_dispatcher.add_worker(node)
        elif self.state in (STATE_STOPPING, STATE_STOPPED):
            self.send_message("stop", client_id=worker.id)

    def _rebalance(self) -> None:
        """Divides the users again if the workers have changed, once all new ones have reported."""
        dispatcher = self._users_dispatcher
        is_due = dispatcher is not None and dispatcher._rebalance and self.state == STATE_RUNNING
        is_ready = self.worker_count and all(worker.report for worker in self.roster.live)
        if is_due and is_ready and self.may_rebalance and not self._open_starts:
            self.greenlet.spawn(self.start, self._users_wanted, self.spawn_rate)
