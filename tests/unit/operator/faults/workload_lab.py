"""Somebody's workloads, whose controllers and kubelets the test plays, on a clock that only it advances."""

import itertools
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from faultlab_operator.core import Key, Settings
from faultlab_operator.errors import KubeError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.unit.operator.faults.fakes import NAMESPACE, FakeAgents
from tests.unit.operator.faults.stepping import SteppedLab

SHOP = {"system": {"kind": "ExistingSystem", "name": "shop"}}
_API_VERSIONS = {"Job": "batch/v1", "Cluster": "postgresql.cnpg.io/v1", "Node": "v1"}


def owner(kind: str, name: str) -> dict[str, Any]:
    version = _API_VERSIONS.get(kind, "apps/v1")
    return {"apiVersion": version, "kind": kind, "name": name, "uid": f"{kind}-{name}", "controller": True}


class WorkloadLab(SteppedLab):
    """The Deployment web with web-a and web-b, and the StatefulSet db with db-0."""

    def __init__(self, *, single_user: bool = True) -> None:
        super().__init__()
        self.services = replace(self.services, settings=Settings(single_user=single_user))
        self.agents = FakeAgents()  # type: ignore[assignment]
        self.restart_operator()
        self.requests: list[tuple[str, str, int | None]] = []
        """The verb, pod and grace period of each removal that the API server carried out."""
        self.budgets: dict[str, str] = {}
        """The budget that refuses each pod's eviction."""
        self.failure: KubeError | None = None
        self._numbers = itertools.count(1)
        self._names: list[str] = []
        self.kube.delete, self.kube.evict = self._delete, self._evict  # type: ignore[method-assign,attr-defined]
        self.workload("Deployment", "web", replicas=2)
        self.workload("ReplicaSet", "web-1", owner("Deployment", "web"))
        self.workload("StatefulSet", "db", replicas=1)
        self.run("web-a")
        self.run("web-b")
        self.run("db-0", owner("StatefulSet", "db"))

    def restart_operator(self) -> None:
        self.reconciler = FaultReconciler(self.services, self.agents)  # type: ignore[arg-type]

    def workload(self, kind: str, name: str, *owners: dict[str, Any], **spec: Any) -> None:
        metadata = {"name": name, "namespace": NAMESPACE, "uid": f"{kind}-{name}", "ownerReferences": owners}
        spec = {"selector": {"matchLabels": {"app": name.split("-")[0]}}, "template": {}, **spec}
        self.kube.put({"kind": kind, "metadata": metadata, "spec": spec})

    def run(self, name: str, controller: Mapping[str, Any] | None = None, *, ready: bool = True) -> None:
        """Starts a new pod, by default of web; `{}` is no controller."""
        number = next(self._numbers)
        self.pod(name, f"10.0.1.{number}", "node-0", uid=str(number))
        owners = [owner("ReplicaSet", "web-1") if controller is None else controller]
        labels = {"app": name.split("-")[0]}
        pod = self.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        metadata = {**pod["metadata"], "labels": labels, "ownerReferences": list(filter(None, owners))}
        self.kube.put({**pod, "metadata": metadata})
        self.set_ready(name, ready=ready)
        self._set_members({*self._names, name})

    def set_ready(self, name: str, *, ready: bool = True, restarts: int = 0) -> None:
        pod = self.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        state = {"running": {}} if ready else {"waiting": {"reason": "CrashLoopBackOff"}}
        container = {**pod["status"]["containerStatuses"][0], "state": state, "restartCount": restarts}
        conditions = [{"type": "Ready", "status": str(ready)}]
        self.change(name, status={"conditions": conditions, "containerStatuses": [container]})

    def change(self, name: str, **sections: Mapping[str, Any]) -> None:
        pod = self.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        self.kube.put({**pod, **{key: {**pod[key], **fields} for key, fields in sections.items()}})

    def terminate(self, name: str, grace_s: int = 30) -> None:
        self.change(name, metadata={"deletionTimestamp": "soon", "deletionGracePeriodSeconds": grace_s})
        self._set_members({*self._names} - {name})

    def vanish(self, name: str) -> None:
        pod = self.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        self.cache.drop(pod)
        self._set_members({*self._names} - {name})

    def _set_members(self, names: set[str]) -> None:
        self._names = sorted({*names, "db-0"})  # A StatefulSet's pod is a member even while it is missing.
        status = {
            "members": [
                {"name": name, "workload": {"kind": "", "name": name.split("-")[0]}} for name in self._names
            ]
        }
        metadata = {"name": "shop", "namespace": NAMESPACE}
        metadata["creationTimestamp"] = "2000-01-01T00:00:00Z"  # Before any fault.
        self.kube.put({"kind": "ExistingSystem", "metadata": metadata, "spec": {}, "status": status})

    async def _delete(self, _kind: str, _namespace: str, name: str, **options: Any) -> bool:
        return self._remove("delete", name, **options)

    async def _evict(self, _namespace: str, name: str, **options: Any) -> str | None:
        if name not in self.budgets:
            self._remove("evict", name, **options)
        return self.budgets.get(name)

    def _remove(self, verb: str, name: str, uid: str | None = None, grace_seconds: int | None = None) -> bool:
        if self.failure is not None:
            raise self.failure
        pod = self.cache.get("Pod", NAMESPACE, name)
        if pod is None or uid not in (None, pod["metadata"]["uid"]):
            return False
        self.requests.append((verb, name, grace_seconds))
        self.terminate(name, 30 if grace_seconds is None else grace_seconds)
        return True

    def create(self, kind: str, name: str, **spec: Any) -> Key:
        spec = {"selector": SHOP, "duration": "20s", **spec}
        self.kube.put({"kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})
        return Key(kind, NAMESPACE, name)

    async def begin(self, action: str, *members: str, **spec: Any) -> Key:
        """Creates a PodFault, and has it choose and make its requests."""
        key = self.create("PodFault", "hit", **{"action": action, "target": {"members": members}, **spec})
        await self.step(key)
        await self.step(key)
        return key

    def parsed(self, key: Key) -> Any:
        return FAULTS[key.kind].resource.parse(self.cache.get(*key))
