"""A compact form of the edges in the status of a fault that has too many to list."""

from typing import Annotated, Final

from pydantic import Field

from faultlab.contract.run import CutEdge
from faultlab_operator.common import edges
from faultlab_operator.resources.base import Model, StatusName

MAX_PODS: Final = 384
"""More than the members of a system and the pods of its loads."""


class EdgeMatrix(Model):
    """More than 512 edges, as one bit for each pair of pods."""

    pods: list[StatusName] = Field(
        max_length=MAX_PODS, description="The pods, in the order of rows and bits."
    )
    rows: list[Annotated[str, Field(pattern="^[0-9a-f]+$", max_length=MAX_PODS // 4)]] = Field(
        max_length=MAX_PODS,
        description="A hexadecimal number for each of `pods`. Bit N, counted from the lowest, is set if the "
        "fault affects the packets from pod N to this one.",
    )

    @classmethod
    def of(cls, sources: edges.SourcesByTarget) -> EdgeMatrix:
        """Packs edges, given as the sources for each target, into a matrix."""
        pods, rows = edges.to_matrix(sources)
        return cls(pods=pods, rows=rows)

    @property
    def sources(self) -> edges.SourcesByTarget:
        """The edges of the matrix, as the sources for each target."""
        return edges.from_matrix(tuple(self.pods), tuple(self.rows))

    @property
    def listed(self) -> tuple[CutEdge, ...]:
        """The edges of the matrix, as one `CutEdge` each."""
        return edges.list_matrix_edges(tuple(self.pods), tuple(self.rows))
