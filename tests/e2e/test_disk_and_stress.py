"""The examples of disk and stress faults on a cluster under load: proven, measured and healed."""

import re
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from tests.e2e import clusters
from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, ROOT, Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.extended, pytest.mark.xdist_group("disk and stress")]
NAMESPACE = "t-disk-and-stress"


@pytest.fixture(scope="module")
def demo(world_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    folder = tmp_path_factory.mktemp("demo")
    world_lab.make_namespace(NAMESPACE, CHAOS_NAMESPACE_LABELS)
    try:
        clusters.start(world_lab, NAMESPACE, replicas=3)
        clusters.begin_load(world_lab, NAMESPACE)
        yield world_lab
        clusters.assert_nothing_was_lost(world_lab, NAMESPACE, folder, acknowledged=10)
    finally:
        world_lab.delete_namespace(NAMESPACE)


def run(lab: Lab, example: str, **spec: Any) -> dict[str, Any]:
    """Returns the status of the example once it has healed or was refused."""
    fault = yaml.safe_load((ROOT / "chaos" / "faults" / f"{example}.yaml").read_text())
    fault["spec"] |= {"duration": "3s", **spec}
    wait_until(lambda: clusters.is_settled(lab, NAMESPACE, 3), "all members serve", 60)
    lab.put(NAMESPACE, fault)

    def final() -> dict[str, Any] | None:
        status = lab.status_of(fault["kind"], example, NAMESPACE)
        return (
            status if status.get("healVerifiedAt") or status.get("state") in ("Refused", "Failed") else None
        )

    return wait_until(final, "the fault is over")


def test_a_kill_at_a_failpoint_is_dated_by_that_failpoint(demo: Lab) -> None:
    status = run(demo, "kill-at-a-moment", duration="4s")
    assert status.get("observedAt"), status
    assert [onset["name"] for onset in status["onsets"]] == status["targets"]
    assert not status.get("restarts")


@pytest.mark.parametrize(
    ("example", "measured"),
    [
        ("disk-slow", r"fsync calls delayed by 2\d\d\.\d ms"),
        ("stress-cpu", r"(held for|competing processes used) .* and it got"),
        ("stress-descriptors", r" [1-9][\d,]* calls? failed with EMFILE"),
    ],
)
def test_the_effect_is_proven_and_measured(demo: Lab, example: str, measured: str) -> None:
    status = run(demo, example)
    assert status.get("observedAt"), status
    assert re.search(measured, status["measured"])


def test_memory_is_taken_only_where_limits_hold(demo: Lab) -> None:
    status = run(demo, "stress-memory")
    if isinstance(demo, EmbeddedLab):
        assert (status["state"], status["reason"]) == ("Refused", "NodeCannot")
    else:
        assert status.get("observedAt"), status
        assert "of its 256 MiB taken" in status["measured"]


@pytest.mark.soak
@pytest.mark.parametrize("example", ["disk-lose-unsynced", "disk-error", "disk-full"])
def test_a_failing_disk_is_proven_and_healed(demo: Lab, example: str) -> None:
    status = run(demo, example)
    assert status.get("observedAt"), status
    assert status.get("healVerifiedAt"), status


def test_flipped_bits_are_listed_after_the_heal(demo: Lab) -> None:
    status = run(demo, "disk-flip-bits", duration="2s")
    assert [damage["path"].endswith(".wal") for damage in status["damage"]] == [True] * 3
