"""The section of a LoadTest's spec that names the user's own client of a store."""

from collections.abc import Mapping
from typing import Annotated, ClassVar, Final

from pydantic import Field

from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_operator.resources.base import Rule
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.resources.user_code import MAX_SECRETS, ClientCode, SecretSource


def _require_1s_to_10m(field: str) -> Rule:
    """Returns a CEL rule that the duration in `field` is from 1 second to 10 minutes."""
    return Rule(
        f"!self.{field}.matches('{get_cel_pattern()}') || "
        f"(duration(self.{field}) >= duration('1s') && duration(self.{field}) <= duration('10m'))",
        f"{field} must be at least 1s and at most 10m: write for example {field}: 1m",
    )


class Client(ClientCode):
    """For a system that speaks client: a Python file with your class `Client`, which has the methods of
    the load's `workload`. `faultlab run --client FILE` fills in the files."""

    secrets: Annotated[list[SecretSource], Field(max_length=MAX_SECRETS)] | None = Field(
        default=None,
        description="Environment variables from Secrets, read once when the load starts. They win over env, "
        "and `PIP_INDEX_URL` replaces indexUrl.",
    )
    setup_timeout: Duration = Field(
        default=Duration("1m"),
        description="How long `setup` and a first write and read are repeated before the load fails.",
    )
    final_read_timeout: Duration = Field(
        default=Duration("30s"),
        description="How long the final reads are repeated while an acknowledged write is missing.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *ClientCode.rules,
        _require_1s_to_10m("setupTimeout"),
        _require_1s_to_10m("finalReadTimeout"),
    )


_DEFAULT_MIX: Final = {"read": 50, "write": 50}
"""What the API server makes of an empty mix."""


def resolve_weights(workload: str, mix: Mapping[str, int | None]) -> dict[str, int] | None:
    """Returns the weights of the workload's operations, with its defaults for those that the mix omits.

    Returns None if the mix is the default one, which means that it was left out.
    """
    given = {f: weight for f, weight in mix.items() if weight is not None}
    if {f: weight for f, weight in given.items() if weight or f in _CLIENT_ONLY_OPERATIONS} == _DEFAULT_MIX:
        return None
    defaults = CLIENT_WORKLOADS[workload].weights
    weights = {f: given.get(f, default) for f, default in defaults.items()}
    if weights.get("txn") == 0:  # The API server's default, and without it nothing is tested.
        weights["txn"] = defaults["txn"]
    return weights


_CLIENT_ONLY_OPERATIONS: Final = {
    "add": "set",
    "enqueue": "queue",
    "dequeue": "queue",
    "send": "log",
    "poll": "log",
}
"""The operations that only a user's own client has, each with its workload."""
_LAB_ONLY_OPERATIONS: Final = ("append", "incr", "propose", "delete", "update", "order", "cancel")

CLIENT_RULES: Final = (
    Rule(
        "!has(self.workload) || has(self.client)",
        "a workload needs a client: use `faultlab run --client FILE`, or write client: {inline: CODE}",
    ),
    Rule(
        "!has(self.client) || has(self.workload)",
        f"a client needs a workload: write workload: with one of {', '.join(CLIENT_WORKLOADS)}",
    ),
    Rule(
        "!has(self.client) || !(has(self.locustfile) || has(self.transactions) || has(self.fixedMap) || "
        "has(self.keys.valueBytes) || !self.retries || !self.sessions)",
        "locustfile, transactions, fixedMap, keys.valueBytes, retries and sessions do not apply to your own "
        "client: leave them out",
    ),
    Rule(
        "!has(self.mix) || "
        + " && ".join(
            f"(!has(self.mix.{f}) || (has(self.workload) && self.workload == '{workload}'))"
            for f, workload in _CLIENT_ONLY_OPERATIONS.items()
        )
        + f" && (!has(self.workload) || (self.mix.{' + self.mix.'.join(_LAB_ONLY_OPERATIONS)} == 0 && "
        "(self.mix.cas == 0 || self.workload == 'register') && "
        "(self.mix.txn == 0 || self.workload == 'list-append')))",
        "the mix has an operation of another workload: write "
        + "; ".join(
            f"{', '.join(definition.weights)} for {name}" for name, definition in CLIENT_WORKLOADS.items()
        ),
    ),
)
"""The rules of a LoadTest's spec that concern the user's own client."""
