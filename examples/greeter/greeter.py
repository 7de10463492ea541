import kopf
import kubernetes


@kopf.on.create("greetings")
def greet(spec, patch, **_):
    container = {"name": "main", "image": "busybox", "command": ["echo", f"Hello, {spec['to']}"]}
    pod = {"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [container], "restartPolicy": "Never"}}
    kopf.adopt(pod)
    made = kubernetes.client.CoreV1Api().create_namespaced_pod(pod["metadata"]["namespace"], pod)
    patch.status["pod"] = made.metadata.name
