"""Which pods count as a resource's own."""

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.children.ownership import get_own_pod, list_own_pods
from faultlab_operator.core import Cache, Key

SYSTEM = Key("LockComparison", "lab", "demo")


def add(cache, kind, name, uid, owner=None, **metadata):
    metadata |= {"name": name, "namespace": "lab", "uid": uid}
    metadata["labels"] = {SYSTEM_KIND: SYSTEM.kind, SYSTEM_NAME: SYSTEM.name}
    if owner is not None:
        reference = dict(zip(("kind", "name", "uid"), owner, strict=True))
        metadata["ownerReferences"] = [reference | {"controller": True}]
    cache.put({"kind": kind, "metadata": metadata})


def test_only_descendants_of_the_resource_are_its_own():
    cache = Cache()
    system = (SYSTEM.kind, SYSTEM.name, "now")
    add(cache, "RaftCluster", "demo-raft", "raft", system)
    add(cache, "StatefulSet", "demo-raft", "set", ("RaftCluster", "demo-raft", "raft"))
    add(cache, "Pod", "client", "1", system)
    add(cache, "Pod", "server", "2", ("StatefulSet", "demo-raft", "set"))
    add(cache, "Pod", "terminating", "3", system, deletionTimestamp="2027-01-01T00:00:00Z")
    add(cache, "Pod", "earlier-client", "4", (SYSTEM.kind, SYSTEM.name, "earlier"))
    add(cache, "Pod", "earlier-server", "5", ("StatefulSet", "demo-raft", "an earlier set"))
    add(cache, "Pod", "orphan", "6")
    add(cache, "Pod", "cycle", "7", ("Pod", "cycle", "7"))

    names = [pod["metadata"]["name"] for pod in cache.list("Pod")]
    assert [name for name in names if get_own_pod(cache, "lab", name, "now")] == ["client", "server"]
    own = [pod["metadata"]["name"] for pod in list_own_pods(cache, SYSTEM, "now")]
    assert own == ["client", "server", "terminating"]
