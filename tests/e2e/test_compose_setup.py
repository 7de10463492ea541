"""`--setup` prepares each fresh copy, also for a service that exits until it is migrated."""

from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import Lab

WEB = """
import http.server, os, sqlite3
sqlite3.connect("/data/shop.db").execute("select * from jars")
os.chdir("/data")
http.server.ThreadingHTTPServer(("", 8000), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
MIGRATION = (
    """python -c "import sqlite3; sqlite3.connect('/data/shop.db').execute('create table jars(name)')" """
)


@pytest.mark.e2e
@pytest.mark.soak
@pytest.mark.also_on_kind
@pytest.mark.usefixtures("enforced_policies")
@pytest.mark.timeout(600)
def test_a_service_that_needs_its_tables_starts_only_with_the_setup(world_lab: Lab, tmp_path: Path) -> None:
    web = {
        "image": "python:3.15-slim",
        "command": ["python", "-c", WEB],
        "ports": ["8000:8000"],
        "volumes": ["data:/data"],
        "stop_grace_period": "1s",
    }
    file = tmp_path / "compose.yaml"
    file.write_text(yaml.safe_dump({"services": {"web": web}, "volumes": {"data": {}}}))
    arguments = ("find", str(file), "--budget=30s", f"--continue={tmp_path / 'found'}")

    refusal = world_lab.faultlab(*arguments, timeout_s=200)
    assert "last exit code 1" in refusal.stderr
    assert "no such table: jars" in refusal.stderr
    assert "--setup 'web: COMMAND'" in refusal.stderr

    setup = (f"--setup=web: {MIGRATION}", "--setup=web: echo jam > /data/seeded.html")
    search = world_lab.faultlab(*arguments, *setup, timeout_s=300)
    assert "/seeded.html" in search.stdout, search.stdout + search.stderr
