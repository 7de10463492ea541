"""Panels for the shop: locks and votes, steps and compensations, messages and offsets."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Any

import msgspec

from faultlab.contract.shop import SERVICES
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.systems.shop.messaging.routes import get_reactions
from faultlab.systems.shop.servers.commands import LOCKED, Envelope, Sql, Transaction
from faultlab.systems.shop.servers.fakes import FakePostgres, FakeRabbitMQ
from faultlab.systems.shop.services.contract import REFUSALS, STEPS
from faultlab.systems.shop.transactions import two_phase_commit
from faultlab.systems.shop.transactions.two_phase_commit import parse_order_id
from faultlab_course.mechanism import (
    Cell,
    Entry,
    Log,
    Logs,
    Panel,
    Quorum,
    Quorums,
    Reader,
    Row,
    SharedLog,
    Table,
    Vote,
    align_logs,
    make_row,
)

_MAX_ORDERS = 3
_MAX_MESSAGES = 4
_COMPENSATIONS = frozenset(step.compensated for step in STEPS)
_BOOKKEEPING = ("inbox", "ledger")
"""Tables whose rows no other order needs."""


class ShopTracker:
    """Reads a shop's servers, and remembers what they do not keep: votes, refusals and acknowledgements."""

    def __init__(self, simulation: HostedSimulation, show: Collection[str]) -> None:
        """`show` has the experiment's topics, which add the outbox and the inbox."""
        self._simulation = simulation
        self._show = show
        self._orders: list[str] = []
        self._votes: dict[str, dict[str, str | None]] = {}
        """The votes by transaction and voter: the refusal, or None for yes."""
        self._lives: dict[str, int] = {}
        """Which of its coordinator's processes began each transaction."""
        self._decided: set[str] = set()
        """The transactions whose commit was announced, or whose abort that process has announced."""
        self._items: dict[str, str] = {}
        """The item of each order."""
        self._refused: dict[tuple[str, str], str] = {}
        """The refusals of saga steps, by member and order."""
        self._acknowledged: dict[str, list[Envelope]] = defaultdict(list)
        """The acknowledged messages, by role."""
        self._applied: dict[str, int] = {}
        """The offset up to which each projector's process has applied its log."""

    def on_order(self, order: str) -> None:
        """Adds an order to those that the panels follow, and drops the oldest beyond `_MAX_ORDERS`."""
        if order not in self._orders:
            self._orders = [*self._orders, order][-_MAX_ORDERS:]

    def on_message(self, message: Any, *, lost: bool) -> None:
        """Records a Prepare or a Decision, even a lost one, or a Vote that has arrived."""
        if isinstance(message, two_phase_commit.Prepare):
            self._votes.setdefault(message.name, {})
            self._items[message.order.id] = message.order.item
            self._lives.setdefault(message.name, self._simulation.machines[message.sender].lives)
        elif isinstance(message, two_phase_commit.Decision):
            # Lost votes explain an abort after a restart, but have no part in a commit.
            if message.refusal is None or not self._has_forgotten(message.name):
                self._decided.add(message.name)
        elif isinstance(message, two_phase_commit.Vote) and not lost:
            self._votes.setdefault(message.name, {}).setdefault(message.sender, message.refusal)

    def on_step(self, member: str, order: str, result: str) -> None:
        """Records the result of a saga's step if it is a refusal."""
        if result in REFUSALS:
            self._refused[member, order] = result

    def on_acknowledged(self, member: str, envelope: Envelope) -> None:
        """Records that a queue has deleted a message."""
        self._acknowledged[self._simulation.roles[member]].append(envelope)

    def on_applied(self, projector: str, offset: int) -> None:
        """Records that a projector's read model now covers its log below `offset`."""
        self._applied[projector] = offset

    def build_panels(self, models: Mapping[str, Mapping[str, str]]) -> tuple[Panel, ...]:
        """Returns the panels that the shop's settings call for. `models` has each projector's read model."""
        if self._simulation.settings.transactions == "twoPhaseCommit":
            return self._build_votes_panel(), self._build_decisions_table(), self._build_locks_table()
        panels: list[Panel] = [self._build_read_models_table(models) if models else self._build_steps_table()]
        if readers := self._list_readers(list(models)):
            if self._simulation.settings.messages != "log":
                panels.append(self._build_queues_table(readers))
            elif models:
                panels.insert(0, self._build_shared_log(readers))
            else:
                panels.append(self._build_logs(readers))
        if "subscriptions" in self._show:
            panels.append(self._build_subscriptions_table())
        return tuple(panels)

    # The databases.

    def _get_database(self, service: str) -> FakePostgres:
        """Returns the fake PostgreSQL server of a service."""
        fake = self._simulation.get_final_states()[f"{service}-db-0"].fake
        assert isinstance(fake, FakePostgres)
        return fake

    def _select(self, service: str, query: str, order: str = "") -> list[Sequence[Any]]:
        """Runs a query on a service's database with `order` as `id`.

        Returns no rows before the schema exists.
        """
        database = self._get_database(service)
        if not database.installed:
            return []
        return list(database.execute("audit", Transaction((Sql(query),), {"id": order})).rows)

    def _list_effects(self, service: str, order: str) -> list[str]:
        """Returns the effects that a service has committed for an order, the oldest first.

        For the orders service, the list holds only the order's current state.
        """
        query = "SELECT effect FROM ledger WHERE id = :id ORDER BY at"
        if service == "orders":
            query = "SELECT state FROM orders WHERE id = :id"
        return [effect for (effect,) in self._select(service, query, order)]

    def _is_down(self, member: str) -> bool:
        return self._simulation.machines[member].process is None

    # Two-phase commit.

    def _build_locks_table(self) -> Table:
        """Returns a table of each order's transaction at each service."""
        rows: list[Row] = []
        for service in SERVICES:
            cells = [self._build_transaction_cell(service, order) for order in self._orders]
            rows.append(make_row(service, *cells))
        return Table(
            title="Transactions and their locks",
            note="A prepared transaction keeps its locks until it learns the decision.",
            columns=("service", *self._orders),
            rows=tuple(rows),
        )

    def _build_transaction_cell(self, service: str, order: str) -> Cell:
        """Returns a table cell with the state of an order's transaction in one service's database: prepared,
        committed, rolled back, refused, or `-` if the service has not voted.
        """
        for name, (_, held) in self._get_database(service).prepared.items():
            if parse_order_id(name) == order:
                locks = [f"{key} in {table}" for table, key in sorted(held) if table not in _BOOKKEEPING]
                return Cell(text="prepared", detail=f"locks {', '.join(locks)}" if locks else "", tone="warn")
        if effects := self._list_effects(service, order):
            return Cell(text="committed", detail=", then ".join(effects), tone="good")
        votes = next(
            (own for name, own in reversed(self._votes.items()) if parse_order_id(name) == order), {}
        )
        voter = f"{service}-0"
        if voter not in votes:
            return Cell(text="-")
        refusal = votes[voter]
        if refusal is None:
            return Cell(text="rolled back")
        return Cell(text="refused", detail=_describe_refusal(refusal), tone="bad")

    def _build_waiting_cell(self, coordinator: str) -> Cell:
        """Returns a cell with the orders whose prepared transactions wait for a coordinator, or `-`."""
        waiting: set[str] = set()
        for service in SERVICES:
            for name in self._get_database(service).prepared:
                if two_phase_commit.parse_coordinator(name) == coordinator:
                    waiting.add(parse_order_id(name))
        orders = ", ".join(order for order in self._orders if order in waiting)
        if orders and self._is_down(coordinator):
            return Cell(text=orders, detail="but it is down", tone="bad")
        return Cell(text=orders or "-")

    def _build_decisions_table(self) -> Table:
        """Returns a table of the decisions to commit that each coordinator has on its disk."""
        rows = []
        for name in self._simulation.options.group.get("coordinator", ()):
            on_disk = self._simulation.get_final_states()[name].table
            if "records" in self._show and not self._is_down(name):
                # The step that tells of a write shows it, although the disk takes a moment longer.
                on_disk = self._simulation.protocols[name].table
            logged = [f"commit {parse_order_id(transaction)}" for transaction in on_disk]
            log = Cell(text=", ".join(logged), tone="main") if logged else Cell(text="empty")
            rows.append(make_row(name, log, self._build_waiting_cell(name)))
        return Table(
            title="Decisions",
            note=(
                "A coordinator logs its decision to commit, and deletes it once all services have confirmed."
                " After a crash, it aborts each order that is not in its log."
            ),
            columns=("coordinator", "log on its disk", "orders that wait for it"),
            rows=tuple(rows),
        )

    def _build_votes_panel(self) -> Quorums:
        """Returns a panel with the votes that the coordinators have on each order's latest transaction.

        Votes are kept only in memory, so a crash loses them. A decided transaction is then left out.
        """
        latest = {parse_order_id(name): name for name in self._votes}
        quorums = []
        for order in self._orders:
            name = latest.get(order)
            if name is not None and not (name in self._decided and self._has_forgotten(name)):
                votes = tuple(self._build_vote(service, name) for service in SERVICES)
                title = f"{order} ({self._items[order]}), at {two_phase_commit.parse_coordinator(name)}"
                quorums.append(Quorum(name=title, needed=len(SERVICES), votes=votes))
        return Quorums(title="Votes that the coordinator has collected", quorums=tuple(quorums))

    def _has_forgotten(self, transaction: str) -> bool:
        """Returns whether the coordinator's process that began a transaction has ended."""
        machine = self._simulation.machines[two_phase_commit.parse_coordinator(transaction)]
        return machine.process is None or machine.lives != self._lives.get(transaction)

    def _build_vote(self, service: str, transaction: str) -> Vote:
        """Returns a service's vote on a transaction for the panel: yes, no with its reason, or none yet."""
        votes = self._votes[transaction]
        voter = f"{service}-0"
        if voter not in votes:
            return Vote(member=service, answer="none")
        if self._has_forgotten(transaction):
            return Vote(member=service, answer="none", text="lost in the crash")
        refusal = votes[voter]
        if refusal is None:
            return Vote(member=service, answer="yes")
        return Vote(member=service, answer="no", text=_describe_refusal(refusal))

    # Sagas and messages.

    def _build_steps_table(self) -> Table:
        """Returns a table of each service's committed steps by order, with outbox and inbox if shown."""
        columns = ["service", *self._orders]
        cells: dict[str, list[Cell]] = {}
        for service in SERVICES:
            cells[service] = [self._build_step_cell(service, order) for order in self._orders]
        if "publishing" in self._show:
            columns.append("outbox")
            for service in SERVICES:
                cells[service].append(self._build_outbox_cell(service))
        if "acknowledgements" in self._show:
            columns.append("inbox: messages it remembers")
            for service in SERVICES:
                remembered = [name for (name,) in self._select(service, "SELECT id FROM inbox")]
                cells[service].append(Cell(text=", ".join(remembered[-_MAX_MESSAGES:]) or "-"))
        return Table(
            title="Steps that each service has committed",
            note="Each is a local transaction, which others can see at once.",
            columns=tuple(columns),
            rows=tuple(make_row(service, *own) for service, own in cells.items()),
        )

    def _build_step_cell(self, service: str, order: str) -> Cell:
        """Returns a cell with a service's refusal of an order, or its effects, marking repeats and
        compensations.
        """
        effects = Counter(self._list_effects(service, order))
        if refusal := self._refused.get((f"{service}-0", order)):
            return Cell(text=refusal, tone="bad")
        text = ", then ".join(
            effect if count == 1 else f"{effect} {count} times" for effect, count in effects.items()
        )
        if max(effects.values(), default=0) > 1:
            return Cell(text=text, tone="bad")
        if _COMPENSATIONS & effects.keys():
            return Cell(text=text, detail="a compensation", tone="warn")
        return Cell(text=text or "-")

    def _build_outbox_cell(self, service: str) -> Cell:
        """Returns a cell with the latest messages in a service's outbox, and whether they are sent."""
        rows = self._select(service, "SELECT envelope, sent FROM outbox ORDER BY number")[-_MAX_MESSAGES:]
        messages = [self._format_label(msgspec.json.decode(envelope, type=Envelope)) for envelope, _ in rows]
        if all(sent for _, sent in rows):
            return Cell(text=", ".join(messages) or "-", detail="sent" if rows else "")
        return Cell(text=", ".join(messages), detail="not yet sent", tone="warn")

    def _build_read_models_table(self, models: Mapping[str, Mapping[str, str]]) -> Table:
        """Returns a table that compares each order's true state with its state in each read model."""
        truth = {order: "".join(self._list_effects("orders", order)) for order in self._orders}
        shows_mails = "readers" not in self._show
        share_queue = len(models) > 1 and self._simulation.settings.messages != "log"
        rows = [make_row("orders-0", *(state or "-" for state in truth.values()), *[""] * shows_mails)]
        for name, model in models.items():
            cells = []
            for order, state in truth.items():
                if self._is_down(name) and order in model:
                    cells.append(Cell(text="lost", detail="it was in memory", tone="bad"))
                elif model.get(order, "") != state and share_queue:
                    takers = [other for other in models if models[other].get(order) == state]
                    detail = f"the event went to {takers[0]}" if takers else ""
                    cells.append(Cell(text=model.get(order, "missing"), detail=detail, tone="warn"))
                elif model.get(order, "") != state:
                    cells.append(Cell(text=model.get(order, "missing"), detail="behind", tone="warn"))
                else:
                    cells.append(Cell(text=state or "-"))
            if shows_mails:
                cells.append(_build_mails_cell(self._simulation.protocols[name].table))
            rows.append(make_row(name, *cells))
        return Table(
            title="The orders, and the read models",
            columns=("member", *truth, *["mails sent"] * shows_mails),
            rows=tuple(rows),
        )

    @property
    def _broker(self) -> FakeRabbitMQ:
        """The fake RabbitMQ server of the simulation."""
        fake = self._simulation.get_final_states()["broker-0"].fake
        assert isinstance(fake, FakeRabbitMQ)
        return fake

    def _list_readers(self, projectors: Sequence[str]) -> list[str]:
        """Returns the members whose messages are shown: the projectors, or else all that consume.

        The list is empty if the shop has no broker.
        """
        if "broker-0" not in self._simulation.protocols:
            return []
        subscribers = self._broker.subscribers
        return [
            name
            for name in projectors or self._simulation.protocols
            if self._simulation.roles[name] in subscribers
        ]

    def _format_label(self, envelope: Envelope) -> str:
        """Returns a message's kind, preceded by its order's ID unless that is the only order."""
        kind = envelope.kind.removeprefix("order.")
        return kind if self._orders == [envelope.order.id] else f"{envelope.order.id} {kind}"

    def _build_shared_log(self, projectors: Sequence[str]) -> SharedLog:
        """Returns a panel with the one log that all projectors read, and the offset of each."""
        note = "An offset is the position of a reader's next event. Reading removes nothing."
        if len(projectors) > 1:
            note += " In Kafka's terms, this is one partition, and each projector is its own consumer group."
        return SharedLog(
            title="The broker's log of order events",
            note=note,
            entries=tuple(map(self._format_label, self._broker.stored("projector"))),
            readers=tuple(
                Reader(name=name, offset=None if self._is_down(name) else self._applied.get(name, 0))
                for name in projectors
            ),
        )

    def _build_subscriptions_table(self) -> Table:
        """Returns a table of the messages to which each service subscribes, and what it does on each."""
        rows: list[Row] = []
        for service, reactions in get_reactions(self._simulation.settings).items():
            (kind, action), *others = reactions.items()
            also = f"also {', '.join(other for other, _ in others)}" if others else ""
            # The actions of the orders service are named after the state that they set.
            step = f"mark as {action}" if service == "orders" else action
            rows.append(make_row(service, Cell(text=kind, detail=also), step))
        return Table(
            title="Who subscribes to what", columns=("service", "subscribes to", "its step"), rows=tuple(rows)
        )

    def _build_logs(self, readers: Sequence[str]) -> Logs:
        """Returns a panel with each service's own log at the broker, and the service's offset in it."""
        logs = []
        for reader in readers:
            role = self._simulation.roles[reader]
            offset = self._simulation.get_final_states()[reader].durable.offset
            entries = tuple(
                Entry(
                    first=position,
                    last=position,
                    text=self._format_label(envelope),
                    settled=position < offset,
                )
                for position, envelope in enumerate(self._broker.stored(role))
            )
            logs.append(Log(name=reader, entries=entries, position=f"offset {offset}"))
        return Logs(
            title="The broker's logs",
            note="Each service has a log of the messages that it subscribes to."
            " The offset is the position of its next message. It has finished the solid ones.",
            logs=align_logs(logs),
        )

    def _build_queues_table(self, readers: Sequence[str]) -> Table:
        """Returns a table of the waiting, unacknowledged and acknowledged messages of the readers' queues."""
        rows = []
        for role in dict.fromkeys(self._simulation.roles[reader] for reader in readers):
            held = self._broker.list_unacknowledged(role)
            delivered = Cell(text="-")
            if held:
                holders = ", ".join(dict.fromkeys(consumer for consumer, _ in held))
                delivered = Cell(
                    text=self._format_messages([envelope for _, envelope in held]),
                    detail=f"to {holders}",
                    tone="warn",
                )
            rows.append(
                make_row(
                    role,
                    self._format_messages(self._broker.stored(role)),
                    delivered,
                    self._format_messages(self._acknowledged[role]),
                )
            )
        return Table(
            title="The broker's queues",
            note="A queue delivers a message again until it is acknowledged, and then deletes it.",
            columns=("queue", "waiting", "delivered, not acknowledged", "acknowledged and deleted"),
            rows=tuple(rows),
        )

    def _format_messages(self, envelopes: Sequence[Envelope]) -> str:
        """Returns the labels of the last few messages, after an ellipsis if there are more, or `-`."""
        labels = [self._format_label(envelope) for envelope in envelopes[-_MAX_MESSAGES:]]
        omitted = "…, " if len(envelopes) > _MAX_MESSAGES else ""
        return (omitted + ", ".join(labels)) or "-"


def _build_mails_cell(mails: Mapping[str, int]) -> Cell:
    """Returns a cell with the number of mails, given those for each order. It marks any repetition."""
    repeated = [order for order, count in mails.items() if count > 1]
    detail = f"more than one for {', '.join(repeated)}" if repeated else ""
    return Cell(text=str(sum(mails.values())), detail=detail, tone="bad" if repeated else "plain")


def _describe_refusal(refusal: str) -> str:
    """Returns the reason for a no vote, with the code for a locked row put into words."""
    return "its row is locked" if refusal == LOCKED else refusal
