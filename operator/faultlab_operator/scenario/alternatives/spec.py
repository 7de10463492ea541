"""A scenario's alternatives: the variants that prevent its anomalies, or that show others instead."""

from typing import Annotated, ClassVar, Final

from pydantic import Field

from faultlab_operator.resources.base import DNS_LABEL, Model, Rule, pattern_field
from faultlab_operator.scenario.alternatives.commands import MAX_ARGUMENT_LENGTH, MAX_ARGUMENTS
from faultlab_operator.scenario.expectation import AnomalyName, CheckName

MAX_ALTERNATIVES: Final = 8

Setting = Annotated[
    str,
    pattern_field(
        "^[^=. ]+([.][^=. ]+)*=", "write FIELD=VALUE as for --set, such as replication=quorum", max_length=512
    ),
]
ScenarioName = Annotated[
    str,
    pattern_field(
        DNS_LABEL, "write a scenario's name, such as postgres-fenced, without a folder or .yaml", 45
    ),
]
Anomalies = Annotated[list[AnomalyName], Field(max_length=8)]
Arguments = Annotated[
    list[Annotated[str, Field(max_length=MAX_ARGUMENT_LENGTH)]], Field(max_length=MAX_ARGUMENTS)
]


class Alternative(Model):
    """A variant of the scenario. A verdict recommends it for the anomalies that it prevents, and
    `faultlab run --alternatives` runs it."""

    title: str = Field(
        min_length=1, max_length=100, description="What it changes: Wait for a quorum of replicas."
    )
    settings: Annotated[list[Setting], Field(min_length=1, max_length=8)] | None = Field(
        default=None,
        alias="set",
        description="Changes to this scenario, each as for `faultlab run --set`. An expectation about a "
        "part (`of`) that they remove is dropped.",
    )
    scenario: ScenarioName | None = Field(
        default=None, description="Another scenario: in the same file, in the same folder, or in the library."
    )
    prevents: Anomalies = Field(default_factory=list, description="Anomalies that must not occur with it.")
    shows: Anomalies = Field(
        default_factory=list,
        description="Anomalies that must occur with it. Each replaces the check that it violates.",
    )
    waives: Annotated[list[CheckName], Field(max_length=8)] = Field(
        default_factory=list, description="Checks of `expect` that do not apply to it."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.set) != has(self.scenario)",
            'write either set: ["FIELD=VALUE"] or scenario: NAME, one of the two',
        ),
        Rule(
            "size(self.prevents) + size(self.shows) > 0",
            "an alternative says what comes of it: write prevents: [ANOMALY], shows: [ANOMALY], or both",
        ),
        Rule(
            "self.prevents.all(anomaly, !(anomaly in self.shows))",
            "an anomaly cannot both occur and not occur: write it in prevents or in shows, not in both",
        ),
    )


class Invocation(Model):
    """How `faultlab run` was called, which it fills in itself. The commands of a verdict and a report
    are made from this."""

    source: Arguments = Field(
        default_factory=list, description="The arguments that named the scenario, such as a file and --only."
    )
    options: Arguments = Field(
        default_factory=list, description="Those that chose the world, the namespace and a Compose file."
    )
    files: Arguments = Field(
        default_factory=list, description="Those that gave the load its files, such as --locustfile."
    )
    directory: Annotated[str, Field(max_length=MAX_ARGUMENT_LENGTH)] | None = Field(
        default=None, description="The working directory, if an argument names a file."
    )
    search: Annotated[str, Field(max_length=100)] | None = Field(
        default=None, description="The name of the search that this run belongs to."
    )
    settings: Arguments = Field(
        default_factory=list, alias="set", description="The values of --set, without the alternative's own."
    )
    sources: dict[str, Arguments] = Field(
        default_factory=dict,
        max_length=MAX_ALTERNATIVES,
        description="The arguments that name an alternative's scenario, where its name alone would not do.",
    )
    alternative: Annotated[str, Field(max_length=100)] | None = Field(
        default=None, description="The title of the alternative that this run is."
    )
    side_effects: Anomalies = Field(
        default_factory=list, description="What that alternative shows and the scenario as written does not."
    )
    ruled_out: Anomalies = Field(
        default_factory=list, description="The side effects that the scenario as written checks for."
    )
