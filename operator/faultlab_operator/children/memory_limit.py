"""Tells a store's members their memory limit, from which they derive the bound on their data."""

from faultlab.contract.member import MEMORY_LIMIT_VARIABLE
from faultlab_operator.children.common import Object


def add_memory_limit(pod: Object) -> Object:
    """Returns a member's pod spec with a variable for its limit, or for the node's memory if it has none."""
    (member,) = pod["containers"]
    source = {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1"}}
    variables = [*member["env"], {"name": MEMORY_LIMIT_VARIABLE, "valueFrom": source}]
    return {**pod, "containers": [{**member, "env": variables}]}
