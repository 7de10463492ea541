"""The stores' members learn their memory limit without a field that older images would refuse."""

from faultlab.contract.member import MEMORY_LIMIT_VARIABLE
from faultlab_embedded.node.environment import resolve_resource_ref
from faultlab_operator.systems.raft.children import build_raft_children
from faultlab_operator.systems.raft.resource import RaftCluster
from faultlab_operator.systems.sharding.children import build_store_children
from faultlab_operator.systems.sharding.resource import ShardedStore


def test_the_members_of_both_stores_get_their_limit_in_bytes() -> None:
    document = {"metadata": {"name": "demo", "namespace": "lab", "uid": "1"}, "spec": {}}
    for children in (
        build_raft_children(RaftCluster.parse(document), "image"),
        build_store_children(ShardedStore.parse(document), "image", 4, ["demo-0"]),
    ):
        (pod,) = (child["spec"]["template"] for child in children if child["kind"] == "StatefulSet")
        (member,) = pod["spec"]["containers"]
        sources = {variable["name"]: variable["valueFrom"] for variable in member["env"]}
        reference = sources[MEMORY_LIMIT_VARIABLE]["resourceFieldRef"]
        assert resolve_resource_ref(pod, member, reference) == str(256 * 2**20)
