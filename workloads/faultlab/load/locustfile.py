"""The locustfile: the user class, and the lab's routes beside Locust's own page."""

import logging
import os
import time
from pathlib import Path
from typing import Any

import gevent
import msgspec
from flask import Response, request
from locust import User, constant, events, task
from locust.env import Environment
from locust.exception import StopUser

from faultlab.contract.load import LoadConfig, LoadOffer
from faultlab.load.client import Client
from faultlab.load.coordinator import Coordinator
from faultlab.load.dialects import DIALECTS
from faultlab.load.faults_tab import FaultsTab
from faultlab.load.stats.successes import EVERY_S, Successes

log = logging.getLogger("faultlab.load")

CONFIG = msgspec.json.decode(Path(os.environ["FAULTLAB_LOAD_CONFIG"]).read_bytes(), type=LoadConfig)
START_NS = int(os.environ["FAULTLAB_LOAD_START_NS"])
PAUSE_AFTER_FAILURE_S = 0.05
"""A closed loop over a member that refuses at once would otherwise spin."""

TURN_S = 0.25
"""The longest time before a user notices that it should stop."""
PROTOCOL = DIALECTS[CONFIG.speaks].protocol

coordinator = Coordinator(CONFIG, START_NS)
successes: Successes
"""Made with Locust's statistics."""


class MemberUser(User):
    """One client pinned to one member. Locust's statistics get its latencies from the intended start."""

    wait_time = constant(0)

    def on_start(self) -> None:
        if coordinator.worker is None:
            raise StopUser
        self.client: Client = coordinator.worker.new_client()

    def on_stop(self) -> None:
        if coordinator.worker is not None:
            coordinator.worker.retire(self.client)

    @task
    def operate(self) -> None:
        """Several operations: Locust's own way from one task to the next takes as long as one of them."""
        worker = coordinator.worker
        if worker is None:
            raise StopUser
        until = time.monotonic() + TURN_S
        while time.monotonic() < until:
            done = worker.run_one(self.client)
            if done is None:
                raise StopUser
            operation, outcome = done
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
    while True:
        gevent.sleep(EVERY_S)
        successes.flush()


@events.init.add_listener
def _on_init(environment: Environment, **_: Any) -> None:
    global successes
    successes = Successes(environment.stats, PROTOCOL, time.time)
    gevent.spawn(_flush_successes)
    coordinator.attach(environment)
    if environment.web_ui is None:
        return
    FaultsTab(coordinator, environment.web_ui)
    app = environment.web_ui.app
    environment.events.test_stopping.add_listener(lambda **_: coordinator.stopping())
    environment.events.reset_stats.add_listener(lambda **_: coordinator.statistics_reset())

    @app.after_request
    def record_user_count(response: Response) -> Response:
        """Records the requested user count, for which Locust has no event."""
        if request.path.endswith("/swarm") and (response.get_json(silent=True) or {}).get("success"):
            coordinator.users_asked(int(request.form["user_count"]), "page")
        return response

    @app.get("/faultlab/status")
    def status() -> Response:
        return Response(msgspec.json.encode(coordinator.status()), mimetype="application/json")

    @app.post("/faultlab/finish")
    def finish() -> Response:
        gevent.spawn(coordinator.finish)
        return Response("{}", status=202, mimetype="application/json")

    @app.post("/faultlab/offer")
    def offer() -> Response:
        try:
            wanted = msgspec.json.decode(request.get_data(), type=LoadOffer)
            problem = coordinator.problem(wanted)
        except msgspec.DecodeError as error:
            problem = f"not a LoadOffer: {error}"
        if problem:
            return Response(f"{problem}\n", status=400)
        taken = coordinator.offer(wanted)
        return Response("{}" if taken else "the load ends\n", status=202 if taken else 409)

    @app.get("/faultlab/history")
    def history() -> Response:
        return Response(coordinator.history(), mimetype="application/x-ndjson")


@events.quitting.add_listener
def _on_quitting(environment: Environment, **_: Any) -> None:
    """Without a page nobody posts to /faultlab/finish: the end of Locust's run is the end of the load."""
    successes.flush()
    if coordinator.worker and environment.parsed_options and environment.parsed_options.headless:
        coordinator.finish()
