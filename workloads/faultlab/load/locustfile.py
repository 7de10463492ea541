"""The locustfile of a load on a store.

Locust starts and stops the users, and shows their statistics. The operations and their history belong to the
process's `StoreWorker`, and the `Coordinator` connects the workers with the operator.
"""

import logging
import os
import time
from pathlib import Path
from typing import Any

import gevent
import msgspec
from locust import User, constant, events, task
from locust.env import Environment
from locust.exception import StopUser

from faultlab.contract.load import LoadConfig
from faultlab.load.client import LoadClient
from faultlab.load.collection import get_worker_number
from faultlab.load.coordinator import Coordinator
from faultlab.load.drivers import DRIVERS
from faultlab.load.own_client.log import keep_log, log_path
from faultlab.load.own_client.worker import OwnClientWorker
from faultlab.load.routes import add_routes
from faultlab.load.stats.successes import FLUSH_INTERVAL_S, SuccessBuffer
from faultlab.load.worker import StoreWorker

log = logging.getLogger("faultlab.load")

# Locust imports this file itself, so `faultlab.load.main` passes the settings in the environment. All worker
# processes inherit one start time, so that their histories have one time axis.
CONFIG = msgspec.json.decode(Path(os.environ["FAULTLAB_LOAD_CONFIG"]).read_bytes(), type=LoadConfig)
START_NS = int(os.environ["FAULTLAB_LOAD_START_NS"])
PAUSE_AFTER_FAILURE_S = 0.05
"""A closed loop over a member that refuses at once would otherwise spin."""

TASK_DURATION_S = 0.25
"""The longest time before a user notices that it should stop."""
PROTOCOL = DRIVERS[CONFIG.speaks].protocol if CONFIG.client is None else "client"


def _create_worker(number: int) -> StoreWorker:
    """Returns this process's worker: an `OwnClientWorker` if the load has a user's own client."""
    kind = StoreWorker if CONFIG.client is None else OwnClientWorker
    return kind(
        CONFIG,
        number=number,
        workers=CONFIG.processes,
        start_ns=START_NS,
        # Users are greenlets. These two functions keep the worker independent of gevent.
        sleep=gevent.sleep,
        together=lambda tasks: gevent.joinall([gevent.spawn(task) for task in tasks], raise_error=True),
    )


coordinator = Coordinator(CONFIG, START_NS, _create_worker)
successes: SuccessBuffer
"""The counter of successful operations. It is created once Locust's statistics exist."""


class MemberUser(User):
    """One client pinned to one member. Locust's statistics get its latencies from the intended start."""

    # The worker paces the operations, so Locust must add no wait of its own.
    wait_time = constant(0)

    def on_start(self) -> None:
        """Creates this user's client, or stops the user if the process has no worker."""
        if coordinator.worker is None:
            raise StopUser
        self.client: LoadClient = coordinator.worker.create_next_client()

    def on_stop(self) -> None:
        """Hands this user's client back to the worker, which retires it."""
        if coordinator.worker is not None:
            coordinator.worker.retire(self.client)

    @task
    def operate(self) -> None:
        """Runs operations for `TASK_DURATION_S` and reports each to Locust's statistics; stops the user when
        the worker has no more. One task runs several, because Locust's overhead between two tasks takes as
        long as one operation.
        """
        worker = coordinator.worker
        if worker is None:
            raise StopUser
        until = time.monotonic() + TASK_DURATION_S
        while time.monotonic() < until:
            done = worker.run_one(self.client)
            if done is None:
                raise StopUser
            operation, outcome = done
            # Successes are batched, because firing an event costs more than an operation does.
            if outcome.answered:
                successes.add(operation.f, outcome.latency_ms)
                continue
            self.environment.events.request.fire(
                request_type=PROTOCOL,
                name=operation.f,
                response_time=outcome.latency_ms,
                response_length=0,
                exception=RuntimeError(outcome.error),
                context={},
            )
            if coordinator.rate is None:
                gevent.sleep(PAUSE_AFTER_FAILURE_S)


def _flush_successes() -> None:
    """Adds the buffered successes to Locust's statistics every `FLUSH_INTERVAL_S`, forever."""
    while True:
        gevent.sleep(FLUSH_INTERVAL_S)
        successes.flush()


@events.init.add_listener
def _on_init(environment: Environment, **_: Any) -> None:
    """Sets up the buffer of successes, the coordinator and the lab's routes when Locust starts."""
    global successes
    successes = SuccessBuffer(environment.stats, PROTOCOL, time.time)
    gevent.spawn(_flush_successes)
    if CONFIG.client is not None:
        number = get_worker_number(CONFIG, environment.runner) if CONFIG.worker_pods else 0
        keep_log(log_path(CONFIG.data_dir, number), environment.web_ui)
    coordinator.attach(environment)
    add_routes(coordinator, CONFIG, environment)


@events.quitting.add_listener
def _on_quitting(environment: Environment, **_: Any) -> None:
    """Finishes a headless load when Locust's run ends, since nobody can post to /faultlab/finish."""
    successes.flush()
    if coordinator.worker and environment.parsed_options and environment.parsed_options.headless:
        coordinator.finish()
