"""The `--set` values that a summary names. Pure."""

import re
from typing import Final

from faultlab.masking.masker import PLACEHOLDER
from faultlab_operator.judge.summary.remedies import merge_settings
from faultlab_operator.runs.scenario_spec import RecordedSpec

_CONTAINER_OVERRIDE: Final = re.compile(
    r"(?:env\.|[^=]*\.(?:containers|initContainers)\b)[^=]*="
    r"|[^=]*=(?=.*(?:containers|initContainers)\W*:)",
    re.S,
)
"""The start of a `--set` argument that changes a container, or whose value has one."""


def list_settings(spec: RecordedSpec) -> tuple[str, ...]:
    """Returns the user's `--set` values, and then those of the alternative that the run is."""
    invocation = spec.invocation
    own = next((entry.settings for entry in spec.alternatives if entry.title == invocation.alternative), ())
    return tuple(merge_settings(list(map(omit_container_value, invocation.settings)), own))


def omit_container_value(setting: str) -> str:
    """Replaces the value of a setting for a container, in which masking can miss a secret."""
    match = _CONTAINER_OVERRIDE.match(setting)
    return match[0] + PLACEHOLDER if match else setting
