"""A pod keeps the values that its Secret had when it started."""

from unittest.mock import AsyncMock

import pytest

from faultlab_operator.scenario.diagnostics.pod_secrets import PodSecrets


@pytest.mark.parametrize(
    ("field", "second", "is_covered"), [("f:data", 5, True), ("f:data", 6, False), ("f:metadata", 6, True)]
)
async def test_values_that_changed_after_the_start_do_not_cover_a_pod(field, second, is_covered):
    change = {"time": f"2027-01-01T00:00:0{second}Z", "fieldsV1": {field: {}}}
    kube = AsyncMock()
    kube.get.return_value = {"metadata": {"managedFields": [change]}, "data": {}}
    pod = {
        "metadata": {"uid": "1"},
        "spec": {"containers": [{"envFrom": [{"secretRef": {"name": "mail"}}]}]},
        "status": {"containerStatuses": [{"state": {"running": {"startedAt": "2027-01-01T00:00:05Z"}}}]},
    }
    secrets = PodSecrets(kube, "shop")
    await secrets.fetch([pod])
    assert secrets.covers(pod) == is_covered
