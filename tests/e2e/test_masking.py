"""A run with a marker in every place where users keep a secret. No output has one, and it can run again."""

import base64
import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.cluster.operator_pod import OperatorPod

from tests.e2e.lab import Lab
from tests.support.markers import markers_in
from tests.support.polling import MAX_WAIT_S, wait_until

pytestmark = pytest.mark.e2e

SERVER = """
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = os.environ["DB_PASSWORD"].encode()
        print("only-in-logs".upper(), body.decode(), os.environ["DATABASE_URL"], flush=True)
        if self.path == "/broken/":
            body += b" only-in-bodies".upper()
        self.send_response(200 if all(self.path.split("/")[2:]) and "MASKED" not in self.path else 403)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"""
LOCUSTFILE = """
import base64, csv, os
from urllib.parse import quote

from locust import HttpUser, constant, events, task

WEBHOOK = "https://ci:Mk7Source@hooks.invalid/?token=Mk7Query"
USERS = list(csv.DictReader(open("users.csv")))
open("client.key").close()


@events.init_command_line_parser.add_listener
def options(parser):
    for name in ["--pin"]:
        parser.add_argument(name, is_secret=True)
    parser.add_argument("--code", is_secret=True)


class Visitor(HttpUser):
    wait_time = constant(0.1)

    def on_start(self):
        options, env = self.environment.parsed_options, os.environ
        self.known = [options.pin, options.code, env["API_TOKEN"], env["TENANT"]]
        self.known += [USERS[0]["password"], WEBHOOK]
        print("starting with", *self.known)

    @task(4)
    def log_in(self):
        self.client.get("/login/" + "/".join(quote(each, safe="") for each in self.known))

    @task
    def complain(self):
        self.client.get("/broken/")
        with self.client.get("/echo", catch_response=True) as answer:
            answer.failure(f"got {answer.text} for {base64.b64encode(' '.join(self.known).encode())}")
"""
CONTAINER = {
    "name": "web",
    "image": "python:3.15-slim",
    "command": ["python", "-c", SERVER],
    "args": ["--password", "Mk7Argument", "mysqladmin ping -pMk7Script"],
    "env": [
        {"name": "DB_PASSWORD", "value": "Mk7Server"},
        {"name": "DATABASE_URL", "value": "postgres://app:Mk7Database@db/shop"},
    ],
    "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
}
SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: careless}
spec:
  title: Against https://ann:Mk7Title@shop.invalid with Mk7Server
  cleanup: never
  systems:
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec: {terminationGracePeriodSeconds: 1, securityContext: {runAsUser: 65532}}
    - {apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {web.yaml: "password: Mk7Config"}}
    - apiVersion: v1
      kind: Service
      metadata: {name: web}
      spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
    - kind: ExistingSystem
      metadata: {name: site}
      spec: {selector: {matchLabels: {app: web}}, speaks: http, service: {name: web, port: 80}}
  load: {system: {kind: ExistingSystem, name: site}, users: 4}
  warmUp: {duration: 2s}
  timeline:
    - at: 1s
      fault: {kind: ProcessFault, spec: {target: {labels: {app: web}}, action: pause, duration: 1s}}
  expect:
    - {check: errorRate, during: before, atMost: "0.01"}
"""
SETTINGS = (
    "load.locustfile.env.API_TOKEN=Mk7Variable/+",
    "load.locustfile.indexUrl=http://ci:Mk7Index@127.0.0.1:9/simple",
)


def plant(folder: Path) -> list[str]:
    """Writes the user's files, and returns the arguments of `faultlab run`."""
    scenario = yaml.safe_load(SCENARIO)
    scenario["spec"]["systems"][0]["spec"]["template"]["spec"]["containers"] = [CONTAINER]
    files = {
        "careless.yaml": yaml.safe_dump(scenario),
        "locustfile.py": LOCUSTFILE,
        "locust.conf": "pin = Mk7Conf",
        "pyproject.toml": '[tool.locust]\ncode = "Mk7Toml"',
        "users.csv": "name,password\n" + "ann,Mk7Table\n" * 30_000,  # So many travel packed.
        "client.key": "Mk7Included",
    }
    for name, text in files.items():
        (folder / name).write_text(text)
    arguments = [str(folder / "careless.yaml"), "--locustfile", str(folder / "locustfile.py")]
    arguments += ["--include", str(folder / "client.key"), "--include", str(folder / "users.csv")]
    return [*arguments, "--secret", "tenant", *(f"--set={setting}" for setting in SETTINGS)]


def collect_lab_outputs(lab: Lab, namespace: str) -> dict[str, bytes | str]:
    """Returns events, status, the load's log, and the operator's routes."""
    outputs: dict[str, bytes | str] = {"events": json.dumps(lab.objects("events", namespace))}
    for kind in ("scenarios", "loadtests", "existingsystems", "processfaults"):
        outputs[kind] = json.dumps([resource["status"] for resource in lab.objects(kind, namespace)])
    for command in ("logs site-load", "describe scenario careless", "describe loadtest site"):
        ended = lab.faultlab(*command.split(), "-n", namespace)
        assert ended.returncode == 0, ended.stderr
        outputs[command] = ended.stdout
    (scenario,) = lab.objects("scenarios", namespace)
    run = f"/v1/runs/{scenario['metadata']['uid']}"
    live = f"/v1/namespaces/{namespace}/scenarios/careless/live"
    operator = OperatorPod(lab.kube())
    for route in (
        "/",
        "/runs",
        "/metrics",
        "/v1/lab",
        "/v1/runs",
        live,
        run,
        f"{run}/replay",
        f"{run}/proofs",
        f"{run}/artifacts",
        *(f"{run}/artifacts/{name}" for name in scenario["status"]["artifacts"]),
    ):
        outputs[route] = operator.get(route, MAX_WAIT_S).content
    return outputs


def test_no_output_of_a_run_has_a_secret(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    secret: dict[str, Any] = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "tenant", "labels": {"faultlab.dev/load": "enabled"}},
        "data": {"TENANT": base64.b64encode(b"Mk7Tenant").decode()},
    }
    assert world_lab.apply(tmp_path, namespace, secret).returncode == 0
    out = tmp_path / "out"
    out.mkdir()
    papers = ["--out", str(out / "run"), "--junit", str(out / "junit.xml"), "--summary", str(out / "job.md")]
    ran = world_lab.faultlab("run", *plant(tmp_path), "-n", namespace, *papers, timeout_s=240)
    assert ran.returncode == 1, ran.stdout + ran.stderr  # The task `complain` fails.

    sent = world_lab.objects("scenarios", namespace)[0]["spec"]
    assert len(markers_in(json.dumps(sent))) == 14
    assert "users.csv" in sent["load"]["locustfile"]["packedFiles"]
    outputs = collect_lab_outputs(world_lab, namespace)
    outputs |= {file.name: file.read_bytes() for file in out.rglob("*") if file.is_file()}
    quoting = {name.rpartition("/")[2] for name, output in outputs.items() if "ONLY-IN-" in str(output)}
    assert quoting <= {"logs.json", "responses.json", "lead.json", "report.html"}
    outputs["terminal"] = ran.stdout + ran.stderr
    assert {"report.html", "run.json", "locust.html", "locust-failures.csv", "job.md"} <= outputs.keys()
    assert {name: found for name, output in outputs.items() if (found := markers_in(output))} == {}

    # Logs and bodies are in the run's own files. Only the server writes these words in capitals.
    for name in ("logs.json", "report.html"):
        assert f"ONLY-IN-LOGS {PLACEHOLDER} postgres://app:{PLACEHOLDER}@" in str(outputs[name])
    for name in ("responses.json", "report.html"):
        assert f"{PLACEHOLDER} ONLY-IN-BODIES" in str(outputs[name])
    assert f"GET /login/{PLACEHOLDER}/" in str(outputs["logs.json"])

    # The service got the real values, and what repeated them was recorded.
    history = [json.loads(line) for line in (out / "run" / "history.ndjson").read_text().splitlines()]
    logins = [event for event in history if event["type"] != "invoke" and "/login/" in (event["key"] or "")]
    assert {login["value"] for login in logins} == {200}
    assert any(f"got {PLACEHOLDER} for" in event.get("error", "") for event in history)
    assert f"starting with {PLACEHOLDER}" in str(outputs["logs site-load"])
    assert "Give a value with --set" in (out / "run" / "report.html").read_text()

    # The same verdict from a record as earlier releases stored it, and again no secret.
    verdict = json.loads((out / "run" / "verdict.json").read_text())
    record = json.loads((out / "run" / "run.json").read_text())
    record["spec"]["load"]["locustfile"]["env"] = sent["load"]["locustfile"]["env"]
    (out / "run" / "run.json").write_text(json.dumps(record))
    judged = world_lab.faultlab("judge", str(out / "run"), "-o", "json")
    assert json.loads(judged.stdout)["checks"] == verdict["checks"]
    assert markers_in(judged.stdout + (out / "run" / "report.html").read_text()) == set()

    # The operator too refuses the stored manifest.
    assert world_lab.faultlab("delete", "scenario", "careless", "-n", namespace).returncode == 0
    again = yaml.safe_load(SCENARIO) | {"metadata": {"name": "again"}, "spec": verdict["settings"]}
    world_lab.put(namespace, again)
    refusal = wait_until(
        lambda: world_lab.status_of("scenario", "again", namespace).get("reasons"), "it is refused"
    )
    assert "env.DB_PASSWORD" in refusal[0]
    assert "--locustfile FILE" in refusal[0]
