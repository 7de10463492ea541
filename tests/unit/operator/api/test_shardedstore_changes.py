"""What of a ShardedStore can be changed, asked of every API server."""

from typing import Any

import pytest

from tests.support.sentences import Fact, assert_mentions

STORE = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "ShardedStore",
    "metadata": {"name": "changes"},
    "spec": {"nodes": 4, "replicas": 1},
}


@pytest.fixture
def store(api: Any) -> Any:
    """A ShardedStore that has begun, so that its first three nodes keep the map."""
    made = api.create(STORE)
    assert made.accepted, made.message
    begun = api.update(
        {**made.obj, "status": {"directory": ["changes-0", "changes-1", "changes-2"]}}, "status"
    )
    assert begun.accepted, begun.message
    yield begun.obj
    api.delete("ShardedStore", "changes")


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"nodes": 2}, ["more nodes", "status.directory"]),
        ({"partitioning": {"type": "range"}}, ["partitioning cannot be changed"]),
        ({"partitioning": {"hashFunction": "crc32"}}, ["partitioning cannot be changed"]),
        ({"shards": 8}, ["delete", "ShardedStore", "create"]),
        ({"storage": {"size": "1Gi"}}, ["create", "new storage"]),
        ({"nodes": 3}, []),
        ({"partitioning": {"hashFunction": "crc16"}}, []),
        ({"mitigator": {"mode": "act"}, "readReplicas": 0}, []),
    ],
)
def test_a_store_that_exists_keeps_what_its_data_rests_on(
    api: Any, store: dict[str, Any], change: dict[str, Any], says: list[Fact]
) -> None:
    answer = api.update({**store, "spec": {**STORE["spec"], **change}})
    assert answer.accepted == (not says), answer.message
    assert_mentions(answer.message, *says)


@pytest.mark.parametrize(
    "status", [{}, {"directory": []}, {"directory": ["changes-0", "changes-1", "changes-3"]}]
)
def test_a_directory_that_was_chosen_cannot_be_changed_or_forgotten(
    api: Any, store: dict[str, Any], status: dict[str, Any]
) -> None:
    answer = api.update({**store, "status": status}, "status")
    assert not answer.accepted
    assert_mentions(answer.message, "status.directory cannot be changed")
