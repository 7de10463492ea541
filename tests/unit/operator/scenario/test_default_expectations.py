"""A service without `expect` may lose a few requests to a fault, but none to a graceful replacement."""

from typing import Any

import pytest

from faultlab_operator.scenario.expectation import build_default_expectations


@pytest.mark.parametrize(
    ("faults", "bound"),
    [
        ([{"kind": "PodFault", "spec": {"action": "restart"}}], "0"),
        ([{"kind": "PodFault", "spec": {"gracePeriod": "10s"}}], "0"),
        ([{"kind": "PodFault", "spec": {"gracePeriod": "0s"}}], "0.05"),
        ([{"kind": "PodFault"}, {"kind": "ProcessFault"}], "0.05"),
        ([None], "0.05"),
    ],
)
def test_only_a_timeline_of_graceful_replacements_may_drop_no_request(faults: list[Any], bound: str) -> None:
    errors, _ = build_default_expectations(faults)
    assert (errors.during, errors.at_most) == ("fault", bound)


def test_a_rollout_without_a_fault_may_drop_no_request() -> None:
    change, after = build_default_expectations([], has_rollouts=True)
    assert (change.at_most, change.ignore_keep_alive_races, after.at_most) == ("0", True, "0.05")
