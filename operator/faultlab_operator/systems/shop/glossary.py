"""The terms that a shop's report explains."""

from typing import Final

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
