"""A member that lost what it had promised is not revived: it is taken out, and joins anew under a new id."""

from pathlib import Path

import pytest

from tests.e2e.clusters import (
    BRISK,
    NAME,
    assert_nothing_was_lost,
    begin_load,
    events,
    holds_now,
    is_settled,
    more_load,
    read_condition,
    start,
    status,
    uids,
)
from tests.e2e.lab import Lab
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e
REPLACED_WITHIN_S = 120
"""Some seconds where the machine has nothing else to do; a container's back-off on a cluster is 10 s."""
ACKNOWLEDGED = 500

DAMAGE = """
from pathlib import Path
found = sorted(Path('.').glob('*/wal/*.wal'))
with found[0].open('r+b') as log:
    log.seek(2 * 512 + 60)
    byte = log.read(1)[0]
    log.seek(2 * 512 + 60)
    log.write(bytes([byte ^ 0x55]))
"""
"""A bit of an early group is flipped: what came after it was synced, so this is no torn end."""


def _delete_pod(lab: Lab, namespace: str, name: str) -> None:
    kube = lab.kube()
    kube.delete(kube.find_resource("pods").build_path(namespace, name))


def _lose_volume(lab: Lab, namespace: str, member: str) -> None:
    """Deletes the member's volume claim and pod, as when a node's disk is lost, and waits for a new claim."""
    kube = lab.kube()
    claim = kube.find_resource("persistentvolumeclaims").build_path(namespace, f"data-{member}")
    before = kube.get(claim)["metadata"]["uid"]
    kube.delete(claim)
    _delete_pod(lab, namespace, member)

    def is_another() -> bool:
        found = kube.find(claim)
        return found is not None and found["metadata"]["uid"] != before

    wait_until(is_another, "there is another volume", 60)


def _id_of(lab: Lab, namespace: str, member: str) -> str:
    configuration = status(lab, namespace)["configuration"]
    return str(next(voter["id"] for voter in configuration["voters"] if voter["name"] == member))


def _damage_log(lab: Lab, namespace: str, member: str) -> None:
    lab.in_volume(member, namespace, DAMAGE)
    _delete_pod(lab, namespace, member)


def _await_replacement(lab: Lab, namespace: str, member: str) -> None:
    def is_replaced() -> bool:
        return is_settled(lab, namespace, 3) and _id_of(lab, namespace, member) != member

    def is_announced() -> bool:
        return any(f"new: {member}#" in text for text in events(lab, namespace, "MembershipChanged"))

    try:
        wait_until(is_replaced, "it is a voter again", REPLACED_WITHIN_S)
    except AssertionError as error:
        raise AssertionError(f"{error}; {read_condition(lab, namespace, 'MembershipSettled')}") from error
    wait_until(is_announced, "the new member is in an Event")


@pytest.mark.timeout(300)
def test_a_member_without_its_data_is_refused_and_replaced_and_nothing_is_lost(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    """One member loses its volume. Once it is replaced, another finds its log damaged."""
    start(world_lab, namespace)
    wait_until(lambda: holds_now(world_lab, namespace, "Initialized"), "it has begun", 10)
    begin_load(world_lab, namespace, BRISK)
    for member, lose_data, why in (
        ("demo-1", _lose_volume, "must not come back under this id"),
        ("demo-2", _damage_log, "damaged"),
    ):
        others = uids(world_lab, namespace)
        del others[member]
        lose_data(world_lab, namespace, member)
        _await_replacement(world_lab, namespace, member)
        messages = events(world_lab, namespace, "Replacing")
        assert any(member in text and why in text for text in messages), messages
        assert others.items() <= uids(world_lab, namespace).items(), "nobody else was restarted"
        more_load(world_lab, namespace, 600)
    assert_nothing_was_lost(world_lab, namespace, tmp_path, ACKNOWLEDGED)


def test_nobody_is_replaced_where_no_majority_is_left_to_decide_it(world_lab: Lab, namespace: str) -> None:
    start(world_lab, namespace)
    wait_until(lambda: holds_now(world_lab, namespace, "Initialized"), "it has begun", 10)
    for member in ("demo-1", "demo-2"):
        world_lab.in_volume(member, namespace, DAMAGE)
    for member in ("demo-1", "demo-2"):
        _delete_pod(world_lab, namespace, member)
    blocked = lambda: read_condition(world_lab, namespace, "MembershipSettled")[1] == "ReplacementBlocked"  # noqa: E731
    wait_until(blocked, "it says that it cannot replace them", 60)
    assert "not a majority" in read_condition(world_lab, namespace, "MembershipSettled")[2]
    ids = {voter["id"] for voter in status(world_lab, namespace)["configuration"]["voters"]}
    assert ids == {f"{NAME}-{index}" for index in range(3)}
