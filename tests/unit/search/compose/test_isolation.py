"""What a copy may reach. test_copy.py has the course of the proof."""

import http.server
import subprocess
import sys
import threading
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from faultlab_kube.label_selectors import matches_selector
from faultlab_search.compose import isolation
from faultlab_search.compose.translation import SERVICE_LABEL


@pytest.mark.parametrize(
    ("namespace", "labels", "is_admitted"),
    [
        ("copy", {SERVICE_LABEL: "db"}, True),
        ("copy", {isolation.LISTENER_LABEL: "any"}, False),
        ("lab", {"app.kubernetes.io/part-of": "faultlab"}, True),
        ("lab", {"app": "db"}, False),
        ("production", {"app.kubernetes.io/part-of": "faultlab"}, False),
    ],
)
def test_the_policy_admits_only_the_copy_dns_and_the_lab(namespace, labels, is_admitted) -> None:
    def matches(peer: dict) -> bool:
        scope = peer.get("namespaceSelector", {"matchLabels": {"kubernetes.io/metadata.name": "copy"}})
        is_in_scope = matches_selector(scope, {"kubernetes.io/metadata.name": namespace})
        return is_in_scope and matches_selector(peer["podSelector"], labels)

    pods, dns = isolation.build_egress_policy("lab")["spec"]["egress"]
    assert {entry["port"] for entry in dns["ports"]} == {53}
    assert any(map(matches, pods["to"])) == is_admitted


@pytest.mark.parametrize(
    ("namespace", "labels", "phase", "is_refused"),
    [
        ({"name": "shop"}, {}, "Running", True),
        ({"name": "shop"}, {SERVICE_LABEL: "db"}, "Pending", True),
        ({"name": "shop"}, {}, "Succeeded", False),
        ({"name": "shop", "deletionTimestamp": "2030-01-01T00:00:00Z"}, {}, "Running", False),
        ({"name": "shop", "labels": {isolation.COPY_LABEL: "compose"}}, {}, "Running", False),
        ({"name": "shop"}, {"faultlab.dev/scenario": "demo"}, "Running", False),
        ({"name": "shop"}, {"app.kubernetes.io/managed-by": "faultlab"}, "Running", False),
        ({"name": "lab"}, {}, "Running", False),
    ],
)
def test_the_embedded_world_refuses_only_beside_a_users_pods(namespace, labels, phase, is_refused) -> None:
    metadata = {"namespace": namespace["name"], "name": "db-0", "labels": labels}
    objects = {
        "/api/v1/namespaces": [{"metadata": namespace}],
        "/api/v1/pods": [{"metadata": metadata, "status": {"phase": phase}}],
    }
    with pytest.raises(isolation.NotIsolated, match="shop/db-0") if is_refused else nullcontext():
        isolation.check_world_is_unshared(SimpleNamespace(list_objects=objects.get), "lab")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("handler", "outcome"),
    [(http.server.SimpleHTTPRequestHandler, "answered"), (lambda *_: None, "silent")],
    ids=["a server", "a proxy that only accepts"],
)
def test_only_a_response_counts_as_an_answer(handler, outcome: str) -> None:
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        command = [sys.executable, "-c", isolation.CALL_SCRIPT, str(server.server_port), "127.0.0.1"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as caller:
            lines = [caller.stdout.readline().strip() for _ in range(3)]
            caller.kill()
        server.shutdown()
    assert outcome in lines
    assert outcome == "answered" or "answered" not in lines
