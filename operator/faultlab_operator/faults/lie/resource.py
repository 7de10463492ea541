"""LieFault: members of the lab's own systems lie."""

from typing import ClassVar, Literal

from pydantic import Field

from faultlab.text import join_names
from faultlab_operator.faults.resource import CHOSEN, FaultResource, TargetedSpec, TargetedStatus
from faultlab_operator.resources.base import Column


class LieFaultSpec(TargetedSpec):
    """Who lies, and how. The targets of one fault tell the same stories."""

    first: ClassVar[tuple[str, ...]] = ("selector", "target", "lie")

    lie: Literal["equivocate", "silent", "wrongValue", "amnesia"] = Field(
        description="equivocate: tells different members different values. silent: sends nothing. "
        "wrongValue: gives clients a value that nobody proposed. amnesia: denies what it has voted for."
    )


class LieStatus(TargetedStatus):
    """The affected members and the fault's progress."""

    @property
    def shown(self) -> str:
        """The liars' names as a phrase such as `a and b`, or an empty string before the choice."""
        # The names are in the middle of a sentence: "makes a and b stay silent".
        return join_names(self.targets) if self.targets else ""


class LieFault(FaultResource):
    """Members of one of the lab's own systems lie."""

    kind_name: ClassVar[str] = "LieFault"
    plural: ClassVar[str] = "liefaults"
    short_names: ClassVar[tuple[str, ...]] = ("lie",)
    columns: ClassVar[tuple[Column, ...]] = (Column("Lie", ".spec.lie"), CHOSEN, *FaultResource.columns)

    spec: LieFaultSpec
    status: LieStatus = Field(default_factory=LieStatus)
