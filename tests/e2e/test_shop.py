"""Follows the manual: the example shop's weaknesses are found, and the mended shop passes."""

import json
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.lab import ROOT, Lab
from tests.e2e.reader import Reader
from tests.support.kernel import skip_without_shaping
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e
SHOP = ROOT / "examples" / "shop"
PAGE = (ROOT / "docs" / "your-own-service.md").read_text()
WEAKNESSES = [
    ("cut-cache", "errorRate", "timeout"),
    ("restart-web", "errorRate", "connection"),
    ("kill-web", "errorRate", "connection"),
    ("kill-database", "recovered", "503"),
]
"""The scenario that finds each, the check that fails, and a word of its evidence."""
ASK_STORES = r"""
import socket
for address, request in (("cache", 6379), b"PING\r\n"), (("database", 5432), b"\0\0\0\x08\x04\xd2\x16\x2f"):
    connection = socket.create_connection(address, 3)
    connection.sendall(request)
    assert connection.recv(1)
"""
"""The second request asks PostgreSQL whether it speaks TLS."""


def listens(lab: Lab, namespace: str) -> bool:
    """The weak shop has no readiness probe, so its pod's status does not say."""
    pods = lab.objects("pods", namespace, "app=web")
    logs = (lab.faultlab("logs", pod["metadata"]["name"], "-n", namespace) for pod in pods)
    return any("listening" in log.stdout for log in logs)


def proof(run: Path, check: str) -> str:
    """The evidence of a check that failed."""
    verdict: dict[str, Any] = json.loads((run / "verdict.json").read_text())
    (failed,) = (
        record for record in verdict["checks"] if (record["check"], record["result"]) == (check, "fail")
    )
    return json.dumps(failed["evidence"])


class Visitor:
    """Runs the page's commands, with a namespace of its own in place of `shop`."""

    def __init__(self, lab: Lab, namespace: str, folder: Path) -> None:
        self._lab, self._namespace, self._folder = lab, namespace, folder
        self._scenarios = folder / "scenarios.yaml"

    def apply(self, name: str) -> None:
        assert f"    faultlab apply -f examples/shop/{name}\n" in PAGE
        documents = list(yaml.safe_load_all((SHOP / name).read_text()))
        for document in documents:
            document["metadata"]["name" if document["kind"] == "Namespace" else "namespace"] = self._namespace
        applied = self._lab.apply(self._folder, self._namespace, *documents)
        assert applied.returncode == 0, applied.stderr

    def begin(self) -> None:
        self.apply("shop.yaml")
        tried = self._lab.faultlab(
            "try", self._namespace, "--allow-data-loss", "--optional=cache", "--out", str(self._scenarios)
        )
        assert "faultlab.dev/chaos=enabled" in tried.stdout, tried.stderr
        assert not self._lab.objects("scenarios", self._namespace)
        self.apply("allow-faults.yaml")
        wait_until(lambda: listens(self._lab, self._namespace), "the web server listens", 120)

    def find_until(self, out: Path, condition: Callable[[], bool], what: str) -> tuple[int, str]:
        """Begins or continues a search of the shop, and presses Ctrl-C once the condition holds."""
        arguments = ("--locustfile", str(SHOP / "locustfile.py"), "--continue", str(out), "--disposable=web")
        arguments += ("--set=expect=[{check: recovered, atMost: 10s}]",)  # The default takes 35 s a run.

        def is_due() -> bool:
            assert process.poll() is None, process.communicate()[0]
            return condition()

        wait_until(self.reaches_stores, "the stores answer", 120)
        with self._lab.begin("find", self._namespace, *arguments) as process:
            try:
                wait_until(is_due, what, 400)
            finally:
                process.send_signal(signal.SIGTERM)
            printed = process.communicate(timeout=60)[0]
        wait_until(self.reaches_stores, "the fault is healed", 90)
        assert not self._lab.objects("scenarios", self._namespace)
        return process.returncode, printed

    def reaches_stores(self) -> bool:
        """Returns whether the cache and the database answer a new connection from the web server's pod."""
        pod = self._lab.objects("pods", self._namespace, "app=web")[0]["metadata"]["name"]
        options = ("-n", self._namespace, *self._lab.cluster_options())
        return self._lab.faultlab("exec", pod, *options, "--", "python", "-c", ASK_STORES).returncode == 0


@pytest.fixture
def visitor(world_lab: Lab, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Visitor]:
    namespace = f"t-shop-{request.node.name[-20:].replace('_', '-').strip('-')}"
    try:
        yield Visitor(world_lab, namespace, tmp_path)
    finally:
        world_lab.begin_to_delete_namespace(namespace)


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_find_hands_back_a_failure_and_an_interruption_heals(visitor: Visitor, tmp_path: Path) -> None:
    skip_without_shaping()
    visitor.begin()
    out = tmp_path / "found"

    def has_finding_and_fault() -> bool:
        return (out / "found-1.yaml").exists() and not visitor.reaches_stores()

    code, printed = visitor.find_until(out, has_finding_and_fault, "a fault follows a finding")
    assert code == 1, printed
    results = json.loads((tmp_path / "found" / "find.json").read_text())
    links = {cell["target"] for cell in results["experiments"] if cell["shape"] == "reset"}
    assert links == {"web → cache", "web → database"}
    # The busier link comes first. Both have a weakness.
    (finding,) = results["findings"]
    shown = {"errorRate": "timeout", "recovered": "503"}[finding["check"]]
    assert shown in proof(tmp_path / "found" / "runs" / finding["run"], finding["check"])


@pytest.mark.soak
@pytest.mark.timeout(1500)
def test_a_reproducer_of_find_fails_until_the_shop_is_mended(world_lab: Lab, tmp_path: Path) -> None:
    skip_without_shaping()
    reader = Reader(world_lab, tmp_path)
    reader.type("faultlab examples")
    reader.type("faultlab apply -f examples/shop/shop.yaml")
    try:
        reader.type("faultlab apply -f examples/shop/allow-faults.yaml")
        wait_until(lambda: listens(world_lab, "shop"), "the web server listens", 120)
        printed = reader.type(
            "faultlab find shop --locustfile examples/shop/locustfile.py --disposable web --budget 6m",
            exits=1,
        )
        print(printed)
        repeat = printed.partition("Repeat it:")[2].splitlines()[0]
        reader.shell(repeat, exits=1)
        reader.type("faultlab apply -f examples/shop/mended.yaml")
        wait_until(lambda: is_mended(world_lab), "the new pods are ready", 240)
        reader.shell(repeat)
    finally:
        reader.type("faultlab delete namespace shop")


def is_mended(lab: Lab) -> bool:
    web = lab.status_of("deployment", "web", "shop")
    rolled_out = all(web.get(count) == 2 for count in ("replicas", "updatedReplicas", "readyReplicas"))
    database = lab.object("pod", "database-0", "shop") or {}
    is_new = bool(database) and "deletionTimestamp" not in database["metadata"]
    return rolled_out and is_new and lab.holds("pod", "database-0", "Ready", "shop")


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_four_weaknesses_are_found_and_mended(world_lab: Lab, tmp_path: Path) -> None:
    skip_without_shaping()
    reader = Reader(world_lab, tmp_path)
    run = "faultlab run shop-scenarios.yaml --locustfile examples/shop/locustfile.py"
    reader.type("faultlab apply -f examples/shop/shop.yaml")
    try:
        reader.type("faultlab get pods -n shop")
        reader.type("faultlab try shop --allow-data-loss --optional cache")
        reader.type("faultlab apply -f examples/shop/allow-faults.yaml")
        wait_until(lambda: listens(world_lab, "shop"), "the web server listens", 120)
        printed = reader.type(run, exits=1)
        verdicts = printed.partition("All scenarios:\n")[2].splitlines()[:7]
        assert len(verdicts) == 7, printed
        assert "".join(f"  {line}\n" for line in verdicts) in PAGE, printed
        for scenario, check, shown in WEAKNESSES:
            (folder,) = (tmp_path / "results").glob(f"{scenario}-*")
            assert shown in proof(folder, check)

        reader.type("faultlab apply -f examples/shop/mended.yaml")
        reader.type("faultlab delete pod database-0 -n shop")
        wait_until(lambda: is_mended(world_lab), "the new pods are ready", 240)
        reader.type(run)
    finally:
        reader.type("faultlab delete namespace shop")
