# For diagnostics.py: two servers log each of 100 requests a second. During the fault, every request to the front
# fails with a traceback in its log and in the response.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: noisy}
spec:
  load:
    system: {kind: ExistingSystem, name: noisy}
    users: 10
    locustfile:
      inline: |
        from locust import HttpUser, constant_throughput, task

        class Shopper(HttpUser):
            wait_time = constant_throughput(10)

            @task
            def quote(self):
                self.client.get("/quote")
  warmUp: {duration: 4s}
  timeline:
    - at: 1s
      fault: {kind: HttpFault, spec: {target: {labels: {app: prices}}, statusCode: 503, duration: 6s}}
  settle: 3s
  expect:
    - {check: errorRate, during: fault, atMost: "0.05"}
  systems:
    - kind: ExistingSystem
      metadata: {name: noisy}
      spec: {selector: {matchLabels: {part-of: noisy}}, speaks: http, service: {name: front, port: 8080}}
    - {apiVersion: v1, kind: Service, metadata: {name: front}, spec: {selector: {app: front}, ports: [{port: 8080}]}}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: front}
      spec:
        selector: {matchLabels: {app: front}}
        template:
          metadata: {labels: {app: front, part-of: noisy}}
          spec: &pod
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            containers:
              - name: app
                image: python:3.15-slim
                ports: [{containerPort: 8080}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                command:
                  - python
                  - -c
                  - |
                    import logging, traceback
                    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
                    from urllib.request import urlopen

                    class Handler(BaseHTTPRequestHandler):
                        protocol_version, wbufsize = "HTTP/1.1", -1

                        def do_GET(self):
                            status, body = 200, b"42"
                            try:
                                if self.path == "/quote":
                                    body = urlopen("http://prices:8080/price", timeout=1).read()
                            except OSError:
                                logging.exception("no price")
                                status, body = 500, traceback.format_exc().encode()
                            self.send_response(status)
                            self.send_header("Content-Length", str(len(body)))
                            self.end_headers()
                            self.wfile.write(body)

                    ThreadingHTTPServer.request_queue_size = 64
                    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
    - {apiVersion: v1, kind: Service, metadata: {name: prices}, spec: {selector: {app: prices}, ports: [{port: 8080}]}}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: prices}
      spec:
        selector: {matchLabels: {app: prices}}
        template:
          metadata: {labels: {app: prices, part-of: noisy}}
          spec: *pod
