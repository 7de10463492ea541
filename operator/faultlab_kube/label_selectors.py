"""Evaluates and formats a `LabelSelector` (matchLabels, matchExpressions) in the API server's JSON form."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from faultlab_kube.objects import Object

OPERATORS: Final = {"In": "{} in ({})", "NotIn": "{} notin ({})", "Exists": "{}", "DoesNotExist": "!{}"}
"""The operators of `matchExpressions`, and how `kubectl -l` writes each with its key and values."""


class Requirement(NamedTuple):
    """One condition on a label."""

    key: str
    operator: str
    """One of `OPERATORS`, or the `>` or `<` of a selector in text form."""
    values: Sequence[str] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Returns whether the labels meet the condition. With an unknown operator, none do."""
        value = labels.get(self.key)
        match self.operator:
            case "In":
                return value in self.values
            case "NotIn":
                return value not in self.values
            case "Exists":
                return value is not None
            case "DoesNotExist":
                return value is None
            case ">" | "<" if value and value.isdecimal() and self.values:
                bound = int(self.values[0])
                return int(value) > bound if self.operator == ">" else int(value) < bound
        return False


def list_expressions(selector: Object) -> list[Requirement]:
    """Returns the selector's `matchExpressions`."""
    return [
        Requirement(expression.get("key", ""), expression.get("operator", ""), expression.get("values") or ())
        for expression in selector.get("matchExpressions") or ()
    ]


def matches_selector(selector: Object | None, labels: Mapping[str, str]) -> bool:
    """Returns whether the selector matches the labels. None matches nothing, and an empty one everything."""
    return (
        selector is not None
        and (selector.get("matchLabels") or {}).items() <= labels.items()
        and all(expression.matches(labels) for expression in list_expressions(selector))
    )


def format_selector(selector: Object) -> str:
    """Formats a selector in the syntax of `kubectl -l`, such as `app=db,tier in (a,b)`."""
    terms = [f"{key}={value}" for key, value in sorted((selector.get("matchLabels") or {}).items())]
    for key, operator, values in list_expressions(selector):
        terms.append(OPERATORS.get(operator, "<error>").format(key, ",".join(values)))
    return ",".join(terms)
