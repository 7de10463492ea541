"""The Locust user of a load that `faultlab find` has generated.

Users keep those files, so the names in them must stay.
"""

import logging
import random
from collections.abc import Callable, Sequence
from typing import Any

import gevent
from gevent.pool import Group
from locust import HttpUser

# It would warn about each connection that it closes because its pool is full.
logging.getLogger("urllib3.connectionpool").setLevel(logging.ERROR)


class OpenLoopUser(HttpUser):
    """A user whose operations start on schedule, whether or not the earlier ones have been answered.

    Its tasks call `start_next` and return at once, so `wait_time` alone sets the rate.
    """

    abstract = True
    max_in_flight = 1
    """While this many of the user's operations are open, further ones are dropped."""

    def __init__(self, environment: Any) -> None:
        super().__init__(environment)
        self._in_flight = Group()
        self._turns: dict[object, int] = {}
        # Connections that stayed open after a stall would look like a leak of the service.
        for adapter in self.client.adapters.values():
            adapter.poolmanager.connection_pool_kw["maxsize"] = 1

    def start_next(self, operation: Callable[[Any], object], choices: Sequence[Any]) -> None:
        """Calls `operation` with the next of the choices in the background, unless too many are open.

        The choices take turns, so that each gets a steady rate even in a short fault.
        """
        if not self._turns:
            # All users are spawned at once. Without an offset, their operations would arrive in bursts.
            gevent.sleep(random.uniform(0, self.wait_time()))
        if choices and len(self._in_flight) < self.max_in_flight:
            turn = self._turns.get(id(choices), random.randrange(len(choices)))
            self._turns[id(choices)] = turn + 1
            self._in_flight.spawn(self._run_operation, operation, choices[turn % len(choices)])

    def _run_operation(self, operation: Callable[[Any], object], choice: Any) -> None:
        """Calls the operation, and reports an exception as Locust does that of a task."""
        try:
            operation(choice)
        except LookupError:
            pass  # An id or a form is missing: a list is empty, or Locust has recorded a failed request.
        except Exception as error:
            self.environment.events.user_error.fire(
                user_instance=self, exception=error, tb=error.__traceback__
            )
