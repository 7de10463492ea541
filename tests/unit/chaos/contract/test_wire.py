"""Operators and agents of different versions understand each other while they are upgraded."""

import msgspec

from faultlab_chaos.contract.wire import PartitionInjection, WantedInjections

WANTED = (
    b'{"owner":"faultlab-operator","injections":[{"kind":"partition","id":"lab/cut/1","leaseMs":3000,"deaf":'
    b'[{"pod":{"namespace":"lab","name":"demo-0","containerId":"containerd://a","uid":"u"},'
    b'"sources":["10.0.0.1"]}]}],"validUntilMs":5}'
)
"""The document that the operator of the first release writes."""


def test_a_partition_is_reported_as_the_first_release_reports_it() -> None:
    wanted = msgspec.json.decode(WANTED, type=WantedInjections)
    assert isinstance(wanted.injections[0], PartitionInjection)
    since = b',"ipv6Sources":[],"services":[]'
    assert msgspec.json.encode(wanted).replace(since, b"") == WANTED
