"""OrderProcessing: a shop of four services, and the way in which an order stays whole across them."""

from typing import ClassVar, Final, Literal

from pydantic import Field

from faultlab.contract.shop import MAX_CONCURRENCY
from faultlab.contract.shop import Rule as SafetyRule
from faultlab_operator.resources.base import NO_LOAD_SUFFIX_RULE, Column, Model, Rule, build_system_name_rules
from faultlab_operator.resources.containers import Image, ResourceList, Resources
from faultlab_operator.resources.duration import Duration
from faultlab_operator.resources.group import GroupSpec, LeaderlessGroup, require_duration_between

_SAGA_FIELDS: Final = (
    "coordination",
    "publishing",
    "confirms",
    "messages",
    "retention",
    "consumers",
    "readModel",
)
_IS_SAGA: Final = "(self.transactions == 'saga')"
_CHOREOGRAPHY: Final = "(has(self.coordination) && self.coordination == 'choreography')"
_QUEUE: Final = "(has(self.messages) && self.messages == 'queue')"
_LOSES_MESSAGES: Final = (
    "((has(self.publishing) && self.publishing != 'outbox') || (has(self.confirms) && !self.confirms) || "
    "(has(self.consumers) && self.consumers.acknowledge == 'first'))"
)


def _require_for_broken_rules(rules: list[str], condition: str, setting: str) -> Rule:
    """Returns the rule that these values of `breakRule` need `condition`.

    `setting` is the advice otherwise.
    """
    return Rule(
        f"!has(self.breakRule) || !(self.breakRule in {rules}) || {condition}",
        f"breakRule {' or '.join(rules)} would break nothing here: write {setting}",
    )


class Consumers(Model):
    """How the services take messages."""

    acknowledge: Literal["first", "last"] = Field(
        default="last",
        description="Before handling a message (at most once), or after it (at least once). On a log, to "
        "acknowledge is to store the next offset.",
    )
    deduplicate: bool = Field(
        default=True,
        description="Note each message in the transaction that handles it, and ignore a second copy.",
    )
    concurrency: int | None = Field(
        default=None,
        ge=1,
        le=MAX_CONCURRENCY,
        description=f"How many messages a worker handles at once; {MAX_CONCURRENCY} by default. Those of one "
        "order wait for each other. A projector always takes one at a time.",
    )


class ReadModel(Model):
    """CQRS: customers read from projectors, which follow the orders service's events."""

    projectors: int = Field(
        default=1,
        ge=1,
        le=2,
        description="How many projectors run. They keep the model in memory; the first also mails "
        "confirmations.",
    )
    wait_for_position: bool = Field(
        default=False, description="A read waits until the projector has the orders that its customer placed."
    )
    projection: Literal["correct", "ignoresCancellations"] = Field(
        default="correct",
        description="The projectors' code, with or without a bug. It can be changed, which replaces them.",
    )


class Workers(Model):
    """The number of processes. Those of one service share its database."""

    orders: int = Field(
        default=1, ge=1, le=2, description="Processes of the orders service; only one with two-phase commit."
    )
    inventory: int = Field(
        default=1,
        ge=1,
        le=2,
        description="Processes of the inventory service; only one with two-phase commit.",
    )
    coordinator: int = Field(
        default=1, ge=1, le=2, description="Each has its own log. Sagas have at most one."
    )


class OrderProcessingSpec(GroupSpec):
    """Only the images, the resources and `readModel.projection` can be changed afterwards."""

    transactions: Literal["none", "twoPhaseCommit", "saga"] = Field(
        default="saga",
        description="none: each service commits by itself, one after another. twoPhaseCommit: all commit or "
        "none does. saga: each commits by itself, and earlier steps are compensated if one fails.",
    )
    coordination: Literal["orchestration", "choreography"] | None = Field(
        default=None,
        description="For sagas. orchestration (the default): a coordinator sends commands. choreography: "
        "each service reacts to the others' events.",
    )
    publishing: Literal["outbox", "databaseFirst", "queueFirst"] | None = Field(
        default=None,
        description="For sagas: how a new order and its event are written. outbox (the default): in one "
        "transaction. databaseFirst, queueFirst: one after the other. All other events use an "
        "outbox.",
    )
    confirms: bool | None = Field(
        default=None,
        description="For sagas: wait until the broker has stored a message. True by default. A queue then "
        "has it on disk, a log perhaps only in memory.",
    )
    messages: Literal["queue", "log"] | None = Field(
        default=None,
        description="For sagas. queue: a message is taken once. log (the default): messages are kept for a "
        "time, read by offset, and can be read again.",
    )
    retention: Duration | None = Field(
        default=None,
        description="How long a log keeps messages; 1h by default. It drops whole segments, and only when "
        "it begins a new one.",
    )
    consumers: Consumers | None = Field(default=None, description="For sagas.")
    orders: Literal["eventSourced", "rows"] = Field(
        default="eventSourced",
        description="The orders service appends events, or updates a row for each order.",
    )
    read_model: ReadModel | None = Field(
        default=None, description="For sagas. Without it, customers read from the orders service's database."
    )
    workers: Workers = Field(default_factory=Workers)
    step_timeout: Duration = Field(
        default=Duration("2s"), description="How long the coordinator waits for a step or a vote."
    )
    break_rule: SafetyRule | None = Field(
        default=None,
        description="A safety rule to break on purpose. forgetDecision: a commit is not logged. "
        "abortInDoubt: a participant gives up waiting. forgetSagas: a restarted orchestrator "
        "resumes nothing. forgetCancel: a compensation leaves no note. relayAboveLast: the "
        "relay skips outbox rows that commit late. mailOnReplay: a replay mails confirmations "
        "again. skipUnfinished: a consumer stores an offset beyond a message that it has not "
        "finished.",
    )
    database_image: Image = Field(
        default="postgres:18-bookworm", description="PostgreSQL's image: an official one, Debian or Alpine."
    )
    broker_image: Image = Field(default="rabbitmq:4.2", description="RabbitMQ's image; only sagas run it.")
    server_resources: Resources = Field(
        default_factory=lambda: Resources(limits=ResourceList(memory="1Gi")),
        description="The requests and limits of each server; `resources` are the services'.",
    )

    editable: ClassVar[tuple[str, ...]] = (
        *GroupSpec.editable,
        *("databaseImage", "brokerImage", "serverResources", "readModel.projection"),
    )
    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.readModel) ? has(oldSelf.readModel) && self.readModel.projectors == "
            "oldSelf.readModel.projectors && self.readModel.waitForPosition == "
            "oldSelf.readModel.waitForPosition : !has(oldSelf.readModel)",
            "only the projection of readModel can be changed: delete this resource and apply it again",
        ),
        *(
            Rule(
                f"{_IS_SAGA} || !has(self.{field})",
                f"{field} belongs to sagas: leave it out, or write transactions: saga",
            )
            for field in _SAGA_FIELDS
        ),
        Rule(
            f"!{_IS_SAGA} || {_CHOREOGRAPHY} || !{_LOSES_MESSAGES}",
            "these settings lose messages, which the orchestrator does not send again: write coordination: "
            "choreography, or leave out publishing, confirms and consumers.acknowledge",
        ),
        Rule(
            f"!has(self.retention) || !{_QUEUE}",
            "a queue keeps a message until it is taken: leave retention out, or write messages: log",
        ),
        Rule(
            "!has(self.readModel) || self.orders == 'eventSourced'",
            "a read model is built from events: write orders: eventSourced, or leave readModel out",
        ),
        Rule(
            f"!{_IS_SAGA} || self.workers.coordinator == 1",
            "sagas have at most one orchestrator: leave workers.coordinator out",
        ),
        Rule(
            "self.transactions != 'twoPhaseCommit' || self.workers.orders + self.workers.inventory == 2",
            "two-phase commit has one worker per service: leave out workers.orders and workers.inventory",
        ),
        _require_for_broken_rules(
            ["forgetDecision", "abortInDoubt"],
            "self.transactions == 'twoPhaseCommit'",
            "transactions: twoPhaseCommit",
        ),
        _require_for_broken_rules(
            ["forgetSagas", "forgetCancel"],
            f"({_IS_SAGA} && !{_CHOREOGRAPHY})",
            "transactions: saga with orchestration",
        ),
        _require_for_broken_rules(["relayAboveLast"], _IS_SAGA, "transactions: saga"),
        _require_for_broken_rules(
            ["skipUnfinished"], f"({_IS_SAGA} && !{_QUEUE})", "transactions: saga with messages: log"
        ),
        _require_for_broken_rules(["mailOnReplay"], "has(self.readModel)", "readModel: {}"),
        require_duration_between("retention", "1s", "24h"),
        require_duration_between("stepTimeout", "200ms", "1m"),
    )


class OrderProcessing(LeaderlessGroup):
    """Orders, inventory, payments and shipping, each with its own PostgreSQL, and RabbitMQ between them."""

    kind_name: ClassVar[str] = "OrderProcessing"
    plural: ClassVar[str] = "orderprocessings"
    short_names: ClassVar[tuple[str, ...]] = ("shop",)
    columns: ClassVar[tuple[Column, ...]] = (
        *LeaderlessGroup.columns[:2],
        Column("Transactions", ".spec.transactions", description="How an order stays whole."),
        *LeaderlessGroup.columns[2:],
    )
    # A StatefulSet's name has at most 52 characters, and the longest here ends in -inventory-db.
    root_rules: ClassVar[tuple[Rule, ...]] = (*build_system_name_rules(39), NO_LOAD_SUFFIX_RULE)

    spec: OrderProcessingSpec = Field(default_factory=OrderProcessingSpec)
