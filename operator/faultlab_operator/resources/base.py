"""The building blocks shared by all kinds: names, metadata, conditions and CEL rules."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, ClassVar, Final, Literal, Self

from pydantic import BaseModel, ConfigDict, Field, GetCoreSchemaHandler, GetJsonSchemaHandler
from pydantic.alias_generators import to_camel
from pydantic_core import core_schema

from faultlab.contract.labels import SCENARIO

GROUP: Final = "faultlab.dev"
VERSION: Final = "v1alpha1"
API_VERSION: Final = "faultlab.dev/v1alpha1"
CATEGORY: Final = "faultlab"

DNS_LABEL: Final = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"


def pattern_field(pattern: str, message: str, max_length: int) -> Any:
    """Returns the settings of a string field that must match `pattern`.

    The schema enforces the pattern with a CEL rule that has a readable message, because the error for a
    schema's own `pattern` only repeats the expression.
    """

    def adjust_schema(schema: dict[str, Any]) -> None:
        schema.pop("pattern", None)
        literal = pattern.replace("\\", "\\\\")
        schema["x-kubernetes-validations"] = [{"rule": f"self.matches('{literal}')", "message": message}]

    return Field(max_length=max_length, pattern=pattern, json_schema_extra=adjust_schema)


Name = Annotated[
    str,
    pattern_field(DNS_LABEL, "write a name of lowercase letters, digits and '-', such as demo or demo-2", 52),
]
"""A namespace's name, or another short one that Kubernetes puts into labels."""

SYSTEM_NAME: Final = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"
SYSTEM_NAME_ADVICE: Final = (
    "a system's name is also its Service's name: write lowercase letters, digits and '-', beginning with a "
    "letter, such as demo or demo-2"
)
SystemName = Annotated[str, pattern_field(SYSTEM_NAME, SYSTEM_NAME_ADVICE, 52)]
"""Short enough that the names of pods and labels that are derived from it fit."""

MemberName = Annotated[
    str,
    pattern_field(
        DNS_LABEL, "write a member's name: the system's name, '-' and an index, such as demo-0", 63
    ),
]
"""A member pod's name, `SYSTEM-INDEX`."""

StatusName = Annotated[str, Field(max_length=63)]
"""A name in a status. The operator writes it, so it needs no pattern."""

Text = Annotated[str, Field(max_length=1024)]
Time = Annotated[str, Field(max_length=40)]
"""RFC 3339, UTC."""


@dataclass(frozen=True, slots=True)
class Rule:
    """One CEL rule of a model's schema (`x-kubernetes-validations`).

    The message says what to write instead. Kubernetes allows `oldSelf` only where old and new can be
    correlated, so not inside list items.
    """

    rule: str
    message: str


def build_unchanged_expression(paths: Iterable[str]) -> str:
    """Returns a CEL expression that is true if an update leaves each of these fields equal, or still unset.

    CEL cannot leave a field out of a comparison, so a rule that exempts one has to compare all the others.
    """
    same = "(has(self.X) ? has(oldSelf.X) && self.X == oldSelf.X : !has(oldSelf.X))"
    return " && ".join(same.replace("X", path) for path in paths)


def build_system_name_rules(max_length: int, derived: str = "member") -> tuple[Rule, ...]:
    """Returns the rules for the length and form of the name of a resource whose pods are named after it."""
    return (
        Rule(
            f"size(self.metadata.name) <= {max_length}",
            f"metadata.name is too long for {derived} names to be derived from it: "
            f"write at most {max_length} characters",
        ),
        Rule(f"self.metadata.name.matches('{SYSTEM_NAME}')", SYSTEM_NAME_ADVICE),
    )


NO_LOAD_SUFFIX_RULE: Final = Rule(
    "!self.metadata.name.endsWith('-load')",
    "a name that ends in -load would collide with a LoadTest's load: write another metadata.name",
)


class Model(BaseModel):
    """A piece of a manifest: camelCase on the wire; unknown keys are the API server's to refuse."""

    # Validators are built at their first use: all kinds' together take megabytes, and a lab uses few kinds.
    model_config = ConfigDict(
        alias_generator=to_camel,
        populate_by_name=True,
        extra="ignore",
        use_enum_values=True,
        defer_build=True,
    )

    rules: ClassVar[tuple[Rule, ...]] = ()

    @classmethod
    def __get_pydantic_json_schema__(
        cls, schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        """Adds the CEL rules, and the defaults of whole sub-objects, to the schema.

        The API server fills in a sub-object's own defaults only if the sub-object exists.
        """
        reference = handler(schema)
        node = handler.resolve_ref_schema(reference)
        if cls.rules:
            node["x-kubernetes-validations"] = [
                {"rule": rule.rule, "message": rule.message} for rule in cls.rules
            ]
        for name, field in cls.model_fields.items():
            if field.default_factory is None:
                continue
            default = field.get_default(call_default_factory=True, validated_data={})
            if isinstance(default, Model):
                # Spelled out in full, because Kubernetes evaluates the rules on a default before it fills in
                # nested defaults.
                default = default.wire()
            elif isinstance(default, list):
                default = [element.wire() if isinstance(element, Model) else element for element in default]
            node["properties"][field.alias or to_camel(name)]["default"] = default
        return reference

    def wire(self) -> dict[str, Any]:
        """Returns the model as JSON data with camelCase keys, leaving out the fields that are None."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)


@dataclass(frozen=True, slots=True)
class OneOf:
    """Restricts a string to the names in a table, which the CRD lists.

    `names` is called only when a schema is built or a value is validated, so the table may depend on this
    module.
    """

    names: Callable[[], Iterable[str]]

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> core_schema.CoreSchema:
        return core_schema.no_info_after_validator_function(self._validate_name, handler(source))

    def __get_pydantic_json_schema__(
        self, _schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        return handler(core_schema.literal_schema(list(self.names())))

    def _validate_name(self, name: str) -> str:
        """Returns the name if the table has it, or else raises a ValueError that lists the known names."""
        known = list(self.names())
        if name not in known:
            raise ValueError(f"{name!r} is not known: write one of {', '.join(known)}")
        return name


class OpenModel(Model):
    """A piece of a manifest of which the rules here read only some fields: the others stay as they are
    written, and are what the resource says that they become."""

    model_config = ConfigDict(extra="allow")

    @classmethod
    def __get_pydantic_json_schema__(
        cls, schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        reference = super().__get_pydantic_json_schema__(schema, handler)
        node = handler.resolve_ref_schema(reference)
        node.pop("additionalProperties", None)
        node["x-kubernetes-preserve-unknown-fields"] = True
        return reference


class Condition(Model):
    """One aspect of the observed state, as Kubernetes' API conventions have it."""

    type: str = Field(min_length=1, max_length=63, description="The aspect, such as Ready.")
    status: Literal["True", "False", "Unknown"] = Field(description="Whether it holds.")
    reason: str = Field(max_length=128, description="A machine-readable reason in CamelCase.")
    message: str = Field(default="", max_length=2048, description="A human-readable message.")
    observed_generation: int | None = Field(
        default=None, ge=0, description="The metadata.generation that this applies to."
    )
    last_transition_time: Time = Field(default="", description="When status last changed; RFC 3339.")


class Status(Model):
    """The status fields common to all kinds."""

    observed_generation: int | None = Field(
        default=None, ge=0, description="The metadata.generation that this status was computed from."
    )
    conditions: list[Condition] = Field(
        default_factory=list, max_length=16, description="The observed state, one entry for each type."
    )


class Owner(BaseModel):
    """An entry of `metadata.ownerReferences`."""

    kind: str = ""
    name: str = ""
    uid: str = ""


class Metadata(BaseModel):
    """The parts of an object's metadata that the operator uses."""

    model_config = ConfigDict(alias_generator=to_camel, populate_by_name=True, extra="ignore")

    name: str
    namespace: str = "default"
    uid: str = ""
    generation: int = 0
    resource_version: str = ""
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    labels: dict[str, str] = Field(default_factory=dict)
    annotations: dict[str, str] = Field(default_factory=dict)
    owner_references: list[Owner] = Field(default_factory=list, exclude=True)

    @property
    def belongs_to_scenario(self) -> bool:
        """Whether a Scenario created the object. Unlike the owner, the label stays on an orphan."""
        return SCENARIO in self.labels


class Resource(BaseModel):
    """A whole custom resource: subclasses narrow `spec` and `status`, and say how `kubectl` shows them."""

    model_config = ConfigDict(
        alias_generator=to_camel, populate_by_name=True, extra="ignore", defer_build=True
    )

    kind_name: ClassVar[str]
    plural: ClassVar[str]
    short_names: ClassVar[tuple[str, ...]]
    columns: ClassVar[tuple[Column, ...]]
    scale: ClassVar[dict[str, str] | None] = None
    root_rules: ClassVar[tuple[Rule, ...]] = ()

    metadata: Metadata
    status: Status = Field(default_factory=Status)

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> Self:
        """Parses an object from the API server.

        Raises pydantic.ValidationError if the object does not fit the models, for example if it is older than
        its CRD.
        """
        return cls.model_validate(obj)


class RecordingResource(Resource):
    """A resource whose clients record a history, unless its `spec.record` is false."""

    spec: Any

    @property
    def is_standing(self) -> bool:
        """Whether the clients are kept running: they record no history, and belong to no Scenario.

        Any other clients run once, because new ones would write a second history over the first.
        """
        return self.spec.record is False and not self.metadata.belongs_to_scenario


@dataclass(frozen=True, slots=True)
class Column:
    """One printer column of `kubectl get`."""

    name: str
    path: str
    type: Literal["string", "integer", "number", "boolean", "date"] = "string"
    description: str = ""
    wide: bool = False
    """Shown with `-o wide` only."""


AGE: Final = Column("Age", ".metadata.creationTimestamp", "date")


def find_condition(conditions: Iterable[Condition], kind: str) -> Condition | None:
    """Returns the condition of type `kind`, or None."""
    return next((condition for condition in conditions if condition.type == kind), None)


def cel_has_any(*fields: str) -> str:
    """Returns the CEL expression that any of these fields is set."""
    return f"({' || '.join(f'has(self.{field})' for field in fields)})"
