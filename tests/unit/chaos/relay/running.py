"""A real relay process on loopback, in front of a server that the test runs."""

import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from faultlab_chaos.contract.http import HttpRule, RelayCounts, RuleCounts
from faultlab_chaos.relay.client import RelayClient
from faultlab_chaos.relay.messages import Lease, Request, Settings

from tests.support.polling import wait_until

TIMEOUT_S = 60
"""A generous timeout, which only a failing test reaches."""


class RunningRelay:
    def __init__(self, server_port: int, host: str = "127.0.0.1", **settings: Any) -> None:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        listener = socket.create_server((host, 0), family=family, backlog=1024)
        self.address = (host, listener.getsockname()[1])
        self.url = f"http://{host}:{self.address[1]}"
        self.client = RelayClient([listener], Settings(server_port, **settings))
        self.counts()

    def call(self, **request: Any) -> RelayCounts:
        return self.client.call(Request(**request), TIMEOUT_S).counts

    def counts(self) -> RelayCounts:
        return self.call()

    def apply(self, *rules: HttpRule, seconds: float = 3600) -> None:
        self.call(leases=tuple(Lease(rule, time.monotonic() + seconds) for rule in rules))

    def counts_of(self, rule: HttpRule) -> RuleCounts:
        return next(counts for counts in self.counts().rules if counts.id == rule.id)

    def wait_for_counts(self, condition: Callable[[RelayCounts], object]) -> RelayCounts:
        return wait_until(self.counts, holds=condition)

    def connect(self) -> socket.socket:
        return socket.create_connection(self.address, TIMEOUT_S)


@contextmanager
def running_relay(server_port: int, host: str = "127.0.0.1", **settings: Any) -> Iterator[RunningRelay]:
    relay = RunningRelay(server_port, host, **settings)
    try:
        yield relay
        if relay.client.is_alive():
            assert relay.counts().errors == 0
    finally:
        relay.client.close(0)
