"""What of a group can be changed, asked of every API server."""

from typing import Any

import pytest

from tests.support.sentences import assert_mentions

MEMORY = {"limits": {"memory": "512Mi"}}


@pytest.mark.parametrize(
    ("kind", "corrected", "refused"),
    [
        ("PaxosGroup", {}, {"acceptors": 7}),
        ("ByzantineGroup", {}, {"quorum": 4}),
        ("QuorumStore", {}, {"versions": "vectorClocks"}),
        ("MultiLeaderStore", {}, {"logicalClocks": True}),
        ("ReplicatedStore", {"serverImage": "postgres:18", "serverResources": MEMORY}, {"replicas": 5}),
        (
            "OrderProcessing",
            {"databaseImage": "postgres:18", "brokerImage": "rabbitmq:4", "serverResources": MEMORY},
            {"readModel": {}},
        ),
        ("OrderProcessing", {}, {"transactions": "none"}),
    ],
)
def test_images_and_resources_can_be_corrected_and_the_rest_is_fixed(
    api: Any, kind: str, corrected: dict[str, Any], refused: dict[str, Any]
) -> None:
    manifest = {"apiVersion": "faultlab.dev/v1alpha1", "kind": kind, "metadata": {"name": "changes"}}
    made = api.create(manifest | {"spec": {"image": "mistyped:1"}})
    assert made.accepted, made.message
    try:
        changed = api.update(made.obj | {"spec": {"resources": MEMORY, **corrected}})
        assert changed.accepted, changed.message
        answer = api.update(changed.obj | {"spec": refused})
        assert not answer.accepted
        assert_mentions(answer.message, "can be changed", "delete")
    finally:
        api.delete(kind, "changes")
