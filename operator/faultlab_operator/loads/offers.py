"""The part of a LoadTest's spec that a running load follows, and whose change needs no new pod. Pure."""

from typing import Any, Final

from faultlab.contract.load import LoadOffer
from faultlab_operator.children.common import compute_digest
from faultlab_operator.loads.pod import choose_mix, convert_arrival, convert_keys
from faultlab_operator.loads.resource import FIXED_KEY_FIELDS, LoadTest, LoadTestSpec
from faultlab_operator.resources.scheduling import SCHEDULING_FIELDS

TRAFFIC_FIELDS: Final = ("mix", "keys")
"""Only the lab's own clients follow these."""
OFFERED_FIELDS: Final = ("users", "arrival", *TRAFFIC_FIELDS)

_PHASE: Final = "faultlab.dev/phase"
_PHASE_DIGEST: Final = "faultlab.dev/phase-digest"


def dump_fixed_fields(spec: LoadTestSpec) -> dict[str, Any]:
    """Returns the fields of the spec that a running load cannot follow, except for its placement."""
    fields = spec.wire()
    if _follows_traffic(spec):
        fields.pop("mix", None)
        fields["keys"] = {name: fields["keys"].get(name) for name in FIXED_KEY_FIELDS}
    for name in ("users", "arrival", "workerPods", *SCHEDULING_FIELDS):
        fields.pop(name, None)
    return fields


def build_offer(load: LoadTest, speaks: str | None) -> LoadOffer:
    """Returns what the spec asks of the running load. `speaks` is its system's protocol, if that is known."""
    spec = load.spec
    has_traffic = _follows_traffic(spec)
    return LoadOffer(
        spec.users,
        convert_arrival(load),
        worker_pods=spec.worker_pods,
        mix=choose_mix(load, speaks) if has_traffic and speaks else None,
        keys=convert_keys(load) if has_traffic else None,
        phase=_find_planned_phase(load),
    )


def _follows_traffic(spec: LoadTestSpec) -> bool:
    """Returns whether the load can change its mix and keys. A search's rates would not be comparable."""
    return spec.own_code is None and spec.find_limit is None


def build_phase_annotations(phase: str, spec: LoadTestSpec) -> dict[str, str]:
    """Returns the annotations by which a Scenario says that this spec is what it planned for the phase."""
    fields = spec.wire()
    return {_PHASE: phase, _PHASE_DIGEST: compute_digest([fields.get(name) for name in OFFERED_FIELDS])}


def _find_planned_phase(load: LoadTest) -> str | None:
    """Returns the phase of the load's Scenario; None without one, or if somebody else changed the spec."""
    annotations = load.metadata.annotations
    phase = annotations.get(_PHASE)
    is_planned = phase and build_phase_annotations(phase, load.spec).items() <= annotations.items()
    return phase if is_planned else None
