"""Types the commands of the tutorial and the how-to, page by page. Those for a cluster are in
test_manual_on_kind.py, and tests/unit/test_docs.py finds any that no test types."""

import json
import re
import shutil
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from .test_convert import DELAY, STOCK, WEB, shop_manifests
from .test_pytest_plugin import save_examples
from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import ROOT
from tests.e2e.reader import Reader
from tests.support.free_ports import free_ports
from tests.support.kernel import skip_without_shaping
from tests.support.manual_pages import DOCS, blocks
from tests.support.polling import wait_until
from tests.unit.charts.chart_lab import program
from tests.unit.workloads.locks.servers import redis

pytestmark = [pytest.mark.e2e, pytest.mark.embedded, pytest.mark.soak, pytest.mark.timeout(900)]
CHAOS_MESH = "chaos-mesh.org/v1alpha1"


@pytest.fixture
def reader(own_lab: EmbeddedLab, tmp_path: Path) -> Iterator[Reader]:
    folder = tmp_path / "work"
    folder.mkdir()
    yield Reader(own_lab, folder)
    # They are large, and pytest keeps its folders.
    for environment in list(folder.glob("**/pyvenv.cfg")):
        shutil.rmtree(environment.parent, ignore_errors=True)


def last_verdict(reader: Reader) -> dict:
    found = reader.folder.glob("**/results/**/verdict.json")
    return json.loads(max(found, key=lambda path: path.stat().st_mtime).read_text())


def start_with_kubectl(reader: Reader) -> None:
    reader.type("faultlab up")
    reader.environment["KUBECONFIG"] = reader.lab.info().kubeconfig
    reader.environment["PATH"] += f":{Path(program('kubectl')).parent}"


def await_ready(reader: Reader, namespace: str, count: int) -> None:
    def are_ready() -> bool:
        pods = reader.lab.objects("pods", namespace)
        ready = [reader.lab.holds("pod", pod["metadata"]["name"], "Ready", namespace) for pod in pods]
        return ready == [True] * count

    wait_until(are_ready, f"{count} pods are ready", 120)


def test_the_demo(reader: Reader) -> None:
    checkout = reader.folder / "checkout"
    subprocess.run(["git", "clone", "--quiet", ROOT, checkout], check=True)
    reader.enter(checkout)
    reader.environment["FAULTLAB_IMAGE_CACHE"] = str(checkout / "cache")
    reader.type("make demo")
    assert last_verdict(reader)["verdict"] == "Pass"
    reader.type("source .venv/bin/activate", lasts=True)
    assert reader.shell("command -v faultlab").startswith(str(checkout))
    assert "PASS" in reader.type("faultlab run raft-leader-partition --world simulation --seed 7")
    assert "raft-leader-paused" in reader.type("faultlab scenarios")
    reader.type("faultlab run raft-leader-paused")
    assert reader.type("faultlab doctor")
    reader.type("faultlab down --purge")
    reader.type("faultlab images prune --all")
    reader.type("make clean")
    assert not (checkout / ".venv").exists()


def test_the_first_scenario(reader: Reader) -> None:
    *parts, whole = blocks("tutorial.md", "yaml")
    (reader.folder / "first.yaml").write_text("".join(parts))
    reader.type("faultlab run first.yaml")
    assert "topology" in reader.type("faultlab explain NetworkPartition.spec")
    assert "atMost" in reader.type("faultlab explain failover")
    (reader.folder / "first.yaml").write_text(whole)
    reader.type("faultlab run first.yaml")
    assert len(last_verdict(reader)["faults"]) == 2
    reader.type("faultlab run first.yaml --set expect.1.atMost=100ms", exits=1)


def test_reading_a_report(reader: Reader) -> None:
    reader.type("faultlab run postgres-async-failover")
    assert last_verdict(reader)["lostWrites"] > 0
    reader.type("faultlab run postgres-async-failover --set replication=quorum --compare last")
    assert last_verdict(reader)["lostWrites"] == 0
    assert list(reader.folder.glob("results/**/comparison.html"))


def test_a_store_that_fails_and_its_repair(reader: Reader) -> None:
    scenario = blocks("your-own-store.md", "yaml")[0]
    (reader.folder / "redis.yaml").write_text(scenario)
    reader.type("faultlab run redis.yaml", exits=1)
    assert last_verdict(reader)["lostWrites"] > 0
    (repair,) = re.findall(r"^    (args: .*)", (DOCS / "your-own-store.md").read_text(), re.M)
    (reader.folder / "redis.yaml").write_text(re.sub(r"args: .*", repair, scenario))
    reader.type("faultlab run redis.yaml")


def test_the_same_store_scenario_for_postgres(reader: Reader) -> None:
    scenario = yaml.safe_load(blocks("your-own-store.md", "yaml")[0])
    page = (DOCS / "your-own-store.md").read_text()
    (containers,) = re.findall(r"^    - name: postgres\n(?:      .*\n)+", page, re.M)
    workload, system = scenario["spec"]["systems"]
    workload["spec"]["template"]["spec"]["containers"] = yaml.safe_load(containers)
    system["spec"]["speaks"] = "postgres"
    scenario["spec"]["timeline"][0]["fault"]["spec"]["repeat"] = {"times": 3, "gap": "2s"}
    reader.save("postgres.yaml", scenario)
    reader.shell("faultlab run postgres.yaml", exits=1)
    assert last_verdict(reader)["lostWrites"] > 0


def test_your_own_store(reader: Reader) -> None:
    start_with_kubectl(reader)
    etcd = yaml.safe_load((ROOT / "chaos/scenarios/etcd-leader-partition.yaml").read_text())
    reader.save(
        "etcd.yaml", *(system for system in etcd["spec"]["systems"] if system["kind"] != "ExistingSystem")
    )
    reader.shell("kubectl create namespace mine; faultlab apply -f etcd.yaml -n mine")
    await_ready(reader, "mine", 3)
    mine = {"NAMESPACE": "mine"}
    reader.type("kubectl label namespace NAMESPACE faultlab.dev/chaos=enabled", instead=mine)
    reader.type("faultlab try NAMESPACE --allow-data-loss", instead=mine)
    reader.type("faultlab run NAMESPACE-scenarios.yaml", instead=mine)
    (reader.folder / "mine.yaml").write_text(blocks("your-own-store.md", "yaml")[1])
    reader.type("faultlab run mine.yaml -n NAMESPACE", instead=mine)
    verdict = last_verdict(reader)
    assert verdict["leaderBefore"] != verdict["leaderAfter"]


def test_your_own_client(reader: Reader) -> None:
    reader.type("faultlab client new set")
    reader.type("faultlab client check scenario.yaml --client client.py")
    (reader.folder / "client.py").write_text(blocks("your-own-client.md", "python")[0])
    reader.type("faultlab run scenario.yaml --client client.py")
    reader.type(
        "faultlab run redis-sentinel-split-brain --client examples/clients/redis_set.py --set speaks=client "
        "--set port=6379 --set load.workload=set --set load.mix=null"
    )
    assert last_verdict(reader)["lostWrites"] > 0


def test_your_own_lock(reader: Reader) -> None:
    reader.type("faultlab client new lock")
    reader.type("faultlab client check my_lock.py")
    (reader.folder / "my_lock.py").write_text(blocks("own-lock.md", "python")[0])
    reader.type("faultlab run lock-showdown --client my_lock.py", exits=1)  # It has no fencing token.


def test_published_findings(reader: Reader) -> None:
    reader.type("faultlab run mysql-lost-update --alternatives")
    verdicts = reader.folder.glob("results/mysql-lost-update-*/1-*/verdict.json")
    assert "P4 (lost update)" in next(verdicts).read_text()
    reader.type("faultlab scenarios show mysql-lost-update > mine.yaml")
    reader.type("faultlab run mine.yaml --client examples/clients/mysql_list_append.py")
    assert last_verdict(reader)["programs"] == {"mysql": "mysql:8.4.2"}


def test_a_python_service(reader: Reader) -> None:
    reader.type("faultlab images add bookshop:1.0 examples/bookshop/service")
    start_with_kubectl(reader)
    reader.type("faultlab apply -f examples/bookshop/bookshop.yaml")
    reader.type("faultlab get pods -n bookshop")
    reader.type(
        "faultlab run examples/bookshop/scenario.yaml --locustfile examples/bookshop/load/locustfile.py "
        "--junit junit.xml"
    )
    tables = json.dumps(last_verdict(reader)["tables"])
    assert "GET /books" in tables
    assert "POST /quotes" in tables
    assert "GET /docs" not in tables
    junit = ElementTree.parse(reader.folder / "junit.xml")
    assert len(junit.findall(".//testcase")) >= 3
    assert not junit.findall(".//failure") + junit.findall(".//error")
    reader.type("kubectl rollout restart deployment/web -n bookshop")
    reader.shell("kubectl rollout status deployment/web -n bookshop --timeout 120s")
    reader.type("faultlab delete namespace bookshop")
    reader.type("faultlab images remove bookshop:1.0")
    reader.type("faultlab down")


def test_auditing_a_service(reader: Reader) -> None:
    reader.type(
        "faultlab run examples/audits/payments.yaml --locustfile examples/audits/payments.py", exits=1
    )
    assert "orders were charged twice" in last_verdict(reader)["headline"][0]
    reader.type(
        "faultlab run examples/audits/payments.yaml --locustfile examples/audits/payments.py "
        "--set env.IDEMPOTENT=yes"
    )
    reader.type("faultlab run examples/audits/jobs.yaml --locustfile examples/audits/jobs.py", exits=1)
    assert "jobs were never done" in last_verdict(reader)["headline"][0]
    reader.type(
        "faultlab run examples/audits/jobs.yaml --locustfile examples/audits/jobs.py --set env.ACK=late"
    )


def test_a_uv_workspace_can_be_installed(reader: Reader) -> None:
    member = reader.folder / "workspace" / "member"
    member.mkdir(parents=True)
    (member.parent / "pyproject.toml").write_text('[tool.uv.workspace]\nmembers = ["member"]\n')
    (member / "pyproject.toml").write_text(
        '[project]\nname = "member"\nversion = "1"\ndependencies = ["six"]\n'
        '[build-system]\nrequires = ["setuptools"]\nbuild-backend = "setuptools.build_meta"\n'
    )
    reader.enter(member.parent)
    reader.shell("uv lock")
    assert "with no packages" not in reader.shell("faultlab images add workspace .")


def test_a_loads_secrets(reader: Reader) -> None:
    start_with_kubectl(reader)
    scenario = yaml.safe_load((ROOT / "tests/e2e/scenarios/frozen-service.yaml").read_text())
    code = scenario["spec"]["load"].pop("locustfile")["inline"]
    scenario["spec"]["expect"] = [{"check": "errorRate", "during": "before", "atMost": "0.02"}]
    reader.save("scenario.yaml", scenario)
    needs_token = "import os\nassert len(os.environ['API_TOKEN']) == 12\n"
    (reader.folder / "locustfile.py").write_text(needs_token + code.replace("/missing", "/doc/"))
    (reader.folder / ".env").write_text("API_TOKEN=marker-token\n")
    reader.type("kubectl create secret generic shop-load --from-env-file=.env")
    reader.type("kubectl label secret shop-load faultlab.dev/load=enabled")
    reader.type("faultlab run scenario.yaml --locustfile locustfile.py --secret shop-load")
    assert "marker-token" not in json.dumps(last_verdict(reader))


def test_finding_things(reader: Reader) -> None:
    assert "Raft" in reader.type("faultlab docs raft")
    assert "two-phase-commit-blocks" in reader.type("faultlab scenarios 2pc")
    assert "raft-clock-lease" in reader.type("faultlab scenarios clock lease")
    assert yaml.safe_load(reader.type("faultlab scenarios show cap"))["metadata"]["name"] == "cap"


def test_changing_a_scenario(reader: Reader) -> None:
    assert "PASS" in reader.type("faultlab run raft-leader-partition")
    reader.type("faultlab run raft-leader-partition --set preVote=false --set load.users=50")
    assert last_verdict(reader)["settings"]["load"]["users"] == 50


def test_alternatives(reader: Reader) -> None:
    skip_without_shaping()
    reader.type("faultlab run pacelc --alternatives")
    assert len(list(reader.folder.glob("results/**/verdict.json"))) == 4


def test_looking_inside(reader: Reader) -> None:
    reader.type("faultlab run raft-leader-partition --keep")
    assert "OK" in reader.type("faultlab connect demo SET greeting hello")
    assert reader.type("faultlab exec demo-0 -- ls")
    reader.type("faultlab delete scenario raft-leader-partition")
    reader.type("faultlab down")


def test_in_ci(reader: Reader) -> None:
    reader.type("faultlab run raft-leader-partition --junit junit.xml --summary summary.md")
    assert ElementTree.parse(reader.folder / "junit.xml").findall(".//testcase")
    assert "Pass" in (reader.folder / "summary.md").read_text()


def test_your_own_service_in_ci(reader: Reader) -> None:
    reader.shell(blocks("ci.md", "sh")[0])
    assert ElementTree.parse(reader.folder / "junit.xml").findall(".//testcase")
    assert not reader.lab.processes()


def test_kubectl_in_the_embedded_world(reader: Reader) -> None:
    start_with_kubectl(reader)
    reader.type("faultlab scenarios show raft-leader-partition | kubectl apply -f -")
    with reader.leave_running("kubectl get scenarios -w") as output:
        row = wait_until(lambda: re.search(r"Done +(\w+)", output.read_text()), "a verdict", 240)
    assert row[1] == "Pass"
    reader.type("kubectl get events -A --field-selector reason=Unsupported")
    reader.type("faultlab images list")


def test_the_page(reader: Reader) -> None:
    (address,) = set(re.findall(r"(http://127\.0\.0\.1:\d+/)", reader.type("faultlab up")))
    with urllib.request.urlopen(address, timeout=30) as answer:
        assert b"Faultlab" in answer.read()


def test_the_highest_rate(reader: Reader) -> None:
    assert "PASS" in reader.type("faultlab run raft-limit")
    assert last_verdict(reader)["limit"]["rate"]
    (reader.folder / "limit.yaml").write_text(blocks("highest-rate.md", "yaml")[0])
    assert "PASS" in reader.type("faultlab run limit.yaml")


def test_the_highest_rate_of_a_store_that_is_running(reader: Reader) -> None:
    start_with_kubectl(reader)
    reader.save("redis.yaml", yaml.safe_load(blocks("your-own-store.md", "yaml")[0])["spec"]["systems"][0])
    reader.shell("kubectl create namespace mine; faultlab apply -f redis.yaml -n mine")
    await_ready(reader, "mine", 1)
    scenario, own = map(yaml.safe_load, blocks("highest-rate.md", "yaml"))
    scenario["spec"]["systems"] = own["systems"]
    scenario["spec"]["load"] |= own["load"]
    reader.save("limit.yaml", scenario)
    mine = {"NAMESPACE": "mine"}
    reader.type("kubectl label namespace NAMESPACE faultlab.dev/chaos=enabled", instead=mine)
    reader.type("faultlab run limit.yaml -n NAMESPACE", instead=mine)
    assert last_verdict(reader)["limit"]["rate"]


def test_a_run_keeps_locusts_report_and_its_seconds(reader: Reader) -> None:
    reader.type("faultlab run raft-leader-partition")
    assert {"locust.html", "seconds.csv"} <= {file.name for file in reader.folder.glob("results/*/*")}


def test_a_locust_file_on_a_store(reader: Reader) -> None:
    command = "faultlab run examples/redis-py/scenario.yaml --locustfile examples/redis-py/locustfile.py"
    assert "PASS" in reader.type(command)


def test_an_incident_in_phases(reader: Reader) -> None:
    assert "PASS" in reader.type("faultlab run incident --alternatives")


def test_a_long_run(reader: Reader) -> None:
    reader.type("faultlab up")
    reader.type("faultlab run raft-leader-partition --set settle=4h --set timeout=5h", instead={"4h": "4s"})
    reader.type("faultlab report NAME --out night", instead={"NAME": "raft-leader-partition"})
    assert "PASS" in reader.type("faultlab judge night")


def test_a_nemesis_with_overlapping_faults(reader: Reader) -> None:
    reader.type(
        "faultlab run nemesis-raft --set nemesis.overlap=true --set 'nemesis.targets=[minority,majority,all]'"
    )
    assert last_verdict(reader)["faults"]


def test_a_nemesis_for_a_night(reader: Reader) -> None:
    (command,) = blocks("nemesis.md", "sh")
    assert "duration=8h" in command
    reader.shell(command.replace("duration=8h", "duration=2m"))
    assert last_verdict(reader)["faults"]


def test_a_lock(reader: Reader) -> None:
    script = reader.folder / "report.sh"
    script.write_text("#!/bin/sh\necho reported\n")
    script.chmod(0o755)
    with ExitStack() as servers:
        hosts = {}
        for name, port in zip("abc", free_ports(3), strict=True):
            servers.enter_context(redis(port, reader.folder))
            hosts[f"{name}:6379"] = f"127.0.0.1:{port}"
        command = "faultlab lock --backend redlock://a:6379,b:6379,c:6379 nightly-report -- ./report.sh"
        assert "reported" in reader.type(command, instead=hosts)


def test_witnessing_two_pods(reader: Reader) -> None:
    skip_without_shaping()
    reader.type("faultlab up")
    (reader.folder / "demo.yaml").write_text(blocks("chaos-mesh.md", "yaml")[0])
    reader.type("faultlab apply -f demo.yaml")
    reader.type("faultlab get networkfault demo")
    wait_until(lambda: reader.lab.status_of("NetworkFault", "demo").get("observedAt"), "it acts", 120)
    command = "faultlab witness demo-0 demo-1 --delay 100ms"
    assert "confirmed" in reader.type(command)
    assert "mismatch" in reader.type(command, instead={"100ms": "300ms"}, exits=1)


def start_shop(reader: Reader) -> None:
    reader.type("faultlab up")
    reader.lab.make_namespace("shop", {"faultlab.dev/chaos": "enabled"})
    reader.save("shop.yaml", *shop_manifests())
    reader.shell("faultlab apply -f shop.yaml -n shop")
    await_ready(reader, "shop", 4)


def chaos_mesh(kind: str, name: str, spec: dict) -> dict:
    return {
        "apiVersion": CHAOS_MESH,
        "kind": kind,
        "metadata": {"name": name, "namespace": "shop"},
        "spec": spec,
    }


NETWORK_CHAOS_DEFINITION = yaml.safe_load("""
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: networkchaos.chaos-mesh.org}
spec:
  group: chaos-mesh.org
  scope: Namespaced
  names: {kind: NetworkChaos, plural: networkchaos, singular: networkchaos}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
""")


def test_converting_and_witnessing_experiments(reader: Reader) -> None:
    skip_without_shaping()
    start_shop(reader)
    slow = chaos_mesh("NetworkChaos", "slow", STOCK | DELAY | {"target": WEB, "duration": "10m"})
    reader.save("experiments/slow.yaml", slow)
    reader.save("chaos.yaml", slow)
    reader.type("faultlab convert chaos-mesh experiments/ > faults.yaml")
    reader.type("faultlab apply -f faults.yaml")
    wait_until(lambda: reader.lab.status_of("NetworkFault", "slow", "shop").get("observedAt"), "it acts", 120)
    assert "confirmed" in reader.type("faultlab witness experiments/").lower()
    assert "confirmed" in reader.type("faultlab witness chaos.yaml").lower()
    reader.save("definition.yaml", NETWORK_CHAOS_DEFINITION)
    reader.shell("faultlab apply -f definition.yaml; faultlab apply -f chaos.yaml")
    assert "confirmed" in reader.type("faultlab witness networkchaos/slow -n shop").lower()


def test_converting_a_workflow(reader: Reader) -> None:
    skip_without_shaping()
    start_shop(reader)
    step = {"name": "slow", "templateType": "NetworkChaos", "deadline": "8s"}
    step["networkChaos"] = WEB | DELAY
    reader.save("workflow.yaml", chaos_mesh("Workflow", "flow", {"entry": "slow", "templates": [step]}))
    reader.type("faultlab convert chaos-mesh workflow.yaml --system ExistingSystem/shop > scenario.yaml")
    reader.type("faultlab run scenario.yaml")
    (reader.folder / "locustfile.py").write_text(
        "from locust import HttpUser, constant, task\n"
        "class Visitor(HttpUser):\n"
        "    wait_time = constant(0.1)\n"
        "    @task\n"
        "    def look(self): self.client.get('/', name='mine')\n"
    )
    reader.type("faultlab run scenario.yaml --locustfile locustfile.py")
    assert "GET mine" in json.dumps(last_verdict(reader)["tables"])


def test_installing_the_plugin(reader: Reader) -> None:
    (reader.folder / "faultlab").symlink_to(ROOT)
    reader.shell(f"{sys.executable} -m venv project")
    reader.environment["PATH"] = f"{reader.folder}/project/bin:/usr/bin:/bin:/usr/sbin:/sbin"
    reader.type("pip install ./faultlab pytest")
    save_examples("ci.md", reader.folder)
    assert "1 passed" in reader.shell("pytest test_chaos.py -k test_survives")


def test_the_step_for_github(reader: Reader) -> None:
    (reader.folder / "faultlab").symlink_to(ROOT)
    (step,) = (candidate for candidate in yaml.safe_load(blocks("ci.md", "yaml")[0]) if "run" in candidate)
    summary = reader.folder / "summary.md"
    reader.environment |= {"RUNNER_TEMP": str(reader.folder), "GITHUB_STEP_SUMMARY": str(summary)}
    # A test does not change the machine's kernel settings.
    reader.shell("\n".join(line for line in step["run"].splitlines() if not line.startswith("sudo sysctl")))
    assert "Pass" in summary.read_text()
    assert (reader.folder / "results" / "junit.xml").is_file()


def test_the_probe_for_chaos_toolkit(reader: Reader) -> None:
    save_examples("ci.md", reader.folder)
    installed = {"chaos run": "uv tool run --from chaostoolkit chaos --no-version-check run"}
    reader.type("chaos run --hypothesis-strategy after-method-only experiment.yaml", instead=installed)
    journal = json.loads((reader.folder / "journal.json").read_text())
    assert journal["steady_states"]["after"]["steady_state_met"]
