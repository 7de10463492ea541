"""`killChild` ends one worker of a prefork server, among the processes of a real container."""

import pytest

from tests.e2e.weaknesses.manifests import PYTHON, container, workload
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.smoke, pytest.mark.shares_cluster, pytest.mark.timeout(240)]
SERVER = """
import os, socket

listener = socket.create_server(("", 8080))
for _ in range(2):
    if not os.fork():
        while True:
            listener.accept()[0].close()
print("serving", flush=True)
while True:
    pid, status = os.wait()
    print(f"(PID {pid}) ended by signal {os.WTERMSIG(status)}", flush=True)
"""


def _resource(kind, name, **spec):
    return {"apiVersion": "faultlab.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def test_one_worker_dies_and_its_container_keeps_running(world_lab, namespace):
    def read_log():
        response = world_lab.kube().request("GET", f"/api/v1/namespaces/{namespace}/pods/web-0/log")
        return response.text.splitlines()

    def read_container():
        return (world_lab.status_of("Pod", "web-0", namespace).get("containerStatuses") or [{}])[0]

    # The shell stays, so the server is a child process too.
    main = container("web", PYTHON, "sh", "-c", 'python -c "$0"; exit 1', SERVER)
    labels = {"matchLabels": {"app": "web"}}
    system = _resource(
        "ExistingSystem", "web", selector=labels, speaks="tcp", service={"name": "web", "port": 8080}
    )
    world_lab.put(namespace, *workload("web", 8080, [main], "StatefulSet"), system)
    wait_until(lambda: read_container().get("ready") and "serving" in read_log(), "the server runs", 40)
    wait_until(lambda: world_lab.holds("ExistingSystem", "web", "Ready", namespace), "the system is Ready")

    aim = {
        "selector": {"system": {"kind": "ExistingSystem", "name": "web"}},
        "target": {"members": ["web-0"]},
    }
    world_lab.put(namespace, _resource("ProcessFault", "oom", action="killChild", duration="2s", **aim))
    status = wait_until(
        lambda: world_lab.status_of("ProcessFault", "oom", namespace),
        "the fault is healed",
        holds=lambda status: status.get("healedAt"),
    )

    (child,) = status["children"]
    assert read_log()[1:] == [f"{child['process'].partition(' ')[2]} ended by signal 9"]
    assert (read_container()["restartCount"], read_container()["ready"]) == (0, True)
