"""The lab's routes beside Locust's own page; `faultlab.contract.load` describes them."""

import os
import signal
import sys
from itertools import chain
from typing import Any

import gevent
import msgspec
from flask import Flask, Response, request
from locust.env import Environment

from faultlab.contract.load import PROGRESS, LoadConfig, LoadOffer
from faultlab.load.coordinator import Coordinator
from faultlab.load.edit_form import extend_edit_form
from faultlab.load.faults_tab import FaultsTab
from faultlab.load.service.responses import merge_samples


def _report_termination(app: Flask, environment: Environment) -> None:
    """Lets the operator tell a load that was terminated from one that has ended or failed by itself.

    With a page, Locust quits only at a signal. It then stops its users as it does for any other reason, and
    exits with 0 or 1. Instead, the load no longer answers, and exits with the code of SIGTERM.
    """
    is_quitting = False

    def on_quitting(**_: Any) -> None:
        nonlocal is_quitting
        is_quitting = True
        # Added only now, so that it runs after all listeners of the user's file.
        environment.events.quit.add_listener(lambda **_: sys.exit(128 + signal.SIGTERM))

    environment.events.quitting.add_listener(on_quitting)
    app.before_request(lambda: Response("the load is terminating\n", status=503) if is_quitting else None)


def add_routes(coordinator: Coordinator[Any], config: LoadConfig, environment: Environment) -> None:
    """Adds the Faults tab and the lab's routes to Locust's page. Does nothing in a process without a page."""
    if environment.web_ui is None:
        return
    FaultsTab(coordinator, environment.web_ui, config.name)
    app: Flask = environment.web_ui.app
    if PROGRESS in os.environ:
        _report_termination(app, environment)
    environment.events.test_stopping.add_listener(lambda **_: coordinator.on_stopping())
    environment.events.reset_stats.add_listener(lambda **_: coordinator.on_statistics_reset())
    extend_edit_form(coordinator, config, environment, app)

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
            new_offer = msgspec.json.decode(request.get_data(), type=LoadOffer)
            problem = coordinator.find_offer_problem(new_offer)
        except msgspec.DecodeError as error:
            problem = f"not a LoadOffer: {error}"
        if problem:
            return Response(f"{problem}\n", status=400)
        is_accepted = coordinator.apply_offer(new_offer)
        return Response("{}" if is_accepted else "the load ends\n", status=202 if is_accepted else 409)

    @app.post("/faultlab/addresses")
    def addresses() -> Response:
        try:
            current = msgspec.json.decode(request.get_data(), type=dict[str, str | None])
        except msgspec.DecodeError as error:
            return Response(f"not addresses by member: {error}\n", status=400)
        if problem := coordinator.find_address_problem(current):
            return Response(f"{problem}\n", status=400)
        coordinator.update_addresses(current)
        return Response("{}", status=202, mimetype="application/json")

    @app.get("/faultlab/responses")
    def responses() -> Response:
        samples = merge_samples(chain.from_iterable(report.responses for report in coordinator.reports()))
        return Response(msgspec.json.encode(samples), mimetype="application/json")

    @app.get("/faultlab/history")
    def history() -> Response:
        return Response(coordinator.history(), mimetype="application/x-ndjson")
