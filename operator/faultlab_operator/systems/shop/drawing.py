"""How the web UI draws a shop. The diagram is in `web/src/systems/shop.ts`."""

from typing import Final

from faultlab.contract.web_ui.drawing import Drawing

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
