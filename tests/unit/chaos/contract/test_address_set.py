"""An AddressSet behaves like the set of its addresses."""

import random
from ipaddress import ip_address, ip_network

import pytest

from faultlab_chaos.contract.address_set import AddressSet

SPACES = [ip_network(cidr) for cidr in ("0.0.0.0/27", "255.255.255.224/27", "::/123")]
EVERY = {address for space in SPACES for address in space}


@pytest.mark.parametrize("seed", range(20))
def test_operators_agree_with_those_of_sets(seed: int) -> None:
    chance = random.Random(seed)

    def drawn() -> list[str]:
        subnets = [list(space.subnets(chance.randint(1, 5))) for space in chance.choices(SPACES, k=8)]
        return [str(chance.choice(some)) for some in subnets]

    def plain(networks: list[str]) -> set[object]:
        return {address for network in networks for address in ip_network(network)}

    one, other = drawn(), drawn()
    for operator in ("__and__", "__or__", "__sub__"):
        got = getattr(AddressSet.of(one), operator)(AddressSet.of(other))
        expected = getattr(plain(one), operator)(plain(other))
        assert {address for address in EVERY if address.packed in got} == expected == plain(got.networks())
        assert AddressSet.from_intervals(got.intervals()).networks() == got.networks()


def test_a_range_covers_only_its_own_family() -> None:
    assert ip_address("0.0.0.1").packed not in AddressSet.of(["::/0"])
    assert ip_address("::1").packed not in AddressSet.of(["0.0.0.0/0"])
