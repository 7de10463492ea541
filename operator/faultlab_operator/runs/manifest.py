"""Turns a run's record back into the Scenario that repeats it. Pure."""

from typing import Any

import yaml

from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.runs.record import RunRecord


class _WithoutAnchors(yaml.SafeDumper):
    def ignore_aliases(self, _data: Any) -> bool:
        """Makes the dumper write repeated values in full, without YAML anchors."""
        return True


def build_spec(record: RunRecord) -> dict[str, Any]:
    """Returns the spec of the run's Scenario with all defaults, and with the seed that the run used."""
    spec = {field: value for field, value in record.spec.items() if field != "invocation"}
    systems = [system for system in spec.get("systems") or () if not _existed_before(system, record)]
    return spec | {"systems": systems, "seed": record.seed}


def _existed_before(system: dict[str, Any], record: RunRecord) -> bool:
    """Returns whether the record lists a system that the run only used, and a repetition must not create."""
    name = system.get("metadata", {}).get("name")
    is_named = name in record.existing and record.kinds.get(name, system["kind"]) == system["kind"]
    return is_named or f"{system['kind']}/{name}" in record.existing


def format_scenario(name: str, spec: dict[str, Any]) -> str:
    """Returns a Scenario as YAML."""
    manifest = {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": name}, "spec": spec}
    return yaml.dump(manifest, Dumper=_WithoutAnchors, sort_keys=False, allow_unicode=True, width=100)
