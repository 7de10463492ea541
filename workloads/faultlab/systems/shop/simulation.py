"""The shop in the simulator: the real services and protocols, on fake servers.

The invariants are the rules of `checker/shop_audit.py`, applied once the run is calm, and two more: no
transaction stays prepared, and with `waitForPosition` a customer sees her own orders.

A log can lose confirmed messages in a crash. An order that lost one before anybody had handled it may stay
half done; no other order may.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence, Set
from itertools import chain
from random import Random
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from faultlab.checker.shop_audit import BOOKS, Audit, ReportedState, check_mails_once
from faultlab.contract.facts.shop import Resolution
from faultlab.contract.shop import PRICES, SERVICES, Books, Settings
from faultlab.runtime.hosted.protocol import Call, Message, Moment, Ready
from faultlab.sim.hosted.clients import Client
from faultlab.sim.hosted.observer import FinalState, Observer, Reply
from faultlab.sim.hosted.options import CRASH_AT, Options
from faultlab.sim.hosted.run import HostedCase, Simulated, formatter_of
from faultlab.sim.loop import MS

from .servers.commands import Fetch, Transaction
from .servers.fakes import FakePostgres, FakeRabbitMQ
from .services.contract import STEPS, failpoint_before
from .storefront import combine_books
from .system import SYSTEM, get_service
from .transactions.coordinators import Alive

_CUSTOMERS: Final = ("ann", "bob", "eve")
_ITEMS: Final = (*PRICES, *["lamp"] * 6, "piano", "chair")
_MEAN_CRASHES: Final = {
    f"{CRASH_AT}beforeCommit": 1.5,
    f"{CRASH_AT}unconfirmed": 4.0,
    f"{CRASH_AT}overtaken": 6.0,
}
"""The mean number of crashes at the failpoints that matter only together, or are seldom reached."""
_NEED_EVERY_MESSAGE: Final = ("ordersFinished", "shippedIfPaid", "moneyConserved", "stockConserved")
"""The rules that an order breaks by stopping between two steps."""
_EVENTS: Final = {
    "InDoubt": ("in doubt", "A participant was prepared and heard no decision for a while."),
    "StillPrepared": ("prepared through an outage", "A database came back with a prepared transaction."),
    "SagasResumed": ("saga resumed", "The orchestrator restarted with unfinished sagas in its log."),
    "StepTimedOut": ("step timed out", "The orchestrator gave up on a step and compensated it."),
    "DuplicateIgnored": ("duplicate ignored", "A service got a message that its inbox already had."),
    "LateStepIgnored": ("late step ignored", "A step arrived after its own compensation."),
    "CommittedLate": ("committed late", "An outbox row became visible after one with a higher number."),
    "LogTruncated": ("offsets reused", "A reader found new messages at offsets that it had passed."),
}
MARKS: Final = {
    **dict(_EVENTS.values()),
    "doubt ended in a commit": "A participant in doubt learned that the transaction had committed.",
    "doubt ended in an abort": "A participant in doubt was told to abort.",
    "confirmed message lost": "A log lost a confirmed message that nobody had handled.",
    "message overtaken": "A worker finished a message of its log before an earlier one.",
    "crash with a gap": "A worker crashed with finished messages behind an unfinished one.",
    "refunded": "A customer got her money back.",
    "mailed": "A projector sent a confirmation.",
}


class Invariants(Observer):
    """Collects the replies that customers got, and audits the books at the end."""

    def configured(self, settings: Any, rules: Mapping[str, str]) -> None:
        """Stores the shop's settings, and starts empty records of replies and of gaps in the logs."""
        del rules
        self._settings: Settings = settings
        self._replies: dict[str, list[ReportedState]] = defaultdict(list)
        self._with_gap: set[str] = set()
        """The members that have finished a message of their log, and not all earlier ones."""

    def started(self, member: str, durable: Any, life: int) -> None:
        """Marks that a member has restarted while it had a gap among its finished messages."""
        del durable, life
        if member in self._with_gap:
            self._with_gap.remove(member)
            self.reached("crash with a gap")

    def on_send(self, member: str, ready: Ready) -> None:
        """Tracks gaps among a member's finished messages, and marks the situations that its events show."""
        for message in ready.messages:
            self._note_gap(member, message)
        for event in ready.events:
            if event.type in _EVENTS:
                self.reached(_EVENTS[event.type][0])
            elif isinstance(event.facts, Resolution):
                self.reached(f"doubt ended in {'a commit' if event.facts.committed else 'an abort'}")

    def _note_gap(self, member: str, message: Message) -> None:
        """Tracks a member's gap, which opens when a message overtakes another.

        Its next fetch shows if it closed.
        """
        if isinstance(message, Moment) and message.name == "overtaken" and self._settings.messages == "log":
            self._with_gap.add(member)
            self.reached("message overtaken")
        elif isinstance(message, Call) and isinstance(fetch := message.command, Fetch):
            offset = fetch.offset or 0
            if offset - min(fetch.unfinished, default=offset) <= len(fetch.unfinished):
                self._with_gap.discard(member)

    def replied(self, reply: Reply) -> None:
        """Records the order states that a customer was told.

        With `wait_for_position`, reports a violation if a read lacks the customer's own order.
        """
        command, customer, *arguments = (word.decode() for word in reply.request)
        if command != "ORDERS":
            if reply.result != b"declined":
                self._replies[customer].append(ReportedState(arguments[0], reply.result.decode()))
            return
        states = msgspec.json.decode(reply.result)
        self._replies[customer] += [ReportedState(*order_and_state) for order_and_state in states.items()]
        if self._settings.wait_for_position and not states.keys() >= set(arguments):
            self.violated(reply.member, f"ownOrdersSeen: {customer} does not see {arguments[0]}")

    def calm(self, states: Mapping[str, FinalState]) -> None:
        """Audits the books at the end, and reports transactions still prepared and the first broken rule."""
        databases: dict[str, Any] = {service: states[f"{service}-db-0"].fake for service in SERVICES}
        for service, database in databases.items():
            for name in database.prepared:
                self.violated(f"{service}-db-0", f"locksReleased: {name} is still prepared")
        audits = [
            Audit(customer, read_books(states, self._settings, customer), self._replies[customer])
            for customer in _CUSTOMERS
        ]
        abandoned = self._find_abandoned(states)
        audits = _subtract_stranded_stock(audits, abandoned)
        for name, rule in {**BOOKS, "mailsOnce": check_mails_once}.items():
            for problem in chain.from_iterable(map(rule, audits)):
                if name not in _NEED_EVERY_MESSAGE or problem.order not in abandoned:
                    self.violated("", f"{name}: {problem.text}")
                    return
        if abandoned:
            self.reached("confirmed message lost")
        effects = chain.from_iterable(audit.counts for audit in audits)
        if any(effect == "refunded" for _, effect in effects):
            self.reached("refunded")
        if any(audit.books.mails for audit in audits):
            self.reached("mailed")

    def _find_abandoned(self, states: Mapping[str, FinalState]) -> set[str]:
        """Returns the orders of which a log has lost a step. The projector's log carries no steps."""
        broker: Any = states["broker-0"].fake if "broker-0" in states else FakeRabbitMQ()
        abandoned: set[str] = set()
        for log, lost in broker.lost.items():
            if log != "projector":
                abandoned.update(envelope.order.id for envelope in lost)
        return abandoned


def read_books(states: Mapping[str, FinalState], settings: Settings, customer: str) -> Books:
    """Returns what an audit would find, straight from the fake databases and the projector's table."""
    found: dict[str, Any] = {}
    for role in SERVICES:
        service = get_service(role, settings)
        database = states[f"{role}-db-0"].fake
        assert database is not None
        entries = database.execute("audit", Transaction((service.entries,), {"customer": customer})).rows
        total = database.execute("audit", Transaction((service.total,), {"customer": customer})).rows
        found[role] = (entries, total[0][0])
    all_mails = states["projector-0"].table if "projector-0" in states else {}
    own_orders = [row[0] for row in found["orders"][0]]
    mails = {order: all_mails[order] for order in own_orders if order in all_mails}
    return combine_books(found, {"projector-0": ({}, mails)})


def _subtract_stranded_stock(audits: Sequence[Audit], abandoned: Set[str]) -> list[Audit]:
    """Returns copies of the audits without the stock that abandoned orders reserved and did not ship.

    The rest must then still add up.
    """
    stranded = 0
    for audit in audits:
        for order, row in audit.orders.items():
            if order in abandoned:
                stranded += row.units * (
                    audit.net_count(order, "reserved") - audit.net_count(order, "shipped")
                )
    return [
        Audit(
            audit.customer, replace(audit.books, units_taken=audit.books.units_taken - stranded), audit.told
        )
        for audit in audits
    ]


class Customer(Client):
    """Orders, reads the order that she has just placed, and cancels earlier ones."""

    def __init__(self, settings: Any) -> None:
        super().__init__(settings)
        self._placed: list[tuple[bytes, bytes]] = []

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns a random new order, a read of the order just placed, or a cancellation of the oldest."""
        if last is not None and last.request[0] == b"ORDER" and last.result != b"rejected":
            self._placed.append((last.request[1], last.request[2]))
            if rng.random() < 0.3:
                return [b"ORDERS", *self._placed[-1]]
        if len(self._placed) > 1 and rng.random() < 0.3:
            return [b"CANCEL", *self._placed.pop(0)]
        customer = rng.choice(_CUSTOMERS)
        item = rng.choice(_ITEMS)
        return f"ORDER {customer} o{number} {item} {rng.randint(1, 3)}".encode().split()


def _adjust_options(rng: Random, options: Options) -> Options:
    """Adapts the randomly drawn options of a simulation to the shop.

    Sets the durations and the clients' workload, and names the roles that reach each failpoint. Loss and
    delays are limited, since every step of an order crosses the network several times.
    """
    roles_before_actions: dict[str, list[str]] = {}
    for step in STEPS:
        for action in (step.action, step.compensation):
            roles_before_actions[failpoint_before(action)] = [step.service]
    return replace(
        options,
        network=replace(
            options.network, loss=min(options.network.loss, 0.02), delay_ns=rng.choice((MS // 5, 2 * MS))
        ),
        disk_ns=min(options.disk_ns, 2 * MS),
        chaos_ns=1_500 * MS,
        quiet_ns=500 * MS,
        clients=replace(options.clients, operations=40, count=3, pause_ns=100 * MS, timeout_ns=300 * MS),
        faults={
            kind: _MEAN_CRASHES.get(kind, 0.5) if kind.startswith(CRASH_AT) else mean
            for kind, mean in options.faults.items()
        },
        moment_roles={
            **{
                name: ["coordinator"]
                for name in ("prepared", "decided", "unconfirmed", "stepSent", "refundSent")
            },
            **{name: list(SERVICES) for name in ("beforeCommit", "received", "overtaken")},
            **roles_before_actions,
            "halfWritten": ["orders"],
        },
    )


SIMULATED = Simulated(
    SYSTEM._replace(patience_s=0.15),
    Invariants,
    MARKS,
    roles={
        **{"orders": (1, 2), "inventory": (1, 2), "payments": (1,), "shipping": (1,)},
        **{"coordinator": (0, 1, 1, 2), "projector": (0, 1), "broker": (0, 1, 1)},
        **{f"{service}-db": (1,) for service in SERVICES},
    },
    client=Customer,
    settings={
        "transactions": ("twoPhaseCommit", "saga"),
        "coordination": ("orchestration", "orchestration", "choreography"),
        "messages": ("queue", "log"),
        "concurrency": (1, 3, 16, 16),
        "orders": ("eventSourced", "rows"),
        "readModel": (False, True),
        "waitForPosition": (True,),
        "stepTimeoutMs": (100, 300),
        "pollMs": (80,),
    },
    fakes={**{f"{service}-db": FakePostgres for service in SERVICES}, "broker": FakeRabbitMQ},
    adjust=_adjust_options,
)


class ShopCase(HostedCase, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of the shop."""

    simulated = SIMULATED
    formatter = formatter_of(SYSTEM, {"coordinator": "leader"}, routine=Alive)


SIMULATION = ShopCase.simulation()
