"""`selector.labelSelectors` on pods that the lab did not make."""

import pytest

from faultlab_operator.faults.errors import NotYet, Refusal

from tests.unit.operator.faults.fakes import NAMESPACE, Lab
from tests.unit.operator.faults.test_services import CACHE, WEB, chosen, shop

BY_WEB = {"labelSelectors": {"app": "web"}}
DELAY = {"delay": {"time": "50ms"}}


def declare(lab: Lab, name: str, *members: str) -> None:
    metadata, status = {"name": name, "namespace": NAMESPACE}, {"members": [{"name": x} for x in members]}
    lab.kube.put({"kind": "ExistingSystem", "metadata": metadata, "spec": {}, "status": status})


async def test_labels_find_the_members_that_have_them() -> None:
    fault = await chosen(shop(), "ProcessFault", selector=BY_WEB, mode="all", action="kill")
    assert fault.status.targets == ["web-a", "web-b"]


async def test_a_pod_that_is_no_member_is_left_alone() -> None:
    lab = shop()
    declare(lab, "shop", "web-a", "cache-x")
    fault = await chosen(lab, "ProcessFault", selector=BY_WEB, mode="all", action="kill")
    assert fault.status.targets == ["web-a"]
    declare(lab, "shop", "cache-x")
    with pytest.raises(NotYet, match=r"no pod.*app=web"):
        await chosen(lab, "ProcessFault", selector=BY_WEB, mode="all", action="kill")


async def test_only_the_whole_system_has_links_to_pods_with_other_labels() -> None:
    lab, link = shop(), {"of": WEB, "towards": CACHE, **DELAY}
    declare(lab, "front", "web-a", "web-b")
    fault = await chosen(lab, "NetworkFault", selector=BY_WEB | {"wholeSystem": True}, **link)
    assert (fault.status.targets, fault.status.towards) == (["web-a", "web-b"], ["cache-x"])
    with pytest.raises(Refusal, match=r"no member.*app: cache"):
        await chosen(lab, "NetworkFault", selector=BY_WEB, **link)


async def test_pods_that_no_one_system_has_are_refused() -> None:
    lab = shop()
    declare(lab, "shop", "web-a", "cache-x")
    declare(lab, "other", "web-b")
    with pytest.raises(Refusal, match=r"several systems \(lab/other, lab/shop\).*declare one"):
        await chosen(lab, "ProcessFault", selector=BY_WEB, mode="all", action="kill")
