"""Pods get addresses for which the machine has no route of its own."""

from pathlib import Path

import pytest

from faultlab_embedded.network.bridge import Bridge
from faultlab_embedded.network.subnet import SUBNETS, choose_subnet

MAIN = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 0.0.0.0\n        /0 universe UNICAST\n"


@pytest.mark.parametrize(
    ("address", "routes", "node"),
    [
        ("10.0.0.0", ["/8 link UNICAST"], "198.18.0.1"),
        ("128.0.0.0", ["/1 universe UNICAST"], "198.18.0.1"),
        ("198.18.0.0", ["/15 universe BLACKHOLE"], "198.18.0.1"),
        ("198.18.0.0", ["/15 universe UNREACHABLE"], "198.18.0.1"),
        ("198.18.0.0", ["/16 link UNICAST"], "198.19.0.1"),
        ("198.18.0.1", ["/32 host LOCAL"], "198.19.0.1"),
        ("198.18.0.0", ["/15 universe BLACKHOLE", "/15 link UNICAST"], "240.88.0.1"),
        ("198.0.0.0", ["/8 universe UNICAST"], "240.88.0.1"),
    ],
)
def test_a_range_that_any_table_routes_somewhere_is_avoided(
    tmp_path: Path, address: str, routes: list[str], node: str
) -> None:
    trie = tmp_path / "fib_trie"
    trie.write_text(f"Id 52:\n  |-- {address}\n" + "".join(f"     {route}\n" for route in routes) + MAIN)
    assert Bridge(["IPv4"], choose_subnet(trie)).node_address == node


def test_unreadable_routes_do_not_keep_the_world_from_starting(tmp_path: Path) -> None:
    assert choose_subnet(tmp_path / "missing") == SUBNETS[0]
