"""From a ShardedStore's spec to the sizes of a node's logs, and to what its loads share."""

import msgspec
import pytest

from faultlab.systems.sharding.settings import make_group_settings, make_log_settings
from faultlab_operator.systems.sharding import SYSTEM
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import build_shards_config, build_store_settings

KIB, MIB = 2**10, 2**20


@pytest.mark.parametrize(
    ("spec", "sizes"),
    [({}, (64 * MIB, 16 * MIB, 4 * MIB)), ({"snapshot": {"logSize": "1Mi"}}, (MIB, MIB, 64 * KIB))],
)
def test_the_log_size_bounds_the_shared_log_and_each_shards_own(spec, sizes) -> None:
    store = ShardedStore.parse({"metadata": {"name": "demo", "namespace": "lab", "uid": "1"}, "spec": spec})
    config = build_shards_config(store, build_store_settings(store, 4), ["demo-0"])
    log = make_log_settings(config)
    assert (log.snapshot_bytes, log.segment_bytes, make_group_settings(config).snapshot_log_bytes) == sizes


@pytest.mark.parametrize(("mitigator", "sent"), [({}, None), ({"cacheMode": "ttl"}, "ttl")])
def test_the_default_cache_mode_is_not_sent_because_older_nodes_would_refuse_it(mitigator, sent) -> None:
    store = ShardedStore.parse({"metadata": {"name": "demo", "uid": "1"}, "spec": {"mitigator": mitigator}})
    assert msgspec.to_builtins(build_store_settings(store, 4))["mitigator"].get("cacheMode") == sent


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"capacity": {"operationsPerSecond": 40}}, "spec.capacity"),
        ({"capacity": {"slowNodes": {"demo-2": 10}}}, "spec.capacity"),
        ({"mitigator": {"mode": "act"}}, "spec.mitigator.mode"),
    ],
)
def test_loads_affect_each_other_through_a_capacity_or_an_acting_mitigator(spec, field) -> None:
    assert field in SYSTEM.clients.shared_by_loads(spec)


@pytest.mark.parametrize("spec", [{}, {"capacity": {"slowNodes": {}}, "mitigator": {"mode": "observe"}}])
def test_loads_share_nothing_otherwise(spec) -> None:
    assert not SYSTEM.clients.shared_by_loads(spec)
