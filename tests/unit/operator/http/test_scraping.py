"""The scrape targets that a Prometheus outside of the pods' network is given, and what it gets from them."""

import asyncio
import dataclasses
import re
import shutil
import sys
import textwrap
from asyncio.subprocess import DEVNULL, PIPE
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import pytest
import pytest_asyncio
import yaml
from aiohttp import web

from faultlab.contract.ports import ADMIN_PORT

from tests.support import ROOT
from tests.support.platforms import needs_linux
from tests.support.polling import until
from tests.unit.operator.http.pages_lab import Lab, serving
from tests.unit.workloads.load.stores import free_ports

pytestmark = needs_linux

MEMBER, GONE, STRANGER = "127.77.5.1", "127.77.5.2", "127.77.5.3"


def pod(name: str, address: str, labels: dict[str, str], port: str = "admin", **spec: Any) -> dict[str, Any]:
    return {
        "kind": "Pod",
        "metadata": {"namespace": "faultlab-system" if spec else "lab", "name": name, "labels": labels},
        "spec": {"containers": [{"ports": [{"name": port}]}], **spec},
        "status": {"podIP": address},
    }


@pytest_asyncio.fixture
async def page(lab: Lab) -> AsyncIterator[aiohttp.ClientSession]:
    """The pages of a lab with a member that answers, one that is gone, an agent, and two without metrics."""
    of_demo = {"app.kubernetes.io/managed-by": "faultlab", "app.kubernetes.io/instance": "demo"}
    for obj in (
        pod("demo-0", MEMBER, of_demo),
        pod("demo-1", GONE, of_demo),
        pod("demo-load", MEMBER, of_demo, "locust"),
        pod("stranger", STRANGER, {"app.kubernetes.io/managed-by": "somebody"}),
        pod("agent-x", GONE, {"app.kubernetes.io/name": "faultlab-agent"}, nodeName="n1"),
    ):
        lab.cache.put(obj)

    async def metrics(_request: web.Request) -> web.Response:
        return web.Response(
            body=b"faultlab_raft_term 3\n", headers={"Content-Type": "text/plain; version=0.0.4"}
        )

    app = web.Application()
    app.router.add_get("/metrics", metrics)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, MEMBER, ADMIN_PORT, reuse_address=True).start()
    async with aiohttp.ClientSession() as http:
        lab.services = dataclasses.replace(lab.services, http=http)
        async with serving(lab) as (session, _):
            yield session
    await runner.cleanup()


async def test_members_and_agents_are_found_at_the_address_that_was_asked(
    page: aiohttp.ClientSession,
) -> None:
    answer = await page.get("/v1/metrics/targets", headers={"X-Forwarded-Host": "127.0.0.1:8088"})
    found = await answer.json()
    assert {address for group in found for address in group["targets"]} == {"127.0.0.1:8088"}
    labels = {group["labels"].pop("instance"): group["labels"] for group in found}
    assert labels["operator"] == {"__metrics_path__": "/metrics"}
    member = {"namespace": "lab", "pod": "demo-0", "system": "demo"}
    assert labels["demo-0"] == {"__metrics_path__": "/v1/metrics/lab/demo-0", **member}
    assert (labels["agent-x"]["namespace"], labels["agent-x"]["node"]) == ("faultlab-system", "n1")
    assert labels.keys() == {"operator", "demo-0", "demo-1", "agent-x"}


async def test_a_member_says_what_it_says_itself(page: aiohttp.ClientSession) -> None:
    answer = await page.get("/v1/metrics/lab/demo-0")
    assert (answer.status, await answer.text()) == (200, "faultlab_raft_term 3\n")
    assert answer.headers["Content-Type"] == "text/plain; version=0.0.4"


async def test_who_is_down_is_down_and_no_other_pod_is_reached(page: aiohttp.ClientSession) -> None:
    gone = await page.get("/v1/metrics/lab/demo-1")
    assert gone.status == 502
    assert "demo-1 does not answer" in await gone.text()
    for other in ("stranger", "demo-load", "nobody"):
        assert (await page.get(f"/v1/metrics/lab/{other}")).status == 404


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("prometheus") is None, reason="no prometheus on the PATH (Debian has it)")
async def test_prometheus_finds_all_by_the_lines_that_the_docs_give_and_a_dashboard_shows_it(
    page: aiohttp.ClientSession, tmp_path: Path
) -> None:
    docs = (ROOT / "docs/reference/metrics.md").read_text()
    found = re.search(r"^    rule_files:.*(?:\n    .*)+", docs, re.M)
    assert found
    config = yaml.safe_load(textwrap.dedent(found[0]))
    config["rule_files"] = [str(ROOT / rule_file) for rule_file in config["rule_files"]]
    (scrape,) = config["scrape_configs"]
    scrape["scrape_interval"] = "1s"  # not to wait for
    (discovery,) = scrape["http_sd_configs"]
    discovery["url"] = str((await page.get(urlsplit(discovery["url"]).path)).url)
    (tmp_path / "prometheus.yml").write_text(yaml.safe_dump(config))
    (port,) = free_ports(1)
    options = (
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        f"--web.listen-address=127.0.0.1:{port}",
    )
    process = await asyncio.create_subprocess_exec("prometheus", *options, cwd=tmp_path, stderr=DEVNULL)
    try:
        async with aiohttp.ClientSession(f"http://127.0.0.1:{port}") as prometheus:

            async def scraped() -> dict[str, str] | None:
                try:
                    answer = await prometheus.get("/api/v1/targets?state=active")
                    targets = (await answer.json())["data"]["activeTargets"]
                except aiohttp.ClientError, KeyError:
                    return None
                health = {target["labels"]["instance"]: target["health"] for target in targets}
                return None if "unknown" in health.values() else health

            assert await until(scraped) == {
                "operator": "up",
                "demo-0": "up",
                "demo-1": "down",
                "agent-x": "down",
            }
            answer = await prometheus.get("/api/v1/query?query=faultlab_raft_term")
            (series,) = (await answer.json())["data"]["result"]
            assert (series["metric"]["system"], series["value"][1]) == ("demo", "3")
        tool = await asyncio.create_subprocess_exec(
            sys.executable, ROOT / "tools" / "dashboards.py", f"http://127.0.0.1:{port}", "raft", stdout=PIPE
        )
        output = (await tool.communicate())[0].decode()
        assert re.search(r"^  Term +demo-0 +3 to +3, last +3 none$", output, re.M), output
        assert re.search(r"^  Write-ahead log +nothing$", output, re.M), output
        assert tool.returncode == 1
    finally:
        process.terminate()
        await process.wait()
