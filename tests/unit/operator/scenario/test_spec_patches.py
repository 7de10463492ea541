"""What a scenario's changes make of its systems."""

import pytest

from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import RunRecord, write_record
from faultlab_operator.scenario.resource import Scenario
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


@pytest.mark.parametrize(
    ("mitigator", "changes", "is_weak"),
    [
        ({"mode": "act", "cacheMode": "lease"}, [], False),
        ({"mode": "act", "cacheMode": "lease"}, [{"cacheMode": "ttl"}, {"cacheMode": "lease"}], True),
        ({"mode": "off", "cacheMode": "lease"}, [None, {"mode": "act"}], False),
        # Runs of 0.6.0 and earlier have no `cacheMode`, and their cache was stale.
        ({"mode": "act"}, [], True),
        ({"mode": "act", "allow": ["move"]}, [], False),
        ({"mode": "act", "allow": ["move"]}, [{"allow": ["cache"]}], True),
        ({"mode": "observe"}, [], False),
        ({"mode": "off"}, [None, {"mode": "act"}], True),
    ],
)
def test_reads_of_a_stored_run_may_be_stale_if_its_cache_ever_had_a_time_to_live(
    tmp_path, mitigator, changes, is_weak
):
    spec = SCENARIO.spec.wire()
    spec["systems"][0]["spec"] = {"mitigator": mitigator}
    spec["changes"] = [{"at": "1s", "spec": {"mitigator": change}} for change in changes]
    write_record(
        tmp_path, RunRecord("grow", "lab", "embedded", 1, "", spec, members={"store": ("store-0",)}, format=0)
    )
    assert bool(read_record(tmp_path).weak_reads) == is_weak
