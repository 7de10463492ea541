"""Upgrades a `run.json` of format 0."""

import re
from collections.abc import Mapping
from itertools import chain
from typing import Any

from msgspec.structs import replace

from faultlab.contract.run import FaultRecord
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.record import RunRecord


def upgrade_record(record: RunRecord) -> RunRecord:
    """Returns the record with the fields that its release did not write, derived from the others."""
    _add_cache_mode(record.spec)
    kinds = {
        str((manifest.get("metadata") or {}).get("name")): str(manifest.get("kind"))
        for manifest in record.spec.get("systems") or ()
    }
    return replace(
        record,
        kinds=record.kinds or kinds,
        faults=tuple(_add_pods(fault, record) for fault in record.faults),
        # Up to 0.5.0 a run's LoadTest always had the name of its system.
        load_name=record.load_name or record.system_under_load.rpartition("/")[2],
        early_end=record.early_end or _parse_early_end(record),
    )


def _add_cache_mode(spec: Mapping[str, Any]) -> None:
    """Sets `mitigator.cacheMode`, in place, in a run from before that field, when every cache was stale.

    Such a run is recognized by the field's absence, because a record has its systems' defaults.
    """
    mitigators = [
        mitigator
        for entry in (*(spec.get("systems") or ()), *(spec.get("changes") or ()))
        if isinstance(mitigator := (entry.get("spec") or {}).get("mitigator"), dict)
    ]
    if any("cacheMode" in mitigator for mitigator in mitigators):
        return
    for mitigator in mitigators:
        if mitigator.get("mode") == "act":
            mitigator["cacheMode"] = "ttl"


def _add_pods(fault: FaultRecord, record: RunRecord) -> FaultRecord:
    """Returns the fault with its pods, which 0.1.0 named only in the sentence `does`."""
    if fault.pods is not None:
        return fault
    words = re.split(r"[\s,;:()]+", fault.does)
    members = chain(*record.members.values(), *record.passing.values())
    return replace(fault, pods=tuple(sorted(set(members).intersection(words))))


def _parse_early_end(record: RunRecord) -> EarlyEnd | None:
    """Returns the early end of a run from before 0.4.0, which has it only among its reasons."""
    for reason in record.reasons:
        if reason.startswith("the run was aborted"):
            return EarlyEnd("aborted", reason)
    for fault in record.faults:
        refusal = f"{fault.name} was refused: {fault.message}"
        if refusal in record.reasons:
            return EarlyEnd("faultRefused", refusal, fault.name)
    return None
