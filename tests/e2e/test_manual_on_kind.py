"""Types the manual's commands for a cluster. The last test removes the lab and its runs, and puts it back."""

import re
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from faultlab import __version__

from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import ROOT
from tests.e2e.reader import Reader
from tests.support import manual_pages
from tests.support.free_ports import free_ports
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.kind, pytest.mark.soak, pytest.mark.timeout(1200)]


@pytest.fixture
def reader(kind_lab: KindLab, tmp_path: Path) -> Iterator[Reader]:
    """A reader in the checkout.

    Its kubeconfig names no other cluster, since the manual's commands name no context.
    """
    reader = Reader(kind_lab, tmp_path)
    (tmp_path / "kubeconfig").write_text(kind_lab.kubectl("config", "view", "--minify", "--raw"))
    reader.environment["KUBECONFIG"] = str(tmp_path / "kubeconfig")
    reader.environment["KIND_CLUSTER"] = kind_lab.context.removeprefix("kind-")
    reader.shell(f"kubectl config use-context {kind_lab.context}")
    reader.enter(ROOT)
    yield reader
    reader.shell("kubectl delete namespace mine --ignore-not-found")


def apply_anew(reader: Reader, command: str) -> str:
    """Types a command that applies a scenario, and returns the scenario's name.

    A finished scenario of that name would not run again, and would show its old verdict.
    """
    name = Path(command.split()[-1]).stem
    reader.shell(f"kubectl -n faultlab delete scenario {name} --ignore-not-found")
    assert "created" in reader.type(command)
    return name


def assert_passes(reader: Reader, name: str) -> None:
    """Watches the scenario until it has a verdict, which must be Pass."""
    with reader.leave_running("kubectl -n faultlab get scenarios -w") as output:
        row = wait_until(
            lambda: re.search(rf"{name} +Done +(Pass|Fail|Inconclusive)", output.read_text()),
            f"{name} has a verdict",
            240,
        )
    assert row[1] == "Pass", reader.shell(f"kubectl -n faultlab describe scenario {name}")


def test_a_standing_store_is_broken_twice_and_a_mitigator_is_switched_on(reader: Reader) -> None:
    def await_leader_of_a_later_term(output: Path, term: int) -> int:
        def find_later_term() -> int:
            terms = map(int, re.findall(r"my-raft-\d +(\d+) ", output.read_text()))
            return next((later for later in terms if later > term), 0)

        return wait_until(find_later_term, "a new leader", 60)

    try:
        reader.type("kubectl apply -f examples/raft.yaml")
        reader.type("kubectl wait --for=condition=Ready loadtest/my-raft --timeout=3m")
        with reader.leave_running("kubectl get raftclusters -w") as output:
            term = await_leader_of_a_later_term(output, 0)
            reader.type("kubectl apply -f chaos/faults/raft-partition.yaml")
            term = await_leader_of_a_later_term(output, term)
            reader.shell("kubectl wait --for=condition=HealVerified networkpartition/raft-partition")
            reader.type("kubectl replace --force -f chaos/faults/raft-partition.yaml")
            await_leader_of_a_later_term(output, term)
        reader.shell("kubectl apply -f examples/sharding.yaml -f examples/sharding-hot-key.yaml")
        reader.type("kubectl wait --for=condition=Overloaded shardedstore/my-shards --timeout=3m")
        reader.type(
            "kubectl patch shardedstore my-shards --type merge -p "
            """'{"spec": {"mitigator": {"mode": "act"}}}'"""
        )
        assert " act " in reader.shell("kubectl get shardedstores")
        reader.type(
            "kubectl patch loadtest my-shards --type merge -p "
            """'{"spec": {"keys": {"distribution": "hotspot", "firstHotKey": 7}}}'"""
        )
        reader.shell("kubectl wait --for=condition=Ready loadtest/my-shards")
        assert reader.shell("kubectl get loadtest my-shards -o jsonpath={.status.restarts}") == "0"
    finally:
        files = ["chaos/faults/raft-partition.yaml", "examples/raft.yaml"]
        files += ["examples/sharding.yaml", "examples/sharding-hot-key.yaml"]
        reader.shell(f"kubectl delete --ignore-not-found -f {','.join(files)}")


def test_a_load_runs_in_many_pods_and_is_scaled(reader: Reader) -> None:
    assert "PASS" in reader.type("faultlab run raft-distributed-load")
    try:
        reader.type("kubectl apply -f examples/distributed-load.yaml")
        reader.type("kubectl scale loadtest wide --replicas 4")
        reader.shell("kubectl wait --for=jsonpath={.status.workerPods}=4 loadtest/wide --timeout=3m")
        assert "WORKERS" in reader.type("kubectl get loadtest wide")
    finally:
        reader.shell("kubectl delete --ignore-not-found -f examples/distributed-load.yaml")


def test_a_machine_is_stopped_by_hand_and_the_run_is_judged(reader: Reader, tmp_path: Path) -> None:
    (judge,) = (block for block in manual_pages.blocks("ci.md", "yaml") if "OutsideFault" in block)
    (tmp_path / "judge.yaml").write_text(judge)
    try:
        reader.type("kubectl apply -f examples/raft.yaml")
        reader.shell("kubectl wait --for=condition=Ready raftcluster/my-raft --timeout=3m")
        assert "zone-a" in reader.type("kubectl get raftclusters -o wide")
        reader.enter(tmp_path)
        reader.type("kubectl apply -f judge.yaml")
        reader.type("kubectl wait scenario/judge --for=condition=WindowOpen --timeout=5m")
        # A lasting command would run again before each later one, and then name the next leader's node.
        node = reader.type(
            'node=$(kubectl get pod "$(kubectl get raft my-raft -o jsonpath={.status.leader})" '
            "-o jsonpath={.spec.nodeName})",
            instead={"nodeName})": "nodeName}); printf $node"},
        )
        try:
            reader.type('docker stop -t 0 "$node"', instead={"$node": node})
            reader.type("kubectl wait scenario/judge --for=condition=WindowOpen=False --timeout=5m")
        finally:
            reader.type('docker start "$node"', instead={"$node": node})
        reader.type("kubectl wait scenario/judge --for=condition=Complete --timeout=10m")
        assert_passes(reader, "judge")
    finally:
        reader.shell(f"kubectl delete --ignore-not-found -f {tmp_path}/judge.yaml,{ROOT}/examples/raft.yaml")


def test_the_first_run_and_its_logs(reader: Reader) -> None:
    apply_anew(reader, "kubectl -n faultlab apply -f chaos/scenarios/raft-leader-partition.yaml")
    try:
        assert_passes(reader, "raft-leader-partition")
        printed = reader.type("kubectl -n faultlab describe scenario,raftcluster,networkpartition,loadtest")
        assert "raft-leader-partition" in printed
    finally:
        reader.shell("kubectl -n faultlab delete scenario raft-leader-partition")
    assert "serving" in reader.type("kubectl -n faultlab-system logs deployment/faultlab-operator")
    logs = reader.type(
        "kubectl -n faultlab-system logs -l app.kubernetes.io/name=faultlab-agent --prefix --tail=-1"
    )
    agents = reader.shell(
        "kubectl -n faultlab-system get pods -l app.kubernetes.io/name=faultlab-agent -o name"
    )
    assert set(re.findall(r"^\[(pod/[^/]+)/", logs, re.M)) == set(agents.split())


@pytest.mark.parametrize(
    "command",
    [
        "kubectl -n faultlab apply -f chaos/scenarios/lock-holder-pauses.yaml",
        "kubectl -n faultlab apply -f chaos/scenarios/celebrity-reads.yaml",
    ],
    ids=["locks", "sharding"],
)
def test_the_other_main_systems_pass(reader: Reader, command: str) -> None:
    name = apply_anew(reader, command)
    try:
        assert_passes(reader, name)
    finally:
        reader.shell(f"kubectl -n faultlab delete scenario {name}")


def token_of(reader: Reader) -> str:
    link = reader.type(
        "kubectl -n faultlab-system exec deployment/faultlab-operator -- faultlab-operator --page"
    )
    return re.findall(r"#token=(\S+)", link)[0]


def test_the_page_and_a_new_key(reader: Reader) -> None:
    page, locust = free_ports(2)  # kind itself has the manual's ports.
    forward = "kubectl -n faultlab-system port-forward service/faultlab-pages 8080 8089"
    with reader.leave_running(forward, instead={"8080 8089": f"{page}:8080 {locust}:8089"}) as output:
        wait_until(lambda: f"127.0.0.1:{page}" in output.read_text(), "it forwards")
        with urllib.request.urlopen(f"http://127.0.0.1:{page}/", timeout=30) as answer:
            assert b"Faultlab" in answer.read()
        reader.type(
            "TOKEN=$(kubectl -n faultlab-system get secret faultlab-token -o jsonpath='{.data.key}' "
            "| base64 -d)",
            lasts=True,
        )
        fetch = 'curl -H "X-Faultlab-Token: $TOKEN" http://localhost:8080/v1/runs'
        assert '"runs"' in reader.type(fetch, instead={"8080": str(page)})
    old = token_of(reader)
    reader.type("kubectl -n faultlab-system delete secret faultlab-agent faultlab-token")
    reader.type("kubectl -n faultlab-system delete pods -l app.kubernetes.io/part-of=faultlab")
    for workload in ("deployment/faultlab-operator", "daemonset/faultlab-agent"):
        reader.shell(f"kubectl -n faultlab-system rollout status {workload} --timeout 180s")
    assert token_of(reader) != old


def test_namespaces_and_rights(reader: Reader) -> None:
    reader.type("kubectl create namespace mine")
    reader.type(
        "kubectl label namespace mine faultlab.dev/chaos=enabled "
        "pod-security.kubernetes.io/enforce=restricted"
    )
    reader.type("kubectl annotate namespace mine faultlab.dev/allow-faults-from=team-a,team-b")
    reader.type("kubectl label namespace mine faultlab.dev/pod-faults=enabled")
    reader.type("kubectl label namespace mine faultlab.dev/node-faults=enabled")
    reader.type("kubectl label namespace mine faultlab.dev/diagnostics=enabled")
    reader.type(
        "kubectl -n faultlab-system create role faultlab-token --verb=get --resource=secrets "
        "--resource-name=faultlab-token"
    )
    reader.shell("kubectl -n faultlab-system delete role faultlab-token")
    assert "scenarios.faultlab.dev" in reader.type(
        "kubectl auth can-i --list -n faultlab --as system:serviceaccount:faultlab-system:faultlab-operator"
    )


def test_a_python_services_image(reader: Reader) -> None:
    reader.type("docker build -t bookshop:1.0 examples/bookshop/service")
    cluster = {"--name faultlab": "--name $KIND_CLUSTER"}
    reader.type("kind load docker-image bookshop:1.0 --name faultlab", instead=cluster)
    reader.type("faultlab apply -f examples/bookshop/bookshop.yaml")
    try:
        reader.shell("kubectl rollout status deployment/web -n bookshop --timeout 180s")
    finally:
        reader.type("faultlab delete namespace bookshop")


def test_uninstalling_and_installing(reader: Reader) -> None:
    try:
        reader.type("helm -n faultlab-system uninstall faultlab --wait")
        reader.type("kubectl delete namespace faultlab-system faultlab")
        reader.type("kubectl delete crd -l app.kubernetes.io/part-of=faultlab")
        assert "faultlab" not in reader.shell("kubectl get crd,clusterrole,namespace -o name")
        install_as_on_any_cluster(reader)

        reader.type("kubectl delete namespace faultlab-system faultlab")
        reader.type("kubectl delete crd -l app.kubernetes.io/part-of=faultlab")
        reader.type("kubectl delete clusterrole,clusterrolebinding -l app.kubernetes.io/part-of=faultlab")
        reader.type(
            "kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding "
            "-l app.kubernetes.io/part-of=faultlab"
        )
        left = reader.shell(
            "kubectl get crd,clusterrole,clusterrolebinding,validatingadmissionpolicy -o name"
        )
        assert "faultlab" not in left
    finally:
        reader.type("make kind-up")


def install_as_on_any_cluster(reader: Reader) -> None:
    reader.type("version=$(helm show chart charts/faultlab | sed -n 's/^appVersion: //p')", lasts=True)
    reader.type("docker build -t registry.example.com/team/faultlab:$version --build-arg VERSION=$version .")
    # There is no registry, so the nodes are handed the image under its name there.
    loaded = {"docker push": "kind load docker-image --name $KIND_CLUSTER"}
    reader.type("docker push registry.example.com/team/faultlab:$version", instead=loaded)
    reader.type("kubectl create namespace faultlab-system")
    reader.type("kubectl label namespace faultlab-system pod-security.kubernetes.io/enforce=privileged")
    reader.type(
        "helm upgrade --install faultlab charts/faultlab -n faultlab-system --wait "
        "--set image.repository=registry.example.com/team/faultlab"
    )
    reader.type("kubectl -n faultlab-system rollout status daemonset/faultlab-agent")
    reader.type("helm -n faultlab-system test faultlab")
    reader.type("helm upgrade faultlab charts/faultlab -n faultlab-system --reset-then-reuse-values --wait")
    assert "superseded" in reader.type("helm -n faultlab-system history faultlab")
    reader.type("helm -n faultlab-system rollback faultlab")
    reader.type(
        "kubectl -n faultlab patch serviceaccount default "
        """-p '{"imagePullSecrets": [{"name": "regcred"}]}'"""
    )
    images = reader.shell("kubectl -n faultlab-system get deployment -o wide")
    assert f"registry.example.com/team/faultlab:{__version__}" in images
