"""The embedded world may replace the lab's own lock servers, since conda-forge lacks the pinned etcd."""

from faultlab_embedded.images.versions import get_tag
from faultlab_kube.labels import REPLACEABLE_TAG
from faultlab_operator.systems.locks.children import build_server_children

from tests.unit.operator.systems.locks.test_system import comparison


def test_the_servers_tags_are_replaceable_without_a_change_to_their_pods() -> None:
    children = build_server_children(comparison(), "lab:1")
    (etcd,) = [child for child in children if child["metadata"]["name"].endswith("-etcd")]
    template = etcd["spec"]["template"]
    assert etcd["metadata"]["labels"][REPLACEABLE_TAG] == get_tag(template["spec"]["containers"][0]["image"])
    assert REPLACEABLE_TAG not in template["metadata"]["labels"]
