"""A seed gives the run that it gave in the release, so a seed from a report can still be replayed."""

import pytest

from faultlab.systems.simulations import simulation_of

pytestmark = pytest.mark.slow

HASHES_OF_SEED_1 = {
    "raft": "de22f6b4781e321bed2a4bbd7948cbc8",
    "shards": "7ba2f391aaddc5e2bddd531147f4264f",
    "paxos": "3688fdfe7122f8c7dc575f754786b9a9",
    "byzantine": "8f45136697c629a238ca396f7e066e0d",
    "shop": "a857822801cf56b3b5d004b860315155",
    "leaderless": "46780d0c9b6cf153c57fd1f1ebb2ca44",
    "multileader": "833570ccd26d7f7e193dc38f83fcf7bf",
}
"""These cover each message and event. Unless a protocol has changed, the run must keep its steps."""


@pytest.mark.parametrize("system", HASHES_OF_SEED_1)
def test_a_simulation_keeps_its_hash(system):
    assert simulation_of(system).case_of(1, None).run(None).hash == HASHES_OF_SEED_1[system]
