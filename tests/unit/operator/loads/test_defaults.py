"""The defaults of a load that depend on what its system speaks."""

from typing import Any

import pytest

from faultlab.contract.load import Mix
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import find_config_problem
from faultlab_operator.loads.pod import PROTOCOLS_WITH_LISTS, build_load_config
from faultlab_operator.loads.resource import LoadTest

APPENDS = Mix(read=50, write=0, append=50)
WRITES = Mix(read=50, write=50)


@pytest.mark.parametrize(
    ("speaks", "fields", "mix"),
    [
        *((speaks, {}, APPENDS) for speaks in PROTOCOLS_WITH_LISTS),
        ("redis", {"keys": {"count": 5}}, APPENDS),
        ("etcd", {}, WRITES),
        ("hosted", {}, WRITES),
        ("redis", {"mix": {"read": 50, "write": 50}}, WRITES),
        ("redis", {"record": False}, WRITES),
        ("redis", {"findLimit": {"p99": "50ms"}}, WRITES),
        ("redis", {"keys": {"valueBytes": 1000}}, WRITES),
        ("sharded", {"keys": {"distribution": "zipfian"}}, WRITES),
    ],
)
def test_the_default_is_to_append(speaks: str, fields: dict[str, Any], mix: Mix) -> None:
    spec = {"system": {"kind": "ExistingSystem", "name": "store"}, **fields}
    load = LoadTest.parse({"metadata": {"name": "load", "namespace": "kv", "uid": "1"}, "spec": spec})
    config = build_load_config(load, (PeerAddress("store", "store", 1),), 1, speaks=speaks)
    assert config.mix == mix
    assert find_config_problem(config) is None


@pytest.mark.parametrize(
    ("speaks", "setting", "is_on"),
    [("http", None, True), ("http", False, False), ("tcp", None, False), ("tcp", True, True)],
)
def test_only_http_is_probed_by_default(speaks: str, setting: bool | None, is_on: bool) -> None:
    spec = {"system": {"kind": "ExistingSystem", "name": "store"}, "connectionProbe": setting}
    load = LoadTest.parse({"metadata": {"name": "load", "namespace": "kv", "uid": "1"}, "spec": spec})
    assert (build_load_config(load, (), 1, speaks=speaks).connection_probe is not False) == is_on
