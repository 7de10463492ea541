"""A shop on fake servers, with a perfect network and no simulator: a test steps it and intervenes."""

from collections import deque
from random import Random

import msgspec

from faultlab.checker.shop_audit import BOOKS, Audit
from faultlab.contract.shop import SERVICES, Books, Settings
from faultlab.runtime.hosted.protocol import Answer, Call, MemberContext, Moment, Request
from faultlab.runtime.hosted.table import Table
from faultlab.systems.shop.member import DurableState
from faultlab.systems.shop.servers.fakes import FakePostgres, FakeRabbitMQ
from faultlab.systems.shop.system import SYSTEM


class Shop:
    def __init__(self, rule=None, counts=None, **settings):
        self.settings, self.rule = Settings(poll_ms=100, step_timeout_ms=500, **settings), rule
        counts = {
            "coordinator": int(self.settings.has_coordinator),
            "projector": int(self.settings.read_model),
            "broker": int(self.settings.transactions == "saga"),
        } | (counts or {})
        roles = (*SYSTEM.roles, *SYSTEM.drivers)
        self.group = {role: tuple(f"{role}-{n}" for n in range(counts.get(role, 1))) for role in roles}
        self.servers = {f"{service}-db-0": FakePostgres() for service in SERVICES} | {
            "broker-0": FakeRabbitMQ()
        }
        self.members, self.stored, self.events, self.answers = {}, {}, [], {}
        self.kill_at = None
        """A member and the failpoint at which it dies."""
        self.facts = []
        """The facts of each event, with its member."""
        self.unanswered = lambda _call: False
        """Says which calls their server never answers."""
        self._queue, self._rng = deque(), Random(1)
        for role in SYSTEM.roles:
            for name in self.group[role]:
                self.start(name)
        self.run(100)

    def start(self, name):
        durable, rows = self.stored.get(name, (DurableState(), {}))
        context = MemberContext(name, self.group, self._rng, self.rule, self.settings, table=Table(rows))
        self.members[name] = SYSTEM.roles[name.rpartition("-")[0]](context, durable)

    def run(self, duration_ms):
        for _ in range(duration_ms // 10):
            for name, member in list(self.members.items()):
                member.tick()
                self._collect(name)
            self._deliver()

    def ask(self, command, wait_ms=0):
        """Returns the answer, or None if there is none yet."""
        name, *arguments = command if isinstance(command, list) else command.encode().split()
        client = f"client {len(self.answers)}"
        self.answers[client] = None
        self._queue.append(Request(client, "orders-0", name.decode(), tuple(arguments)))
        self._deliver()
        self.run(wait_ms)
        return self.answers[client]

    def books(self, customer="ann"):
        return msgspec.json.decode(self.ask(f"AUDIT {customer}", 1500), type=Books)

    def broken(self):
        """The names of the rules that ann's books break."""
        audit = Audit("ann", self.books())
        return {name for name, rule in BOOKS.items() if any(rule(audit))}

    def _deliver(self):
        while self._queue:
            message = self._queue.popleft()
            if isinstance(message, Answer):
                self.answers[message.to] = message.result
            elif isinstance(message, Call):
                if not self.unanswered(message):
                    result = self.servers[message.to].execute(message.sender, message.command)
                    self._queue.append(message.returned(result))
            elif message.to in self.members:
                self.members[message.to].step(message)
                self._collect(message.to)

    def _collect(self, name):
        member = self.members[name]
        ready = member.ready()
        self.stored[name] = (member.durable, dict(member.table))
        if any(
            isinstance(message, Moment) and (name, message.name) == self.kill_at for message in ready.messages
        ):
            self.kill_at = None
            del self.members[name]
            return
        self.events += [event.type for event in ready.events]
        self.facts += [(name, event.facts) for event in ready.events]
        self._queue += (message for message in ready.messages if not isinstance(message, Moment))
