"""The Locust user of a lock. Call `locust_import.import_locust_for_threads` before importing this module."""

import functools

from locust import User, task
from locust.env import Environment
from locust.exception import RescheduleTaskImmediately, StopUser

from faultlab.contract.lock_reports import CallName, CallOutcome
from faultlab.systems.locks.clients.client import Client


class LockUser(User):  # type: ignore[misc]
    """Contends for one lock, and fires Locust's `request` event for each acquire, write and release."""

    def __init__(self, environment: Environment, client: Client) -> None:
        super().__init__(environment)
        self.client = client
        client.on_call = functools.partial(_fire_request, environment, client.backend)

    def on_start(self) -> None:
        """Opens the lock client when Locust starts this user."""
        self.client.open()

    @task  # type: ignore[untyped-decorator]
    def contend(self) -> None:
        """Makes one attempt to acquire the lock, write and release it.

        Always raises: StopUser if the client is stopping, or else RescheduleTaskImmediately to skip Locust's
        wait.
        """
        if self.client.is_stopping:
            raise StopUser
        self.client.contend()
        # The client has rested already. Locust's own wait would start an event loop in each thread.
        raise RescheduleTaskImmediately

    def on_stop(self) -> None:
        """Closes the lock client when Locust stops this user."""
        self.client.close()


def _fire_request(
    environment: Environment,
    backend: str,
    name: CallName,
    latency_s: float,
    outcome: CallOutcome,
    error: str,
) -> None:
    """Fires Locust's `request` event for a call. Any outcome but `ok` counts as a failure."""
    environment.events.request.fire(
        request_type=backend,
        name=name,
        response_time=latency_s * 1000,
        response_length=0,
        exception=None if outcome == "ok" else RuntimeError(error),
        context={"outcome": outcome},
    )
