"""The reference by which loads, faults and scenarios name a system."""

from collections.abc import Iterable
from typing import Annotated

from pydantic import Field

from faultlab_operator.resources.base import Model, OneOf, SystemName
from faultlab_operator.systems import SYSTEMS


def list_system_kinds() -> Iterable[str]:
    """Returns the kind of every system that the lab knows."""
    return SYSTEMS


SystemKind = Annotated[str, OneOf(list_system_kinds)]
"""The kind of a system that the lab knows."""


class SystemReference(Model):
    """A system in the same namespace."""

    kind: SystemKind = Field(description="The system's kind.")
    name: SystemName = Field(description="The system's name, in this namespace.")
