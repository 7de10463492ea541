# A queue, and a worker that acknowledges a job before it has done it. docs/audits.md explains it.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: jobs}
spec:
  title: The worker is killed in the middle of its jobs
  load:
    system: {kind: ExistingSystem, name: jobs}
    users: 10
  timeline:
    - at: 1s
      fault: {kind: ProcessFault, spec: {target: {labels: {app: worker}}, action: kill, duration: 4s}}
  auditTimeout: 20s
  expect:
    - {check: errorRate, during: fault, atMost: "0.05"}
  systems:
    - kind: ExistingSystem
      metadata: {name: jobs}
      spec: {selector: {matchLabels: {part-of: jobs}}, speaks: http, service: {name: queue, port: 8080}}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: queue}
      spec:
        selector: {matchLabels: {app: queue}}
        template:
          metadata: {labels: {app: queue, part-of: jobs}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: jobs-code}}]
            containers:
              - name: queue
                image: python:3.15-slim
                command: [python, /code/broker.py]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: queue}
      spec: {selector: {app: queue}, ports: [{port: 8080}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: worker}
      spec:
        selector: {matchLabels: {app: worker}}
        template:
          metadata: {labels: {app: worker, part-of: jobs}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            volumes: [{name: code, configMap: {name: jobs-code}}]
            containers:
              - name: worker
                image: python:3.15-slim
                command: [python, /code/worker.py]
                env: [{name: ACK, value: early}]
                volumeMounts: [{name: code, mountPath: /code}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: ConfigMap
      metadata: {name: jobs-code}
      data:
        broker.py: |
          import threading, time
          from server import Handler, serve

          waiting = {}  # For each job: from when on a worker may take it.
          done = set()
          lock = threading.Lock()

          def take():
              """Hides a job for 5 s. Unless it is acknowledged by then, it is handed out again."""
              for job, visible_at in waiting.items():
                  if visible_at <= time.monotonic():
                      waiting[job] = time.monotonic() + 5
                      return job

          class Queue(Handler):
              def do_POST(self):
                  action, _, job = self.path[1:].partition("/")
                  with lock:
                      if action == "jobs":
                          waiting[job] = 0
                      elif action == "take":
                          job = take()
                      elif action == "ack":
                          waiting.pop(job, None)
                      elif action == "done":
                          done.add(job)
                  self.reply(202, job)

              def do_GET(self):
                  self.reply(200, list(done))

          serve(Queue)
        worker.py: |
          import json, os, threading, time
          from urllib.request import Request, urlopen

          def post(path):
              with urlopen(Request(f"http://queue:8080/{path}", method="POST"), timeout=2) as response:
                  return json.load(response)

          def work_on_one_job():
              job = post("take")
              if job is None:
                  return time.sleep(0.5)
              if os.environ["ACK"] == "early":
                  post(f"ack/{job}")  # From here on, the job is lost if this process dies.
              time.sleep(0.5)  # The work itself.
              post(f"done/{job}")
              post(f"ack/{job}")

          def work():
              while True:
                  try:
                      work_on_one_job()
                  except OSError:
                      time.sleep(0.5)

          for _ in range(20):
              threading.Thread(target=work).start()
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
