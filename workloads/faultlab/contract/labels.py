"""The labels by which the lab's objects are found, and by which a namespace opts in."""

from typing import Final

SYSTEM_KIND: Final = "faultlab.dev/system-kind"
SYSTEM_NAME: Final = "faultlab.dev/system-name"
"""The resource's kind and name label everything that is created for a system."""

SCENARIO: Final = "faultlab.dev/scenario"
"""A scenario's name labels everything that it creates, and the pods of its StatefulSets and Deployments."""

CHAOS: Final = "faultlab.dev/chaos"
"""A namespace label: `enabled` allows faults there."""

LOAD: Final = "faultlab.dev/load"
"""A Secret's label: `enabled` lets the code of any load in its namespace read it."""

DIAGNOSTICS: Final = "faultlab.dev/diagnostics"
"""A namespace label: `enabled` lets a run keep logs and response bodies of pods that it did not create."""
