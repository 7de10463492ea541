"""The shop's services on the simulator's fake servers, which answer at once."""

from collections import Counter
from collections.abc import Callable, Mapping
from random import Random
from typing import Any, Final

from faultlab.contract.shop import PRICES, SERVICES, Order
from faultlab.runtime.hosted.protocol import Answer, Call, Message
from faultlab.systems.shop.servers.commands import Acknowledge, Envelope, Publish, Sql, Transaction
from faultlab.systems.shop.servers.fakes import FakePostgres, FakeRabbitMQ
from faultlab.systems.shop.system import SYSTEM
from faultlab.systems.shop.transactions.two_phase_commit import Decision, Prepare, Vote
from faultlab.text import format_count, join_names
from faultlab_course.run import Member

from .harness import Disaster, Invariant, Move
from .hosted import CLIENT, HostedHarness

_MAX_CALLS: Final = 200
"""The limit on calls to the servers in one move."""
_ATOMICITY: Final = Invariant("atomicity", "Either all participants commit a transaction, or none does.")
_COMMITS: Final = Invariant("liveness", "A transaction on which all vote yes in time is committed.")
_AT_MOST_ONCE: Final = Invariant("effects once", "A message takes effect once, however often it comes.")
_ALL_EFFECTS: Final = Invariant("atomicity", "The effects of a message happen together, or not at all.")
_AT_LEAST_ONCE: Final = Invariant("liveness", "Every message takes effect in the end.")


class _ShopHarness(HostedHarness):
    def __init__(
        self, forget: Callable[[], None], roles: tuple[str, ...], settings: Mapping[str, Any]
    ) -> None:
        group = {role: (role,) if role in roles else () for role in SYSTEM.roles}
        group |= {server: (server,) for server in SYSTEM.drivers}
        super().__init__(forget, SYSTEM, group, settings)
        self.servers: dict[str, Any] = {f"{role}-db": FakePostgres() for role in roles if role in SERVICES}
        self.servers["broker"] = FakeRabbitMQ()
        self._pending: list[Message] = []

    def send(self, message: Message) -> None:
        """Puts the messages of two-phase commit in flight, and queues all others for `drain_pending`."""
        if isinstance(message, Prepare | Vote | Decision):
            self.in_flight.append(message)
        else:
            self._pending.append(message)

    def drain_pending(self) -> None:
        """Lets the servers answer, and delivers the messages that the diagram leaves out.

        Goes on until nothing is pending, and raises RuntimeError if that takes `_MAX_CALLS` messages.
        """
        for _ in range(_MAX_CALLS):
            if not self._pending:
                return
            message = self._pending.pop(0)
            if not isinstance(message, Call):
                super().handle(message)
            elif (result := self.execute(message)) is not None:
                super().handle(result)
        raise RuntimeError(f"a service has called its servers {_MAX_CALLS} times, and does not stop")

    def execute(self, call: Call) -> Message | None:
        """Returns the server's result, or None if the caller does not live to see it."""
        return call.returned(self.servers[call.to].execute(call.sender, call.command))

    def handle(self, message: Message) -> None:
        """Passes a message to its receiver, and then processes all the pending messages."""
        super().handle(message)
        self.drain_pending()

    def query(self, service: str, text: str) -> list[tuple[Any, ...]]:
        """Runs an SQL query on a service's fake database, and returns the rows."""
        return list(self.servers[f"{service}-db"].execute("world", Transaction([Sql(text)])).rows)


class TwoPhaseCommit(_ShopHarness):
    """One order. A participant may vote no, and a Prepare may be lost."""

    seeds = 40
    opening = "An order must be recorded, reserved, paid and shipped: by all four services, or by none."
    _ORDERS: Final = (("lamp", 1), ("vase", 1), ("piano", 1), ("chair", 3))
    """An order that all accept, and one each that inventory, payments and shipping refuse."""
    _TIMEOUT_TICKS: Final = 2

    def __init__(self, forget: Callable[[], None]) -> None:
        settings = {"transactions": "twoPhaseCommit", "step_timeout_ms": 10 * self._TIMEOUT_TICKS}
        super().__init__(forget, ("coordinator", *SERVICES), settings)
        self._votes: dict[str, bool] = {}
        self._decision = ""
        self._client_result: bytes | None = None
        self._ordered = False
        for name in self.running:
            self.flush(name)
        self.drain_pending()

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns one random order, followed by the loss of the Prepare to none, one or all services."""
        moves = [Move("order", number=rng.choice((0, 0, 0, 1, 2, 3)))]
        unreached = rng.sample(SERVICES, rng.choice((0, 0, 1, 1, 1, 4)))
        return moves + [Move("lose", service) for service in unreached]

    def play(self, move: Move) -> None:
        """Places Ann's order, or drops the coordinator's waiting message to one service."""
        if move.kind == "order":
            (item, units) = self._ORDERS[move.number]
            self._ordered = True
            self.add_arrow(CLIENT, "orders", "order")
            self.add_arrow("orders", "coordinator", "begin")
            self.request(self.make_client(), "orders", "ORDER", "ann", "o1", item, str(units))
            self.end_step(f"Ann orders {format_count(units, item) if units > 1 else f'a {item}'}.")
        elif lost := self.list_waiting("coordinator", move.member):
            self.in_flight.remove(lost[0])
            self.add_arrow("coordinator", move.member, "prepare", lost=True)
            self.end_step(f"The coordinator's “prepare” to {move.member} is lost.")

    def finish(self) -> None:
        """Runs the order to its end. Raises Disaster if it is not atomic, or aborts though all voted yes."""
        if not self._ordered:
            return
        self.deliver_all()
        if not self._decision:
            for _ in range(self._TIMEOUT_TICKS):
                self.tick("coordinator")
            self.drain_pending()
            self.end_step("The coordinator has waited long enough.")
            self.deliver_all()
        committed = [service for service in SERVICES if self._has_committed(service)]
        others = [service for service in SERVICES if service not in committed]
        if committed and others:
            raise Disaster(
                _ATOMICITY,
                f"The order is committed at {join_names(committed)}, but not at {join_names(others)}.",
                *others,
            )
        if others and self._client_result == b"confirmed":
            raise Disaster(
                _ATOMICITY, "Ann is told that her order is confirmed, but no service has it.", *others
            )
        if others and sum(self._votes.values()) == len(SERVICES):
            raise Disaster(
                _COMMITS, "All four voted yes in time, and yet the order is aborted.", "coordinator"
            )

    def send(self, message: Message) -> None:
        """Sends a message, and records each vote and the coordinator's first decision."""
        if isinstance(message, Vote):
            self._votes[message.sender] = message.refusal is None
        elif isinstance(message, Decision) and not self._decision:
            self._decision = self.format_label(message)
            self.add_consequence(f"The coordinator decides to {self._decision}.")
        super().send(message)

    def on_answer(self, answer: Answer) -> None:
        """Records the result that the client gets for its order."""
        self._client_result = answer.result

    def format_label(self, message: Message) -> str:
        """Returns the text on a message's arrow: `prepare`, `yes`, `no`, `commit` or `abort`."""
        if isinstance(message, Vote):
            return "yes" if message.refusal is None else "no"
        if isinstance(message, Decision):
            return "commit" if message.refusal is None else "abort"
        return "prepare"

    def describe_members(self) -> list[Member]:
        """Returns the coordinator with its decision, each service with its vote or commit, and the client."""
        members = [Member(name="coordinator", role="coordinator", caption=self._decision, tone="main")]
        for service in SERVICES:
            vote = {None: "", True: "voted yes", False: "voted no"}[self._votes.get(service)]
            members.append(
                Member(
                    name=service,
                    role="participant",
                    caption="committed" if self._has_committed(service) else vote,
                )
            )
        return [*members, Member(name=CLIENT, role="client")]

    def _has_committed(self, service: str) -> bool:
        """Returns whether the service's database shows a committed row for the order."""
        return bool(self.query(service, f"SELECT 1 FROM {'orders' if service == 'orders' else 'ledger'}"))


class IdempotentConsumer(_ShopHarness):
    """The payments service gets messages twice, and crashes at the worst times."""

    seeds = 40
    opening = "The payments service takes messages from a broker. Ann's two orders are each for one lamp."
    _EFFECTS: Final = {"charge": "charged", "refund": "refunded"}
    _POLL_TICKS: Final = 2

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget, ("payments",), {"messages": "queue", "poll_ms": 10 * self._POLL_TICKS})
        self._sent: set[tuple[str, str]] = set()
        self._transactions_left: int | None = None
        """How many of the order's transactions the worker lives to commit. It also dies before an ack."""
        self._is_down = False
        self.flush("payments")
        self.drain_pending()

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns five random charges and refunds of two orders, some with a crash of the service."""
        return [
            Move(
                rng.choice(("charge", "charge", "refund")),
                rng.choice(("o1", "o2")),
                number=rng.choice((0, 0, 0, 1, 2)),
            )
            for _ in range(5)
        ]

    def play(self, move: Move) -> None:
        """Delivers a charge or refund, again after a crash, and raises Disaster if the ledger is wrong."""
        action = move.kind
        order = move.member
        if action == "refund" and (order, "charge") not in self._sent:
            return
        again = " again, as its sender got no confirmation" if (order, action) in self._sent else ""
        self._sent.add((order, action))
        envelope = Envelope(action, Order(order, "ann", "lamp", 1))
        self.servers["broker"].execute("world", Publish([envelope], confirm=True))
        self._transactions_left = move.number or None
        self._consume(f"{action} {order}", f"The broker delivers “{action} {order}”{again}.")
        if self._is_down:
            self._is_down = False
            self._transactions_left = None
            self.servers["broker"].restart()  # As when it loses a consumer: it takes back what that held.
            self.forget()
            self.start("payments")
            self._consume(f"{action} {order}", f"The service restarts, and gets “{action} {order}” again.")
        if not self._read_ledger()[order, self._EFFECTS[action]]:
            description = (
                f"The service is done with “{action} {order}”, but {order} was never {self._EFFECTS[action]}."
            )
            raise Disaster(_AT_LEAST_ONCE, description, "payments")
        self._check_account()

    def execute(self, call: Call) -> Message | None:
        """Runs a call on a fake server, and crashes the service where the move says. Returns None if down."""
        if self._is_down:
            return None
        if self._transactions_left is None:
            return super().execute(call)
        if isinstance(call.command, Acknowledge):
            self._crash("before it has acknowledged the message")
            return None
        result = super().execute(call)
        if isinstance(call.command, Transaction) and "id" in call.command.values:
            self._transactions_left -= 1
            if not self._transactions_left:
                self._crash("just after a transaction")
                return None
        return result

    def describe_members(self) -> list[Member]:
        """Returns the broker, the payments service, and the database with its charges and refunds."""
        ledger = self._read_ledger()
        count = Counter(effect for _, effect in ledger.elements())
        return [
            Member(name="broker", role="broker"),
            Member(name="payments", role="consumer", tone="main", state="down" if self._is_down else "up"),
            Member(
                name="database", role="database", caption=f"{count['charged']} paid, {count['refunded']} back"
            ),
        ]

    def _check_account(self) -> None:
        """Raises Disaster if the customer's balance does not match the ledger's charges and refunds."""
        effects = [effect for _, effect in self._read_ledger().elements()]
        due = PRICES["lamp"] * (effects.count("charged") - effects.count("refunded"))
        ((paid,),) = self.query("payments", "SELECT 0 - coalesce(sum(balance), 0) FROM accounts")
        if paid != due:
            description = f"The ledger says that Ann has paid ${due}, but her account says ${paid}."
            raise Disaster(_ALL_EFFECTS, description, "database")

    def _crash(self, when: str) -> None:
        """Marks the payments service as down, and adds the crash to the narration."""
        self._is_down = True
        self.add_consequence(f"The service crashes {when}.")

    def _consume(self, message: str, text: str) -> None:
        """Lets the payment service handle a delivery, and ends a step with `text` and the effects it
        committed.

        An effect that has now happened more than once is a violation.
        """
        before = self._read_ledger()
        self.add_arrow("broker", "payments", message)
        for _ in range(self._POLL_TICKS):
            if not self._is_down:
                self.tick("payments")
                self.drain_pending()
        after = self._read_ledger()
        for order, effect in after - before:
            self.add_arrow("payments", "database", f"{order} {effect}")
            text += f" The service commits that {order} is {effect}."
            if after[order, effect] > 1:
                self.report_violation(
                    _AT_MOST_ONCE,
                    f"Ann has been {effect} {after[order, effect]} times for {order}.",
                    "database",
                )
        self.end_step(text)

    def _read_ledger(self) -> Counter[tuple[Any, ...]]:
        """Returns how often each pair of order ID and effect occurs in the ledger of the payments service."""
        return Counter(self.query("payments", "SELECT id, effect FROM ledger"))
