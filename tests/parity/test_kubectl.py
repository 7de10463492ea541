"""kubectl does and says the same to both API servers, command by command."""

from typing import Any

import pytest

from tests.parity.kubectl import Typed, program, typed
from tests.parity.objects import configmap, service, widget, workload

pytestmark = [
    pytest.mark.parity,
    pytest.mark.timeout(600),
    pytest.mark.skipif(program() is None, reason="kubectl is not on the PATH"),
]

RED = widget("w", {"size": 1, "colour": "red", "tags": ["a"], "options": {"x": "1", "y": "2"}})
GREEN = widget("w", {"size": 3, "colour": "green", "options": {"x": "1"}})
FIRST = workload("Deployment", "d", revisionHistoryLimit=3)
SECOND = workload("Deployment", "d", revisionHistoryLimit=3, minReadySeconds=1)
BOTH = {"apiVersion": "v1", "kind": "List", "items": [RED, configmap("c", {"a": "1"})]}
CHANGED = {"apiVersion": "v1", "kind": "List", "items": [GREEN, configmap("c", {"a": "2"})]}

SESSIONS: dict[str, tuple[Typed, ...]] = {
    "a custom resource from apply to delete": (
        typed("apply -f -", RED),
        typed("apply -f -", RED),
        typed("diff -f -", RED),
        typed("diff -f -", GREEN),
        typed("apply -f - --dry-run=server", GREEN),
        typed("apply -f -", GREEN),
        typed("get widget w -o jsonpath={.spec}"),
        typed("apply -f -", GREEN),
        typed("apply -f -", widget("w", {"size": 99})),
        typed("apply -f -", widget("w", {"size": 3, "sise": 4})),
        typed("edit widget w", editor="s/size: 3/size: 5/"),
        typed("edit widget w", editor="s/nothing/else/"),
        typed("scale widget w --replicas=7"),
        typed("scale widget w --current-replicas=3 --replicas=1"),
        typed("scale widget w --replicas=70"),
        typed('patch widget w --type=merge -p \'{"spec":{"colour":"blue"}}\''),
        typed('patch widget w -p \'{"spec":{"colour":"blue"}}\''),
        typed("label widget w tier=web"),
        typed("label widget w tier=db"),
        typed("label widget w tier=db --overwrite"),
        typed("label widget w tier-"),
        typed("annotate widget w note=x"),
        typed("get widgets"),
        typed("get wi -o wide"),
        typed("get parity"),
        typed("get widgets -o yaml"),
        typed("get widgets --field-selector spec.colour=blue -o name"),
        typed("describe widget w"),
        typed("explain widget.spec"),
        typed("replace -f -", widget("w", {"size": 1})),
        typed("wait widget/w --for=jsonpath={.spec.size}=1 --timeout=5s"),
        typed("delete -f -", RED),
        typed("delete widget w"),
        typed("delete widget w --ignore-not-found"),
        typed("get widget w"),
    ),
    "a rollout": (
        typed("apply -f -", FIRST),
        typed("apply -f -", SECOND),
        typed("diff -f -", FIRST),
        typed("rollout status deployment/d --timeout=20s"),
        typed("set image deployment/d c=i:2"),
        typed("rollout status deployment/d --timeout=20s"),
        typed("rollout history deployment/d"),
        typed("rollout undo deployment/d"),
        typed("rollout status deployment/d --timeout=20s"),
        typed("get deployment d -o jsonpath={.spec.template.spec.containers[0].image}"),
        typed("rollout pause deployment/d"),
        typed("rollout restart deployment/d"),
        typed("rollout resume deployment/d"),
        typed("set env deployment/d A=b"),
        typed("set resources deployment/d --limits=cpu=1"),
        typed("edit deployment d", editor="s/minReadySeconds: 1/minReadySeconds: 2/"),
        typed("scale deployment d --replicas=0"),
        typed("rollout status deployment/d --timeout=20s"),
        typed("get deployments"),
        typed("get deployment/d -o wide"),
        typed("apply --server-side -f -", FIRST),
        typed("apply --server-side --force-conflicts -f -", FIRST),
        typed("delete deployment d --timeout=20s"),
    ),
    "a List, and several kinds at once": (
        typed("apply -f -", BOTH),
        typed("apply -f -", CHANGED),
        typed("diff -f -", BOTH),
        typed("get -f -", CHANGED),
        typed("apply --server-side --field-manager=other -f -", BOTH),
        typed("apply -f -", service("s"), configmap("c", {"a": "3"}), workload("StatefulSet", "t")),
        typed("get services,configmaps,widgets -o name"),
        typed("get cm/c service/s widget/w -o name"),
        typed("get all"),
        typed("create -f -", CHANGED),
        typed("delete -f -", CHANGED),
        typed("delete services,statefulsets --all --timeout=20s"),
        typed("get widgets,services,statefulsets"),
    ),
    "objects made by commands of their own, which speak protobuf": (
        typed("create configmap c --from-literal=a=b --from-literal=empty="),
        typed("create configmap c --from-literal=a=b"),
        typed("create configmap d --from-literal=a=b --dry-run=server -o yaml"),
        typed("create secret generic s --from-literal=password=geheim"),
        typed("create secret docker-registry r --docker-server=x --docker-username=u --docker-password=p"),
        typed("create deployment d --image=i:1 --replicas=0 --port=80 -- run it"),
        typed("create job j --image=i:1 -- run it"),
        typed("create serviceaccount a"),
        typed("create role r --verb=get,list --resource=pods"),
        typed("create rolebinding b --role=r --serviceaccount=$ns:a"),
        typed("create service clusterip web --clusterip=None --tcp=80:http"),
        typed("create pdb p --selector=app=d --min-available=50%"),
        typed("create namespace Not_Good"),
        typed("expose deployment d --port=80 --cluster-ip=None"),
        typed("get configmap/c secret/s secret/r deployment/d role/r rolebinding/b pdb/p -o yaml"),
        typed("get service/web service/d serviceaccount/a -o yaml"),
        typed("get job j -o jsonpath={.spec.template.spec}"),
        typed("auth can-i delete pods"),
        typed("delete deployment,job,service,pdb --all --timeout=20s"),
    ),
    "mistakes": (
        typed("get wigdets"),
        typed("get pods none"),
        typed("get pods -l '!!'"),
        typed("get pods --field-selector spec.none=1"),
        typed(
            "apply -f -", {"apiVersion": "parity.example.dev/v1", "kind": "Wigdet", "metadata": {"name": "x"}}
        ),
        typed("apply -f -", {"kind": "ConfigMap", "metadata": {"name": "x"}}),
        typed("apply -f -", configmap("No_Good")),
        typed("apply -n none -f -", configmap("x")),
        typed("logs none"),
        typed("exec none -- ls"),
        typed("port-forward none 80"),
        typed("rollout status deployment/none"),
        typed("scale deployment none --replicas=1"),
        typed("explain widget.spec.none"),
    ),
}


@pytest.mark.parametrize("name", SESSIONS)
def test_kubectl_meets_the_same_server_twice(record: Any, name: str) -> None:
    differences = record.player.type(name, SESSIONS[name])
    assert not differences, "\n" + "\n".join(differences)
