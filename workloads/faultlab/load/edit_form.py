"""Locust's Edit form: adds the rate as a custom argument, refuses bad values, and records what was changed.

`web/src/locust-form.ts` fills the form with the current values, and shows a refusal.
"""

from argparse import ArgumentParser
from typing import Any, Final

from flask import Flask, Response, jsonify, request
from locust.env import Environment

from faultlab.contract.limit import MAX_RATE
from faultlab.contract.load import MAX_USERS_PER_PROCESS, LoadConfig
from faultlab.load.coordinator import Coordinator

RATE: Final = "operations_per_second"
"""The name of the form's field."""


def extend_edit_form(
    coordinator: Coordinator[Any], config: LoadConfig, environment: Environment, app: Flask
) -> None:
    """Adds the rate to the form of a load that has a constant one, and checks and records each edit.

    A Locust file sets its own pace, and may have an argument of the same name, which is left to Locust.
    """

    def add_argument(parser: ArgumentParser, **_: Any) -> None:
        """Locust builds its parser anew for each view of the page, so the default is the current rate."""
        if coordinator.base_rate is not None and config.find_limit is None:
            hint = "before the shape multiplies it" if config.shape else "of all users together"
            parser.add_argument(f"--{RATE}", default=coordinator.base_rate, help=hint)

    def has_rate() -> bool:
        return RATE in request.form and config.locustfile is None

    def find_problem() -> str | None:
        processes = coordinator.roster.expected
        most = MAX_USERS_PER_PROCESS * processes
        if not environment.shape_class and not _is_within("user_count", int, processes, most):
            return f"the number of users must be a whole number from {processes} to {most:,}"
        if not has_rate():
            return None
        if config.find_limit is not None:
            return "this load searches for the highest rate, and sets the rate itself"
        if coordinator.base_rate is None:
            return "this load is a closed loop, in which the users set the rate; for a rate, set spec.arrival"
        if coordinator.phase in ("finishing", "finished", "failed"):
            return "this load has ended"
        if not _is_within(RATE, float, 1, MAX_RATE):
            return f"operations per second must be a number from 1 to {MAX_RATE:,}"
        return None

    environment.events.init_command_line_parser.add_listener(add_argument)

    @app.before_request
    def refuse_bad_values() -> Response | None:
        if request.endpoint == "locust.swarm" and (problem := find_problem()):
            return jsonify(success=False, message=problem, host=environment.host)  # As Locust refuses.
        return None

    @app.after_request
    def apply_edit(response: Response) -> Response:
        """Records the requested user count, for which Locust has no event, and applies the rate."""
        if request.endpoint == "locust.swarm" and (response.get_json(silent=True) or {}).get("success"):
            coordinator.on_users_requested(request.form.get("user_count", 0, int), "page")
            if has_rate():
                coordinator.edit_rate(float(request.form[RATE]))
        return response

    @app.get("/faultlab/form")
    def current_values() -> Response:
        """Serves the values by the names of the form's inputs. A closed loop's rate is null."""
        values = {} if environment.shape_class else {"userCount": coordinator.status().users_wanted}
        rate = {} if config.locustfile else {"operationsPerSecond": coordinator.base_rate}
        return jsonify(values | rate)


def _is_within(field: str, kind: type[int | float], least: int, most: int) -> bool:
    """Returns whether the request's form has a number of this kind in the field, and within the bounds."""
    value = request.form.get(field, type=kind)
    return value is not None and least <= value <= most
