"""The adapter of the shop, on the simulator's databases and broker."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from faultlab.checker.shop_audit import Audit
from faultlab.contract.shop import SERVICES, OrderRow
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.trace import Trace
from faultlab.systems.shop.projector import Projector
from faultlab.systems.shop.servers.commands import Envelope
from faultlab.systems.shop.simulation import read_books
from faultlab.systems.shop.transactions.two_phase_commit import parse_order_id
from faultlab.text import format_count
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member

from ..mechanisms.shop import ShopTracker
from .hosted import HostedAdapter


class ShopAdapter(HostedAdapter):
    """The adapter of the shop: services with their databases, and a coordinator, a broker or projectors.

    The caller fills `tracker`, `projectors` and `customers`, because the members do not keep that data.
    """

    def __init__(
        self,
        simulated: Simulated,
        options: Options,
        seed: int,
        trace: Trace,
        *,
        rule: str | None,
        topics: Collection[str],
    ) -> None:
        """Builds the simulation. `topics` selects the panels to show."""
        super().__init__(simulated, options, seed, trace, rule=rule)
        self.tracker = ShopTracker(self.simulation, topics)
        self.projectors: dict[str, Projector] = {}
        self.customers: list[str] = []
        self._topics = topics

    def describe_member(self, name: str) -> Member:
        """Returns a member with a caption for its role, such as a service's prepared transactions."""
        role = self.simulation.roles[name]
        if role in SERVICES:
            if prepared := self._get_fake(f"{role}-db-0").prepared:
                caption = f"{', '.join(map(parse_order_id, prepared))} prepared"
                return Member(name=name, role="service", caption=caption, tone="warn")
            return Member(name=name, role="service", caption=_describe_holdings(role, self.read_audits()))
        if role == "coordinator":
            return Member(name=name, role=role, caption=self._describe_log(name), tone="main")
        if role == "projector":
            model = self.get_read_model(name)
            if len(model) > 1 and "readers" in self._topics:
                return Member(name=name, role=role, caption=format_count(len(model), "order"))
            latest = dict(list(model.items())[-1:])
            return Member(name=name, role=role, caption=format_states(latest))
        return Member(name=name, role=role if role == "broker" else "database")

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the tracker's panels, with the current read model of each projector."""
        return self.tracker.build_panels({name: self.get_read_model(name) for name in self.projectors})

    def _describe_log(self, coordinator: str) -> str:
        """Returns the latest entry of a coordinator's log as a caption, or `log: empty`."""
        rows: Mapping[str, Envelope] = self.simulation.protocols[coordinator].table
        if not rows:
            return "log: empty"
        latest = list(rows.values())[-1]
        if self.simulation.settings.transactions == "saga":
            return f"{latest.order.id}: {latest.kind}"
        return f"log: commit {latest.order.id}"

    def get_read_model(self, projector: str) -> dict[str, str]:
        """Returns the state of each order in a projector's read model."""
        model: dict[str, str] = {}
        for states in self.projectors[projector].model.values():
            model.update(states)
        return model

    def read_audits(self) -> list[Audit]:
        """Returns what the databases hold for each customer; nothing until they are set up."""
        if not all(self._get_fake(f"{service}-db-0").installed for service in SERVICES):
            return []
        states = self.simulation.get_final_states()
        settings = self.simulation.settings
        return [Audit(customer, read_books(states, settings, customer)) for customer in self.customers]

    def _get_fake(self, name: str) -> Any:
        """Returns the fake database or broker behind the member of that name."""
        return self.simulation.get_final_states()[name].fake


def format_states(orders: Mapping[str, str]) -> str:
    """Formats the states of orders like `o1 confirmed, o2 pending`."""
    return ", ".join(f"{order} {state}" for order, state in orders.items()) or "no orders"


def list_order_rows(audits: Iterable[Audit]) -> list[OrderRow]:
    """Returns the rows of the orders service, for all customers."""
    rows: list[OrderRow] = []
    for audit in audits:
        rows += audit.books.orders
    return rows


def _describe_holdings(service: str, audits: Sequence[Audit]) -> str:
    """Returns a caption for what a service's database has committed, for all customers."""
    if service == "inventory":
        return f"{audits[0].books.units_taken if audits else 0} reserved"
    if service == "payments":
        return f"${sum(audit.books.spent for audit in audits)} charged"
    if service == "shipping":
        parcels = 0
        for audit in audits:
            parcels += sum(audit.net_count(order, "shipped") for order in audit.prices)
        return format_count(parcels, "parcel")
    latest = max(list_order_rows(audits), key=lambda row: row.changed_us, default=None)
    return format_states({latest.id: latest.state} if latest else {})
