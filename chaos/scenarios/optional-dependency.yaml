# A page waits for recommendations that it could do without. When they become slow, the whole page is down.
#
#   faultlab run optional-dependency
#   faultlab run optional-dependency --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: optional-dependency
spec:
  title: An optional dependency takes the page down
  description: >-
    The storefront has no short timeout for its call to the recommender, and no fallback. Each of those calls is delayed
    by 10 s, and users give up after 3 s. The run passes when more than 5 % of their requests fail. With a timeout of
    300 ms and a fallback, they get the page without recommendations.
  load:
    system: {kind: ExistingSystem, name: fragile-storefront}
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
        spec: {target: {labels: {app: recommender}}, port: 8080, delay: {time: 10s}, duration: 8s}
  settle: 4s
  requestTimeout: 3s
  expect:
    - {anomaly: errorRateTooHigh, during: fault, atMost: "0.05"}
    - {check: errorRate, during: after, atMost: "0.05"}
  alternatives:
    - title: Use a timeout and a fallback
      set: [env.FALLBACK=yes]
      prevents: [errorRateTooHigh]
  cleanup: always
  systems:
    - apiVersion: v1
      kind: ConfigMap
      metadata: {name: fragile-storefront-code}
      data:
        storefront.py: |
          import os
          from server import Handler, call, serve

          URL = "http://recommender:8080/recommendations"

          def recommendations():
              if os.environ["FALLBACK"] != "yes":
                  return call(URL)
              try:
                  return call(URL, timeout_s=0.3)
              except OSError:
                  return []

          class Storefront(Handler):
              def do_GET(self):
                  self.reply(200, {"product": "a book", "recommendations": recommendations()})

          serve(Storefront)
        recommender.py: |
          from server import Handler, serve

          class Recommender(Handler):
              def do_GET(self):
                  self.reply(200, ["another book"])

          serve(Recommender)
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
      metadata: {name: storefront}
      spec:
        selector: {matchLabels: {app: storefront}}
        template:
          metadata: {labels: {app: storefront, part-of: fragile-storefront}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: fragile-storefront-code}}]
            containers:
              - name: storefront
                image: python:3.15.1-slim
                command: [python, /code/storefront.py]
                env: [{name: FALLBACK, value: "no"}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: storefront}
      spec: {selector: {app: storefront}, ports: [{port: 8080}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: recommender}
      spec:
        selector: {matchLabels: {app: recommender}}
        template:
          metadata: {labels: {app: recommender, part-of: fragile-storefront}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: fragile-storefront-code}}]
            containers:
              - name: recommender
                image: python:3.15.1-slim
                command: [python, /code/recommender.py]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: recommender}
      spec: {selector: {app: recommender}, ports: [{port: 8080}]}
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: fragile-storefront}
      spec: {selector: {matchLabels: {part-of: fragile-storefront}}, speaks: http, service: {name: storefront, port: 8080}}
