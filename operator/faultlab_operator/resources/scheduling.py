"""The fields that say where the pods of a system or a load run, and with how much CPU and memory.

Kubernetes' schemas of affinity and spread would add many kilobytes to each CRD, and fall behind its releases.
So the CRDs accept any object there, and the API server checks a pod in a dry run.
"""

from typing import Annotated, Any, Final

from pydantic import Field, GetJsonSchemaHandler, WithJsonSchema
from pydantic_core import CoreSchema

from faultlab_operator.resources.base import Model
from faultlab_operator.resources.containers import ResourceOverrides

POD_FIELDS: Final = ("nodeSelector", "tolerations", "affinity", "topologySpreadConstraints")
"""The fields that go into a pod's spec under the same name."""
SCHEDULING_FIELDS: Final = (*POD_FIELDS, "resources")

# Kubernetes' own schemas would make each CRD ten times as large. `children/scheduling.py` checks the content.
_PodObject = Annotated[
    dict[str, Any], WithJsonSchema({"type": "object", "x-kubernetes-preserve-unknown-fields": True})
]


class Scheduling(Model):
    """Where pods run, and with how much CPU and memory."""

    node_selector: dict[str, Annotated[str, Field(max_length=63)]] | None = Field(
        default=None, max_length=32, description="The labels that a pod's node must have, as in a pod's spec."
    )
    tolerations: list[_PodObject] | None = Field(
        default=None, max_length=32, description="The taints that the pods tolerate, as in a pod's spec."
    )
    affinity: _PodObject | None = Field(
        default=None,
        description="As in a pod's spec. A podAffinity or podAntiAffinity replaces the members' default "
        "spread over zones and nodes.",
    )
    topology_spread_constraints: list[_PodObject] | None = Field(
        default=None,
        max_length=8,
        description="As in a pod's spec; they replace the members' default spread. One without a "
        "labelSelector counts the pods of the same role.",
    )
    resources: ResourceOverrides | None = None

    @classmethod
    def __get_pydantic_json_schema__(
        cls, schema: CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        """Puts these fields last, so that the reference begins with what is special about a kind."""
        reference = super().__get_pydantic_json_schema__(schema, handler)
        properties = handler.resolve_ref_schema(reference)["properties"]
        for name in SCHEDULING_FIELDS:
            properties[name] = properties.pop(name)
        return reference

    def dump_scheduling(self) -> dict[str, Any]:
        """Returns those of these fields that are set, as JSON data, without the fields of a subclass."""
        return self.model_dump(
            mode="json", by_alias=True, exclude_none=True, include=set(Scheduling.model_fields)
        )

    def with_defaults(self, defaults: Scheduling) -> Scheduling:
        """Returns a load's fields, completed by the installation's defaults for loads.

        The defaults belong together, so a load that chooses its nodes gets none of them.
        """
        if not self.dump_scheduling().keys() <= {"tolerations", "resources"}:
            return self
        tolerations = [*(defaults.tolerations or ()), *(self.tolerations or ())]
        return defaults.model_copy(
            update={"tolerations": tolerations or None, "resources": self.resources or defaults.resources}
        )


NO_SCHEDULING: Final = Scheduling.model_construct()
