# The shop's web servers without their four weaknesses. Apply it after shop.yaml.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2 # One pod may die.
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: web
          image: python:3.15-slim
          command: [python, /app/shop.py]
          env:
            - {name: CACHE_TIMEOUT_S, value: "0.1"} # A silent cache counts as a miss.
            - {name: POOL_RECONNECTS, value: "true"} # A broken connection is replaced.
            - {name: GRACEFUL_SHUTDOWN, value: "true"} # After SIGTERM, open connections are served and closed.
          ports: [{name: http, containerPort: 8080}]
          # A new pod gets requests, and an old one goes, only once the new one answers.
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 1}
          # An old pod accepts connections until every node has taken it out of the Service.
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
          resources: {requests: {cpu: 100m, memory: 32Mi}}
          volumeMounts: [{name: code, mountPath: /app}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumes: [{name: code, configMap: {name: web}}]
