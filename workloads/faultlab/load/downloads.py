"""The tables under Download Data on Locust's page: adds the full history, and escapes formulas in all."""

import time
from typing import Final

import gevent
from flask import Flask, Response
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING

from faultlab.contract.spreadsheets import neutralize_formulas
from faultlab.load.stats.full_history import FullHistory
from faultlab.masking.load import SECRETS

PAUSE_S: Final = 0.001
"""Long enough for gevent to poll the users' sockets, which `sleep(0)` may not do."""


def extend_downloads(app: Flask, environment: Environment) -> None:
    """Samples Locust's statistics each second while users run, and serves them as Locust's full history."""
    history = FullHistory(lambda: gevent.sleep(PAUSE_S))

    def sample_forever() -> None:
        runner = environment.runner
        while runner is not None:
            gevent.sleep(1 - time.time() % 1 + 0.1)  # A timer may fire early, in the second before.
            if runner.state in (STATE_RUNNING, STATE_SPAWNING):
                history.add_sample(environment.stats, runner.user_count, int(time.time()))

    def download() -> Response:
        headers = {"Content-Disposition": "attachment;filename=Locust_requests_full_history.csv"}
        pieces = history.format_csv(SECRETS.mask)
        # It is masked and escaped already. Doing that for each of its cells would hold up the users.
        return Response(pieces, mimetype="text/csv", headers=headers, direct_passthrough=True)

    gevent.spawn(sample_forever)
    app.view_functions["locust.request_stats_full_history_csv"] = download

    @app.after_request
    def escape_formulas(response: Response) -> Response:
        """A streamed file is left alone."""
        if response.mimetype == "text/csv" and not response.is_streamed:
            response.set_data(neutralize_formulas(response.get_data()))
        return response
