"""The operator as a process: kopf and all, against the embedded API."""

import asyncio
import math
import os
import signal
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio
import yaml

from faultlab import __version__
from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_operator.core.settings import Settings
from faultlab_operator.kube.shared_key import extract_key_text

from tests.support.free_ports import free_ports
from tests.support.platforms import needs_linux
from tests.support.polling import MAX_WAIT_S, until
from tests.unit.operator.lab import NAMESPACE, TOKEN, find, resource_of, serving

pytestmark = pytest.mark.slow

REST_MIB = 150
SCRIPT = ("faultlab_operator.main",)
KOPF_RUN = ("kopf", "run", "--module", "faultlab_operator.handlers", "--all-namespaces")

in_the_modules_loop = pytest.mark.asyncio(loop_scope="module")


class Process:
    """`faultlab-operator` with its registry."""

    def __init__(self, registry: Any, process: asyncio.subprocess.Process, port: int) -> None:
        self.registry, self.process, self.port = registry, process, port

    def cluster(self, **spec: Any) -> None:
        self.registry.create(
            resource_of("RaftCluster"), {"metadata": {"name": "demo", "namespace": NAMESPACE}, "spec": spec}
        )

    def find(self, kind: str, name: str) -> Any:
        return find(self.registry, kind, name)

    def ready_reason(self) -> str | None:
        conditions = ((self.find("RaftCluster", "demo") or {}).get("status") or {}).get("conditions") or []
        return next((condition["reason"] for condition in conditions if condition["type"] == "Ready"), None)

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def resident_mib(self) -> float:
        pages = int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20


@asynccontextmanager
async def running(directory: Path, program: tuple[str, ...] = SCRIPT) -> AsyncIterator[Process]:
    port, locust_port = free_ports(2)
    async with serving() as (registry, address):
        kubeconfig = directory / "kubeconfig"
        named = {"name": "lab"}
        kubeconfig.write_text(
            yaml.safe_dump(
                {
                    "current-context": "lab",
                    "contexts": [{**named, "context": {"cluster": "lab", "user": "lab"}}],
                    "clusters": [{**named, "cluster": {"server": address}}],
                    "users": [{**named, "user": {"token": TOKEN}}],
                }
            )
        )
        environment = {key: value for key, value in os.environ.items() if not key.startswith("KUBERNETES_")}
        environment |= {
            "KUBECONFIG": str(kubeconfig),
            "FAULTLAB_HTTP_PORT": str(port),
            "FAULTLAB_LOCUST_PORT": str(locust_port),
            "FAULTLAB_DATA_DIR": str(directory / "data"),
            "POD_NAME": "operator",
            "POD_UID": "1",
            "POD_NAMESPACE": NAMESPACE,
        }
        with (directory / "operator.log").open("wb") as log:
            process = await asyncio.create_subprocess_exec(
                sys.executable, "-m", *program, env=environment, stdout=log, stderr=log
            )
        try:
            serves = lambda: b"serving" in (directory / "operator.log").read_bytes()  # noqa: E731
            await until(lambda: serves() or process.returncode is not None, within_s=60)
            assert process.returncode is None, "the operator ended at once"
            yield Process(registry, process, port)
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()
            sys.stdout.write((directory / "operator.log").read_text())


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def started(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Process]:
    async with running(tmp_path_factory.mktemp("operator")) as process:
        yield process


@pytest_asyncio.fixture(loop_scope="module")
async def operator(started: Process) -> AsyncIterator[Process]:
    """An operator that all tests share which leave it running. After each test it has no cluster."""
    yield started
    if started.find("RaftCluster", "demo") is not None:
        started.registry.delete(resource_of("RaftCluster"), NAMESPACE, "demo")


@pytest_asyncio.fixture(loop_scope="module")
async def own_operator(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Process]:
    """An operator that the test may end."""
    async with running(tmp_path, getattr(request, "param", SCRIPT)) as process:
        yield process


@in_the_modules_loop
async def test_kopf_brings_changes_and_leaves_no_trace_on_objects(operator: Process) -> None:
    operator.cluster(replicas=3)
    await until(lambda: operator.find("StatefulSet", "demo"), within_s=20)
    await until(lambda: operator.ready_reason() == "MembersNotReady", within_s=20)
    metadata = operator.find("RaftCluster", "demo")["metadata"]
    assert not metadata.get("finalizers")
    assert not metadata.get("annotations")


@in_the_modules_loop
async def test_a_bad_spec_is_refused(operator: Process) -> None:
    operator.cluster(resources={"requests": {"memory": "1Gi"}, "limits": {"memory": "512Mi"}})
    await until(lambda: operator.ready_reason() == "InvalidSpec", within_s=20)


@in_the_modules_loop
async def test_it_answers_that_it_is_healthy(operator: Process) -> None:
    async with (
        aiohttp.ClientSession() as http,
        http.get(f"http://127.0.0.1:{operator.port}/healthz") as response,
    ):
        assert response.status == 200


@in_the_modules_loop
async def test_it_makes_the_agents_key_and_a_token_that_is_unrelated(operator: Process) -> None:
    async def ask(secret: str) -> int:
        key = extract_key_text(operator.find("Secret", secret) or {}) or ""
        async with (
            aiohttp.ClientSession(headers={TOKEN_HEADER: key}) as http,
            http.get(f"http://127.0.0.1:{operator.port}/v1/runs") as response,
        ):
            return response.status

    await until(lambda: ask("faultlab-token"), holds=lambda status: status == 200)
    assert operator.find("Secret", "faultlab-agent")["data"]["key"]
    assert await ask("faultlab-agent") == 403


@in_the_modules_loop
@pytest.mark.parametrize("own_operator", [SCRIPT, KOPF_RUN], ids=["script", "kopf-run"], indirect=True)
async def test_it_ends_after_sigterm_and_holds_the_lock_until_then(own_operator: Process) -> None:
    """benchmarks/startup.py measures how long the end takes."""
    own_operator.cluster(replicas=1)
    await until(lambda: own_operator.find("StatefulSet", "demo"))
    lease = own_operator.registry.get(resource_of("Lease"), NAMESPACE, "faultlab-operator")
    assert lease["spec"]["holderIdentity"] == "operator_1"
    own_operator.process.send_signal(signal.SIGTERM)
    assert await asyncio.wait_for(own_operator.process.wait(), MAX_WAIT_S) == 0
    lease = own_operator.registry.get(resource_of("Lease"), NAMESPACE, "faultlab-operator")
    assert not lease["spec"].get("holderIdentity")


@in_the_modules_loop
async def test_it_ends_when_another_operator_has_taken_the_lock(
    own_operator: Process, tmp_path: Path
) -> None:
    taken = {"spec": {"holderIdentity": "somebody else"}}
    own_operator.registry.patch(resource_of("Lease"), NAMESPACE, "faultlab-operator", taken)
    assert await asyncio.wait_for(own_operator.process.wait(), MAX_WAIT_S) == 1
    lease = own_operator.registry.get(resource_of("Lease"), NAMESPACE, "faultlab-operator")
    assert lease["spec"]["holderIdentity"] == "somebody else"
    log = (tmp_path / "operator.log").read_text()
    assert "somebody else" in log
    assert "Traceback" not in log


@needs_linux
@in_the_modules_loop
async def test_at_rest_it_is_small_and_quiet(operator: Process) -> None:
    samples: list[tuple[float, float]] = []

    def cpu_s_of_the_last_five_seconds() -> float:
        now, used_s = time.monotonic(), operator.cpu_s()
        samples.append((now, used_s))
        return min((used_s - earlier_s for at, earlier_s in samples if at <= now - 5), default=math.inf)

    # When its start is over depends on the machine. An operator that never rests has no such five seconds.
    await until(cpu_s_of_the_last_five_seconds, "under 1 % of a core", holds=lambda used_s: used_s < 0.05)
    assert operator.resident_mib() < REST_MIB


def test_settings_come_from_the_environment() -> None:
    settings = Settings.from_environment(
        {
            "POD_NAMESPACE": "system",
            "POD_NAME": "operator",
            "POD_UID": "1",
            "FAULTLAB_NAMESPACES": "a,b",
            "FAULTLAB_IMAGE": "image:1",
            "FAULTLAB_WORLD": "embedded",
            "FAULTLAB_PAGES_URL": "http://127.0.0.1:1/",
            "FAULTLAB_HTTP_PORT": "81",
        }
    )
    assert (settings.namespace, settings.watch_namespaces) == ("system", ("a", "b"))
    assert settings.identity == "operator_1"
    assert (settings.image, settings.world) == ("image:1", "embedded")
    assert (settings.pages_url, settings.http_port) == ("http://127.0.0.1:1", 81)


def test_defaults_apply_to_omitted_settings() -> None:
    settings = Settings.from_environment({})
    assert settings.image == f"faultlab/faultlab:{__version__}"
    assert settings.http_port == 8080
    assert settings.watch_namespaces == ()
    assert settings.identity != Settings.from_environment({}).identity
