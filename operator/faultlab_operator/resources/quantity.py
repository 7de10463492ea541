"""The types of Kubernetes quantities in manifests. `faultlab_kube.quantities` converts them to numbers."""

from typing import Annotated, Any, Final

from pydantic import BeforeValidator, Field

from faultlab_operator.resources.base import pattern_field

Size = Annotated[str, pattern_field("^[1-9][0-9]{0,5}[MG]i?$", "write a size such as 256Mi or 1Gi", 8)]
"""An amount of memory, in whole megabytes or gigabytes."""

_PATTERN: Final = r"^[0-9]+(\.[0-9]+)?(m|k|Ki|[MGT]i?)?$"
_MAX_LENGTH: Final = 20
_ADVICE: Final = "write an amount that is not negative, such as 256Mi, 50m or 2"


def _int_to_text(value: Any) -> Any:
    """Returns an integer as a string, and any other value, including a boolean, unchanged."""
    return str(value) if isinstance(value, int) and not isinstance(value, bool) else value


def _adjust_schema(schema: dict[str, Any]) -> None:
    """Makes the schema accept both `cpu: 1` and `cpu: "1"`, like Kubernetes' own quantities.

    The API server assumes that such a string may be as long as a request, whatever maxLength says. So only a
    short expression stays within the cost limit for rules.
    """
    for key in ("type", "pattern"):
        schema.pop(key, None)
    schema["x-kubernetes-int-or-string"] = True
    literal = _PATTERN.replace("[0-9]", r"\d").replace("\\", "\\\\")
    rule = f"type(self) == int ? self >= 0 : self.matches('{literal}')"
    schema["x-kubernetes-validations"] = [{"rule": rule, "message": _ADVICE}]


Quantity = Annotated[
    str,
    BeforeValidator(_int_to_text),
    Field(max_length=_MAX_LENGTH, pattern=_PATTERN, json_schema_extra=_adjust_schema),
]
"""A Kubernetes quantity such as `256Mi` or `50m`. An integer in the manifest becomes a string."""
