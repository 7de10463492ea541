"""Describes the shop to its hosts, and assembles each role from the settings."""

from collections.abc import Callable
from functools import partial
from typing import Final, NamedTuple

from faultlab.contract.group import GroupMember
from faultlab.contract.shop import SERVICES, Settings
from faultlab.runtime.hosted.protocol import Group, MemberContext
from faultlab.runtime.hosted.system import Command, Driver, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind

from .member import Ask, DurableState, Member, Reply
from .projector import Projector
from .rules import BrokenRule
from .servers.commands import Envelope
from .services.contract import STEPS, Service, failpoint_before
from .services.database import Database
from .services.inventory import INVENTORY
from .services.orders import EVENT_SOURCED, ROWS
from .services.payments import PAYMENTS
from .services.shipping import SHIPPING
from .storefront import Storefront, Transactions
from .transactions import none, saga
from .transactions import two_phase_commit as two_phase
from .transactions.coordinators import Alive
from .transactions.orchestrator import Orchestrator


class _Components(NamedTuple):
    """What a kind of transaction runs in each role."""

    coordinator: Callable[[Member], object]
    orders: Callable[[Member, Database], Transactions]
    other_service: Callable[[Member, Database], object]


_COMPONENTS: Final = {
    "none": _Components(none.Caller, none.CallingOrders, none.Callee),
    "twoPhaseCommit": _Components(two_phase.Coordinator, two_phase.CommittingOrders, two_phase.Participant),
    "saga": _Components(Orchestrator, saga.SagaOrders, saga.SagaStep),
}


def get_service(role: str, settings: Settings) -> Service:
    """Returns the definition of a role's service. For `orders`, the settings choose events or rows."""
    orders = EVENT_SOURCED if settings.orders == "eventSourced" else ROWS
    return next(service for service in (orders, INVENTORY, PAYMENTS, SHIPPING) if service.name == role)


def add_role(member: Member, role: str) -> None:
    """Builds the components of a role, which register their handlers and tasks with the member."""
    components = _COMPONENTS[member.settings.transactions]
    if role == "coordinator":
        components.coordinator(member)
    elif role == "projector":
        Projector(member)
    else:
        database = Database(member, get_service(role, member.settings))
        if role == "orders":
            Storefront(member, database, components.orders(member, database))
        else:
            components.other_service(member, database)


def _assemble(role: str, context: MemberContext, durable: DurableState) -> Member:
    """Creates a member with the components of its role, and starts its tasks."""
    member = Member(context, durable)
    add_role(member, role)
    member.tasks.run()
    return member


def _check_settings(settings: Settings, group: Group) -> None:
    """Raises ValueError if the members' roles do not fit the settings, or the settings conflict."""
    is_saga = settings.transactions == "saga"
    needed = {"coordinator": settings.has_coordinator, "broker": is_saga, "projector": settings.read_model}
    for role, is_needed in needed.items():
        if is_needed != bool(group[role]):
            raise ValueError(f"these settings need {'a' if is_needed else 'no'} member with the role {role}")
    if settings.read_model and not is_saga:
        raise ValueError("readModel needs the events of transactions: saga")
    if is_saga and len(group["coordinator"]) > 1:
        raise ValueError("sagas have one orchestrator, because its log is its own")


# The drivers are imported late: a member loads only those that it calls, and the simulator none.


def _create_postgres_driver(server: GroupMember) -> Driver:
    """Returns the driver of a PostgreSQL server, and imports its library only now."""
    from .servers.postgres import Postgres

    return Postgres(server)


def _create_rabbitmq_driver(server: GroupMember) -> Driver:
    """Returns the driver of a RabbitMQ server, and imports its library only now."""
    from .servers.rabbitmq import RabbitMQ

    return RabbitMQ(server)


def _define_command(name: str, arity: int, kind: Kind, summary: str) -> tuple[str, Command]:
    """Returns the upper-case name and the definition of a command that the orders service accepts."""
    return name.upper(), Command(CommandSpec(name, arity, kind, summary), ("orders",))


def _list_action_failpoints() -> list[str]:
    """Returns the names of the failpoints before each step's action and before its compensation."""
    names: list[str] = []
    for step in STEPS:
        names += [failpoint_before(step.action), failpoint_before(step.compensation)]
    return names


SYSTEM = HostedSystem(
    name="shop",
    roles={role: partial(_assemble, role) for role in (*SERVICES, "coordinator", "projector")},
    optional_roles=("coordinator", "projector", "broker"),
    drivers={
        **{f"{service}-db": _create_postgres_driver for service in SERVICES},
        "broker": _create_rabbitmq_driver,
    },
    first=DurableState(),
    table=dict[str, Envelope | int],
    messages=Ask
    | Reply
    | Alive
    | two_phase.Begin
    | two_phase.Prepare
    | two_phase.Vote
    | two_phase.Decision
    | two_phase.Finished
    | two_phase.Inquiry,
    commands=dict(
        (
            _define_command("order", 5, Kind.WRITE, "ORDER customer name item units: place an order."),
            _define_command("cancel", 3, Kind.WRITE, "CANCEL customer name: cancel a confirmed order."),
            _define_command(
                "orders", -2, Kind.READ, "ORDERS customer [unseen...]: the states of her latest orders."
            ),
            _define_command(
                "audit", 2, Kind.READ, "AUDIT customer: what all databases say, once the shop is idle."
            ),
        )
    ),
    own_rules=tuple(rule.value for rule in BrokenRule),
    settings=Settings,
    check_settings=_check_settings,
    moments=(
        "prepared",
        "decided",
        "unconfirmed",
        "beforeCommit",
        "stepSent",
        "refundSent",
        "received",
        "overtaken",
        "halfWritten",
        *_list_action_failpoints(),
    ),
    patience_s=5.0,
    slow_links=True,
)
