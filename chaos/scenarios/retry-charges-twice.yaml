# A bank charges an order, but its answer is lost, and the shop's retry charges the order again. No request fails, so
# only an audit of the bank's data finds the damage.
#
#   faultlab run retry-charges-twice
#   faultlab run retry-charges-twice --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: retry-charges-twice
spec:
  title: A retry charges an order twice
  description: >-
    An error does not say whether the server has acted. Here the bank carries out every charge, and 30 % of its answers
    are then replaced by a 503. The run passes when the audit finds orders that were charged more than once. With an
    idempotency key the bank recognizes a charge that it has already made.
  load:
    system: {kind: ExistingSystem, name: retried-payments}
    users: 16
    locustfile:
      inline: |  # a copy of examples/audits/payments.py
        from uuid import uuid4

        import requests
        from locust import HttpUser, constant_pacing, events, task


        class Buyer(HttpUser):
            wait_time = constant_pacing(0.5)

            @task
            def pay(self):
                self.client.post(f"/orders/{uuid4()}", name="/orders", timeout=8)


        @events.test_stop.add_listener
        def nothing_is_charged_twice(environment, **_):
            response = requests.get(f"{environment.host}/charges", timeout=5)
            response.raise_for_status()
            twice = [order for order, charges in response.json().items() if charges > 1]
            assert not twice, f"{len(twice)} orders were charged twice"
  timeline:
    - at: 1s
      fault:
        kind: HttpFault
        spec:
          target: {labels: {app: bank}}
          port: 8080
          match: {method: POST, path: /orders/*}
          percent: 30
          stage: response
          statusCode: 503
          duration: 5s
  settle: 3s
  requestTimeout: 8s
  expect:
    - {anomaly: auditFailed}
    - {check: errorRate, during: fault, atMost: "0.05"}
  alternatives:
    - title: Send an idempotency key
      set: [env.IDEMPOTENT=yes]
      prevents: [auditFailed]
  cleanup: always
  systems:
    - apiVersion: v1
      kind: ConfigMap
      metadata: {name: retried-payments-code}
      data:
        checkout.py: |
          import os
          from server import Handler, call, serve

          class Checkout(Handler):
              def do_POST(self):
                  headers = {"Idempotency-Key": self.path} if os.environ["IDEMPOTENT"] == "yes" else {}
                  for _ in range(12):
                      try:
                          return self.reply(200, call(f"http://bank:8080{self.path}", "POST", headers))
                      except OSError:
                          continue  # The bank may have made this charge all the same.
                  self.reply(502)

              def do_GET(self):
                  self.reply(200, call("http://bank:8080/charges"))

          serve(Checkout)
        bank.py: |
          from collections import Counter
          from server import Handler, serve

          charges = {}  # The order of each charge, by its idempotency key.

          class Bank(Handler):
              def do_POST(self):
                  key = self.headers.get("Idempotency-Key") or object()
                  charges[key] = self.path
                  self.reply(200)

              def do_GET(self):
                  self.reply(200, Counter(list(charges.values())))

          serve(Bank)
        server.py: |  # a copy of examples/calls/server.py
          """The HTTP server and client of the small services in the library's scenarios with an HttpFault."""

          import json
          from collections.abc import Mapping
          from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
          from typing import Any
          from urllib.request import Request, urlopen


          class Handler(BaseHTTPRequestHandler):
              protocol_version, wbufsize = "HTTP/1.1", -1

              def reply(self, status: int, value: object = None) -> None:
                  body = json.dumps(value).encode()
                  self.send_response(status)
                  self.send_header("Content-Length", str(len(body)))
                  self.end_headers()
                  self.wfile.write(body)

              def log_message(self, *_: object) -> None:
                  pass


          def call(url: str, method: str = "GET", headers: Mapping[str, str] = {}, timeout_s: float = 30) -> Any:
              """Raises OSError for an error status, a timeout or a broken connection."""
              with urlopen(Request(url, method=method, headers=dict(headers)), timeout=timeout_s) as response:
                  return json.load(response)


          def serve(handler: type[Handler]) -> None:
              ThreadingHTTPServer.request_queue_size = 512
              ThreadingHTTPServer(("", 8080), handler).serve_forever()
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: checkout}
      spec:
        selector: {matchLabels: {app: checkout}}
        template:
          metadata: {labels: {app: checkout, part-of: retried-payments}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: retried-payments-code}}]
            containers:
              - name: checkout
                image: python:3.15.1-slim
                command: [python, /code/checkout.py]
                env: [{name: IDEMPOTENT, value: "no"}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: checkout}
      spec: {selector: {app: checkout}, ports: [{port: 8080}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: bank}
      spec:
        selector: {matchLabels: {app: bank}}
        template:
          metadata: {labels: {app: bank, part-of: retried-payments}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: retried-payments-code}}]
            containers:
              - name: bank
                image: python:3.15.1-slim
                command: [python, /code/bank.py]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: bank}
      spec: {selector: {app: bank}, ports: [{port: 8080}]}
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: retried-payments}
      spec: {selector: {matchLabels: {part-of: retried-payments}}, speaks: http, service: {name: checkout, port: 8080}}
