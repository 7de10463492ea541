# A web server is paused while users without a timeout ask it. Every request succeeds in the end.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: frozen-service}
spec:
  title: The only web server stands still for 5 s
  systems:
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec:
            terminationGracePeriodSeconds: 1
            securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
            containers:
              - name: web
                image: python:3.15-slim
                command: [python, -m, http.server, "8080", --directory, /usr/share]
                ports: [{containerPort: 8080}]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - apiVersion: v1
      kind: Service
      metadata: {name: web}
      spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
    - kind: ExistingSystem
      metadata: {name: site}
      spec: {selector: {matchLabels: {app: web}}, speaks: http, service: {name: web, port: 80}}
  load:
    system: {kind: ExistingSystem, name: site}
    users: 5
    locustfile:
      inline: |
        from locust import HttpUser, between, task

        class Visitor(HttpUser):
            wait_time = between(0.1, 0.3)

            @task(3)
            def home(self):
                self.client.get("/")

            @task
            def missing(self):
                self.client.get("/missing")
  warmUp: {duration: 3s}
  timeline:
    - at: 1s
      fault: {kind: ProcessFault, spec: {target: {labels: {app: web}}, action: pause, duration: 5s}}
  failures: ["5..", timeout, connection]
  expect:
    - {check: errorRate, during: before, atMost: "0.02"}
    - {check: errorRate, during: fault, atMost: "0.01"}
    - {check: p99, during: fault, atMost: 500ms}
    - {anomaly: availabilityTooLow, during: fault, atLeast: "0.9"}
    - {check: recovered, atMost: 3s}
    - {check: throughput, during: after, relativeTo: before, atLeast: "0.5"}
