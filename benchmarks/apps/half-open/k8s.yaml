# The image half-open is a folder with app.js and ioredis 5.6.1; see benchmarks/README.md.
apiVersion: v1
kind: Namespace
metadata: {name: half-open, labels: {faultlab.dev/chaos: enabled}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: half-open}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
        - name: redis
          image: redis:7.2.11-bookworm
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
---
apiVersion: v1
kind: Service
metadata: {name: redis, namespace: half-open}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: half-open}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: half-open:20
          readinessProbe: {httpGet: {path: /health, port: 8000}, periodSeconds: 2}
          lifecycle: {preStop: {exec: {command: [sleep, "2"]}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: half-open}
spec: {selector: {app: web}, ports: [{port: 8000}]}
