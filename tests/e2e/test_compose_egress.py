"""Work that leaves a copy stops the command. The outside is a server of the test in another namespace."""

import json
from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import Lab
from tests.e2e.test_external_hosts import IMAGE, SERVER, server_pod
from tests.support.polling import wait_until

OTHER = "t-egress-other"
COPY = "t-egress-copy"
WEB = """
import http.server, os, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    count = 0
    def do_GET(self):
        Handler.count += 1
        if Handler.count > int(os.environ["QUIET_REQUESTS"]):
            urllib.request.urlopen("http://{address}:8080/", timeout=1).close()
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""


@pytest.mark.e2e
@pytest.mark.soak
@pytest.mark.timeout(600)
@pytest.mark.parametrize("quiet_requests", [1, 150], ids=["in-the-trial", "in-a-run"])
def test_an_address_in_code_stops_the_search(world_lab: Lab, tmp_path: Path, quiet_requests: int) -> None:
    """Not on kind, whose network plugin may enforce the NetworkPolicy, so that no work leaves."""
    lab = world_lab
    other = f"{OTHER}-{quiet_requests}"
    copy = f"{COPY}-{quiet_requests}"
    lab.make_namespace(other, {})
    try:
        lab.put(other, server_pod("orders", SERVER))
        wait_until(lambda: lab.holds("Pod", "orders", "Ready", other), "the server is up", 120)
        address = lab.objects("pods", other)[0]["status"]["podIP"]
        (tmp_path / "code").mkdir()
        (tmp_path / "code" / "web.py").write_text(WEB.format(address=address))
        web = {
            "image": IMAGE,
            "command": ["python", "/code/web.py"],
            "environment": {"QUIET_REQUESTS": str(quiet_requests)},
            "volumes": ["./code:/code:ro"],
            "ports": ["8000:8000"],
            "stop_grace_period": "1s",
        }
        (tmp_path / "compose.yaml").write_text(yaml.safe_dump({"services": {"web": web}}))
        options = ("-n", copy, f"--out={tmp_path / 'found'}", "--budget=3m")
        search = lab.faultlab("find", str(tmp_path / "compose.yaml"), *options, timeout_s=400)
        assert search.returncode == 2, search.stdout + search.stderr
        assert all(word in search.stderr for word in ("web", address, "8080", "--allow-outside"))
        if quiet_requests > 1:
            results = json.loads((tmp_path / "found" / "find.json").read_text())
            assert (results["state"], address in results["stopped"]) == ("stopped", True)
        wait_until(lambda: not lab.object("namespaces", copy), "the copy is removed", 60)
    finally:
        lab.begin_to_delete_namespace(other)
