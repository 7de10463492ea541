"""Keys counted all at once belong where each alone does."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.placement.counting import count_keys_per_shard
from faultlab.systems.sharding.placement.partition import make_initial_map

from tests.support.budget import budget
from tests.unit.workloads.systems.sharding.placement.samples import KEYS, WAYS, settings

pytestmark = pytest.mark.slow

TAGGED = st.builds(lambda tag, key: b"{" + tag + b"}" + key, KEYS, KEYS)


@budget(40)
@given(st.sampled_from([*WAYS, Partitioning(hash_function="crc32")]), st.lists(KEYS | TAGGED, max_size=50))
def test_keys_are_counted_where_they_are_found(way, keys):
    store = make_initial_map(way, 16, 1, settings(1))
    assert count_keys_per_shard(store, keys) == Counter(map(store.make_shard_finder(), keys))
