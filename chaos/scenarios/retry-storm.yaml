# A service fails, and its caller retries every call at once. So it gets several times its usual load just when it can
# bear the least.
#
#   faultlab run retry-storm
#   faultlab run retry-storm --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: retry-storm
spec:
  title: Retries multiply the load on a failing service
  description: >-
    The catalog tries each call to the stock service five times. While that service answers 503, no retry helps, and
    each adds to its load. The run passes when it gets more than 1.5 times as many calls for each request as before.
    Backoff spreads retries out, and a budget allows only one retry for every ten calls.
  load:
    system: {kind: ExistingSystem, name: stormy-catalog}
    users: 12
    locustfile:
      inline: |
        from locust import HttpUser, constant_pacing, task

        class Visitor(HttpUser):
            wait_time = constant_pacing(0.5)

            @task
            def browse(self):
                self.client.get("/", timeout=3)
  timeline:
    - at: 1s
      fault:
        kind: HttpFault
        spec: {target: {labels: {app: stock}}, port: 8080, statusCode: 503, duration: 6s}
  settle: 4s
  requestTimeout: 3s
  expect:
    - {anomaly: amplificationTooHigh, atMost: "1.5"}
    - {check: errorRate, during: after, atMost: "0.05"}
  alternatives:
    - title: Back off, and keep to a retry budget
      set: [env.RETRIES=budget]
      prevents: [amplificationTooHigh]
  cleanup: always
  systems:
    - apiVersion: v1
      kind: ConfigMap
      metadata: {name: stormy-catalog-code}
      data:
        catalog.py: |
          import os, random, threading, time
          from server import Handler, call, serve

          class Budget:
              """Every call earns a tenth of a retry, and at most three are saved up."""

              def __init__(self):
                  self.retries, self.lock = 3.0, threading.Lock()

              def earn(self):
                  with self.lock:
                      self.retries = min(3.0, self.retries + 0.1)

              def spend(self):
                  with self.lock:
                      if self.retries < 1:
                          return False
                      self.retries -= 1
                      return True

          budget = Budget()

          class Catalog(Handler):
              def do_GET(self):
                  budget.earn()
                  for attempt in range(5):
                      if attempt > 0 and os.environ["RETRIES"] == "budget":
                          if not budget.spend():
                              break
                          time.sleep(random.uniform(0, 0.02 * 2**attempt))  # Exponential backoff with jitter.
                      try:
                          return self.reply(200, call("http://stock:8080/items"))
                      except OSError:
                          continue
                  self.reply(502)

          serve(Catalog)
        stock.py: |
          from server import Handler, serve

          class Stock(Handler):
              def do_GET(self):
                  self.reply(200, {"books": 12})

          serve(Stock)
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
      metadata: {name: catalog}
      spec:
        selector: {matchLabels: {app: catalog}}
        template:
          metadata: {labels: {app: catalog, part-of: stormy-catalog}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: stormy-catalog-code}}]
            containers:
              - name: catalog
                image: python:3.15.1-slim
                command: [python, /code/catalog.py]
                env: [{name: RETRIES, value: eager}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: catalog}
      spec: {selector: {app: catalog}, ports: [{port: 8080}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: stock}
      spec:
        selector: {matchLabels: {app: stock}}
        template:
          metadata: {labels: {app: stock, part-of: stormy-catalog}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: stormy-catalog-code}}]
            containers:
              - name: stock
                image: python:3.15.1-slim
                command: [python, /code/stock.py]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: stock}
      spec: {selector: {app: stock}, ports: [{port: 8080}]}
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: stormy-catalog}
      spec: {selector: {matchLabels: {part-of: stormy-catalog}}, speaks: http, service: {name: catalog, port: 8080}}
