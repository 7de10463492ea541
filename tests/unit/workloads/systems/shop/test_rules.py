"""The rules that the shop can break."""

from typing import get_args

from faultlab.contract.shop import Rule
from faultlab.systems.shop.rules import BrokenRule


def test_the_shop_knows_exactly_the_rules_that_the_resource_offers():
    assert tuple(BrokenRule) == get_args(Rule)
