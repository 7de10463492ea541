"""What a scenario's changes make of its systems."""

import msgspec

from faultlab_operator.api import Scenario
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.scenario.spec_patches import (
    CHANGES_ANNOTATION,
    ChangeTarget,
    build_changed_manifests,
    build_next_patch,
    count_applied_changes,
)

SCENARIO = Scenario.parse(
    {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "Scenario",
        "metadata": {"name": "grow", "namespace": "lab", "uid": "1"},
        "spec": {
            "systems": [
                {
                    "kind": "ShardedStore",
                    "metadata": {"name": "store"},
                    "spec": {"nodes": 4, "mitigator": {"mode": "observe", "hotAt": 1.5}},
                }
            ],
            "load": {"system": {"kind": "ShardedStore", "name": "store"}},
            "changes": [
                {"at": "9s", "spec": {"mitigator": {"mode": "act"}}},
                {"at": "1s", "spec": {"nodes": 5}},
            ],
            "expect": [{"check": "linearizable"}],
        },
    }
)
STORE = ChangeTarget("ShardedStore", "store")


def test_each_change_is_merged_into_what_the_ones_before_have_left():
    first, second = (manifest["spec"] for manifest in build_changed_manifests(SCENARIO))
    assert first == {"nodes": 5, "mitigator": {"mode": "observe", "hotAt": 1.5}}
    assert second == {"nodes": 5, "mitigator": {"mode": "act", "hotAt": 1.5}}


def test_a_system_knows_which_changes_it_has_had():
    patch = build_next_patch(SCENARIO.spec, STORE, 0)
    assert patch == {"metadata": {"annotations": {CHANGES_ANNOTATION: "1"}}, "spec": {"nodes": 5}}
    assert count_applied_changes(patch) == 1
    assert count_applied_changes({"metadata": {}}) == 0
    assert build_next_patch(SCENARIO.spec, STORE, 2) is None


def test_a_change_by_which_reads_may_be_late_counts_for_the_whole_run():
    record = RunRecord(
        "grow", "lab", "embedded", 1, "", SCENARIO.spec.wire(), members={"store": ("store-0",)}
    )
    assert record.weak_reads == "mitigator.allow: [cache]"
    assert msgspec.structs.replace(record, spec={**record.spec, "changes": []}).weak_reads == ""
