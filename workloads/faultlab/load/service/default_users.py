"""The users of a load without a locustfile: one requests `/`, the other connects and hangs up."""

import socket
import ssl
import time
from collections.abc import Callable
from typing import Any, Final

import gevent
from locust import FastHttpUser, User, task

from faultlab.contract.load import LoadConfig

PAUSE_AFTER_FAILURE_S: Final = 0.05
"""A closed loop over a service that refuses at once would otherwise spin."""


def _timeout_ms(config: LoadConfig) -> float:
    """Returns `operationTimeout`, unless the scenario gives these users' only endpoint more time."""
    key = "GET /" if config.speaks == "http" else "TCP connect"
    if config.timeouts.find_entry(key):
        return max(config.operation_timeout_ms, config.timeouts.timeout_ms_for(key))
    return config.operation_timeout_ms


def create_default_user_class(config: LoadConfig, take_turn: Callable[[], bool]) -> Any:
    """Returns a Locust user class that requests `/` if the service speaks HTTP, and otherwise connects and
    hangs up. `take_turn` waits until a request is due, and returns whether there is a schedule.
    """
    service = config.members[0]
    timeout_s = _timeout_ms(config) / 1000

    class GetUser(FastHttpUser):
        network_timeout = connection_timeout = timeout_s

        @task
        def get(self) -> None:
            """Requests `/`. Pauses after a failure, unless a schedule sets the pace."""
            scheduled = take_turn()
            if not 0 < self.client.get("/").status_code < 400 and not scheduled:
                gevent.sleep(PAUSE_AFTER_FAILURE_S)

    tls = ssl.create_default_context(cafile=config.ca_file) if config.ca_file else None

    class ConnectUser(User):
        @task
        def connect(self) -> None:
            """Opens and closes one connection, with TLS if configured, and reports it to Locust."""
            scheduled = take_turn()
            error = None
            began = time.perf_counter()
            try:
                with socket.create_connection((service.host, service.client_port), timeout_s) as connection:
                    if tls is not None:
                        tls.wrap_socket(
                            connection, server_hostname=config.server_name or service.host
                        ).close()
            except OSError as raised:
                error = raised
            self.environment.events.request.fire(
                request_type="TCP",
                name="connect",
                response_time=(time.perf_counter() - began) * 1000,
                response_length=0,
                exception=error,
                context={},
            )
            if error is not None and not scheduled:
                gevent.sleep(PAUSE_AFTER_FAILURE_S)

    return GetUser if config.speaks == "http" else ConnectUser
