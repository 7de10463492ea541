"""OrderProcessing: a shop of four services with two-phase commit, sagas, or no transactions."""

from typing import Final

from faultlab.contract.web_ui.drawing import Drawing
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.shop.checks import CHECKS
from faultlab_operator.systems.shop.plan import ROLES, build_plan
from faultlab_operator.systems.shop.report_section import build_report_section
from faultlab_operator.systems.shop.resource import OrderProcessing
from faultlab_operator.systems.shop.tally import ShopTally

GLOSSARY: Final = (
    ("books", r"the books", "what the four databases say about orders, stock, money and parcels"),
    ("coordinator", r"coordinators?", "the process that takes an order through the services"),
    ("orchestrator", r"orchestrators?", "the coordinator of sagas; it logs each order's current step"),
    ("two-phase commit", r"two-phase commit", "all services promise to commit; then all do, or none"),
    ("prepared", r"prepared|voted yes", "ready to commit, and bound to wait for the coordinator's decision"),
    ("lock", r"lock(s|ed)?", "keeps others from changing a row until a transaction ends"),
    ("saga", r"sagas?", "an order as a series of steps that each commit by themselves"),
    ("compensate", r"compensat(ed?|ions?)", "to undo a committed step by another one, such as a refund"),
    ("broker", r"broker", "RabbitMQ, which keeps messages until their consumers take them"),
    ("acknowledge", r"acknowledge[sd]?", "to tell the broker that a message need not come again"),
    ("confirm", r"confirms", "the broker's answer that it has stored a message"),
    ("outbox", r"outbox", "a table of messages to send, written together with the change that they report"),
    ("relay", r"relay", "publishes the outbox's rows and marks them as sent"),
    ("inbox", r"inbox|deduplicate", "a table of handled messages, by which a second copy is recognized"),
    ("offset", r"offsets?|positions?", "the number of a message in a log"),
    ("projector", r"projectors?", "builds a read model from the orders' events"),
    ("read model", r"read models?", "a copy of the data that is made for reading, and may lag behind"),
)
DRAWING: Final = Drawing(
    picture="shop",
    help=(
        "The middle row is a shop's four services. An order needs all of them: it is created, its stock is "
        "reserved, it is charged and shipped. Below each service is its own PostgreSQL, so no database "
        "transaction covers a whole order.",
        "The top row keeps the steps together. A coordinator decides what happens next, the broker "
        "(RabbitMQ) carries the messages of sagas, and a projector answers customers' reads from the "
        "orders' events.",
        "In two-phase commit every service first votes on an order. One that has voted yes is in doubt until "
        "it hears the coordinator's decision: it keeps its rows locked, and other orders wait for them.",
        "In a saga each step commits by itself, and a step that fails is answered by compensating the "
        "earlier ones. One order at a time is shown in slow motion. A log keeps its messages, and each "
        "reader has an offset in it; a queue gives each message to one consumer, and then drops it.",
        "Nothing gets through where a line is red. At the end of a run the four databases are compared: was "
        "everything shipped that was paid, and nothing else?",
    ),
)
_GROUP: Final = group_system(OrderProcessing, build_plan, endpoints="orders")
SYSTEM: Final = _GROUP._replace(
    topology=_GROUP.topology._replace(roles=ROLES),
    clients=_GROUP.clients._replace(
        speaks=lambda _: "shop",
        shared_by_loads=lambda _: "its stock and its accounts",
        # An order is a dozen messages and transactions, so a few of them say as much as hundreds of writes.
        load_profile=lambda _: LoadProfile(
            min_operations_per_fault=10, late_ms=500, quiet_ms=1000, outage_ms=1500
        ),
    ),
    checks=Checks(CHECKS),
    display=Display(report_section=build_report_section, glossary=GLOSSARY, drawing=DRAWING, tally=ShopTally),
)
