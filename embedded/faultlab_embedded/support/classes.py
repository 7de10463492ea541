"""The three classes of fields: implemented, without effect here, and unsupported."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from faultlab_kube.objects import Object


class FieldUse(NamedTuple):
    """One occurrence of a field in an object."""

    path: str
    value: Any
    parents: tuple[Object, ...]
    """The enclosing objects, from the top-level object down to the one that has the field."""


@dataclass(frozen=True, slots=True)
class Unsupported:
    """A field that causes an `Unsupported` Event, with `instead` as its explanation.

    `when` tells the values that cause the Event from those that the world honours anyway. By default, every
    value but false, zero and empty causes it.
    """

    instead: str
    when: Callable[[FieldUse], bool] = lambda use: bool(use.value)


def unless(*honoured: Any) -> Callable[[FieldUse], bool]:
    """Returns a `when` predicate that is true for any set value except the `honoured` ones."""
    return lambda use: use.value not in (None, "", *honoured)


def always(_: FieldUse) -> bool:
    """Returns True. The `when` of a field that requests something even if it is empty or zero."""
    return True


@dataclass(frozen=True, slots=True)
class FieldSupport:
    """Classifies the fields of one type of the schema. Several names in one string are separated by spaces.

    The types of implemented fields need their own entry. The other two classes cover everything below the
    field.
    """

    implemented: str = ""
    no_effect: Mapping[str, str] = field(default_factory=dict)
    """The reason why a program would not notice that these fields are ignored."""
    unsupported: Mapping[str, Unsupported] = field(default_factory=dict)
