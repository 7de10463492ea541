# A shop that retries a charge when its bank does not answer. docs/audits.md explains it.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: payments}
spec:
  title: The bank stands still for 3 s
  load:
    system: {kind: ExistingSystem, name: payments}
    users: 24
  timeline:
    - at: 1s
      fault: {kind: ProcessFault, spec: {target: {labels: {app: bank}}, action: pause, duration: 3s}}
  requestTimeout: 8s
  expect:
    - {check: errorRate, during: fault, atMost: "0.05"}
  systems:
    - kind: ExistingSystem
      metadata: {name: payments}
      spec: {selector: {matchLabels: {part-of: payments}}, speaks: http, service: {name: shop, port: 8080}}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: shop}
      spec:
        selector: {matchLabels: {app: shop}}
        template:
          metadata: {labels: {app: shop, part-of: payments}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: payments-code}}]
            containers:
              - name: shop
                image: python:3.15-slim
                command: [python, /code/shop.py]
                env: [{name: IDEMPOTENT, value: "no"}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: shop}
      spec: {selector: {app: shop}, ports: [{port: 8080}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: bank}
      spec:
        selector: {matchLabels: {app: bank}}
        template:
          metadata: {labels: {app: bank, part-of: payments}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: payments-code}}]
            containers:
              - name: bank
                image: python:3.15-slim
                command: [python, /code/bank.py]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: bank}
      spec: {selector: {app: bank}, ports: [{port: 8080}]}
    - apiVersion: v1
      kind: ConfigMap
      metadata: {name: payments-code}
      data:
        shop.py: |
          import json, os
          from urllib.request import Request, urlopen
          from server import Handler, serve

          class Shop(Handler):
              def do_POST(self):
                  headers = {"Idempotency-Key": self.path} if os.environ["IDEMPOTENT"] == "yes" else {}
                  self.ask_bank("POST", headers)

              def do_GET(self):
                  self.ask_bank("GET", {})

              def ask_bank(self, method, headers):
                  request = Request(f"http://bank:8080{self.path}", method=method, headers=headers)
                  for _ in range(12):
                      try:
                          with urlopen(request, timeout=0.5) as response:
                              answer = json.load(response)
                      except OSError:
                          continue  # The bank may have got this attempt all the same.
                      return self.reply(200, answer)
                  self.reply(502)

          serve(Shop)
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
        server.py: |
          import json
          from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

          class Handler(BaseHTTPRequestHandler):
              protocol_version, wbufsize = "HTTP/1.1", -1

              def reply(self, status, value=None):
                  body = json.dumps(value).encode()
                  self.send_response(status)
                  self.send_header("Content-Length", str(len(body)))
                  self.end_headers()
                  self.wfile.write(body)

              def log_message(self, *_):
                  pass

          def serve(handler):
              ThreadingHTTPServer.request_queue_size = 512
              ThreadingHTTPServer(("", 8080), handler).serve_forever()
