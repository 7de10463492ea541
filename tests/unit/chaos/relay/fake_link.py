"""A link without sockets, in virtual time."""

import itertools
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from faultlab_chaos.contract.http import HttpEffects, HttpMatch, HttpRule, RuleCounts, Stage
from faultlab_chaos.relay.link import Close, Link, Peer, Reset, Session
from faultlab_chaos.relay.messages import Lease, Settings
from faultlab_chaos.relay.opening import ProtocolDetector
from faultlab_chaos.relay.rules import Rules

_NUMBERS = itertools.count()


def rule(
    stage: Stage = "request", *, path: str | None = None, percent: float = 100, **effects: Any
) -> HttpRule:
    return HttpRule(f"rule-{next(_NUMBERS)}", HttpEffects(**effects), HttpMatch(path=path), stage, percent)


@dataclass
class _Timer:
    when: float
    callback: Callable[[], None] | None

    def cancel(self) -> None:
        self.callback = None


class FakeLink(Link):
    def __init__(self, *rules: HttpRule) -> None:
        super().__init__(Rules(Settings(80)), "10.0.0.1")
        self.session: Session = ProtocolDetector(self)
        self.outcome: str | None = None
        self.reconnects = 0
        self._time = 1000.0
        self._timers: list[_Timer] = []
        self.apply(*rules)

    def now(self) -> float:
        return self._time

    def call_at(self, when: float, callback: Callable[[], None]) -> _Timer:
        self._timers.append(_Timer(when, callback))
        return self._timers[-1]

    def reconnect(self) -> None:
        self.reconnects += 1
        self.server.inbox, self.server.ended = b"", False

    def apply(self, *rules: HttpRule) -> None:
        self.rules.replace([Lease(rule, float("inf")) for rule in rules])
        self.step()

    @property
    def counts(self) -> RuleCounts:
        """Returns the counts of the only rule."""
        (counts,) = self.rules.rule_counts()
        return counts

    def step(self) -> None:
        if self.outcome is not None:
            return
        try:
            while successor := self.session.step():
                self.session.close()
                self.session = successor
        except (Close, Reset) as end:
            self.outcome = type(end).__name__.lower()
            self.session.close()

    def wait(self, seconds: float) -> None:
        """Steps the session only if one of its timers asks for it."""
        self._time += seconds
        while due := [timer for timer in self._timers if timer.when <= self._time]:
            self._timers = [timer for timer in self._timers if timer.when > self._time]
            for timer in due:
                if timer.callback is not None:
                    timer.callback()
                    self.step()

    def caller_sends(self, data: bytes) -> None:
        self.caller.inbox += data
        self.step()

    def server_sends(self, data: bytes) -> None:
        self.server.inbox += data
        self.step()

    def ends(self, peer: Peer, *, broken: bool = False) -> None:
        peer.ended, peer.broken = True, broken
        self.step()

    def caller_gets(self) -> bytes:
        return self._empty(self.caller)

    def server_gets(self) -> bytes:
        return self._empty(self.server)

    def _empty(self, peer: Peer) -> bytes:
        received = b""
        while peer.outbox:
            was_full = peer.full
            received += peer.outbox
            peer.outbox.clear()
            if was_full:
                self.step()
        return received
