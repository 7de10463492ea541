import pytest

GREETING = "{apiVersion: example.org/v1, kind: Greeting, metadata: {name: first}, spec: {to: Ada}}"


@pytest.fixture
def kubernetes_world_images():
    return ["busybox"]  # Its pods run this machine's programs.


def test_a_greeting_gets_a_pod_that_goes_with_it(kubernetes_world):
    world = kubernetes_world
    world.apply("crd.yaml")
    world.start("kopf run --standalone --all-namespaces greeter.py")

    world.apply(GREETING)
    pod = world.wait("greeting/first", lambda it: it["status"]["pod"])["status"]["pod"]
    world.wait(f"pod/{pod}", lambda it: it["status"]["phase"] == "Succeeded")
    assert world.logs(pod) == "Hello, Ada\n"

    world.delete("greeting/first")
    world.wait_gone(f"pod/{pod}")
