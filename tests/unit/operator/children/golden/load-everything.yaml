apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-load-config
  namespace: faultlab
  labels:
    app.kubernetes.io/name: load
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: load
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: LoadTest
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
data:
  config.json: |
    {
      "name": "demo",
      "members": [
        {
          "name": "demo-0",
          "host": "demo-0.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-1",
          "host": "demo-1.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-2",
          "host": "demo-2.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        }
      ],
      "version": "0.7.0",
      "users": 40,
      "workers": 2,
      "workerPods": null,
      "arrival": {
        "mode": "constantRate",
        "operationsPerSecond": 400.0
      },
      "mix": {
        "read": 50,
        "write": 20,
        "cas": 10,
        "append": 15,
        "incr": 5,
        "propose": 0,
        "delete": 0,
        "update": 0,
        "txn": 0,
        "order": 0,
        "cancel": 0
      },
      "keys": {
        "count": 20,
        "distribution": "zipfian",
        "exponent": 1.2,
        "hotKeys": 1,
        "hotReads": 0.5,
        "hotWrites": 0.5,
        "moveEveryMs": 10000,
        "ordered": false,
        "valueBytes": 0,
        "hotItems": null,
        "firstHotKey": 0
      },
      "operationTimeoutMs": 1500,
      "retries": false,
      "retryLimitMs": 3000,
      "sessions": false,
      "record": false,
      "seed": 7,
      "dataDir": "/data",
      "loginDir": "/etc/faultlab/login",
      "keyPrefix": "11111111-",
      "speaks": "faultlab",
      "reads": "linearizable",
      "shape": null,
      "stop": null,
      "findLimit": null,
      "heldBack": false,
      "roam": false,
      "readEveryMember": false,
      "quietMs": 0,
      "fixedMap": false,
      "followsMembers": false,
      "caFile": null,
      "serverName": null,
      "options": {},
      "locustfile": null,
      "transactions": null,
      "client": null,
      "connectionProbe": true,
      "reconnectEveryMs": null,
      "timeouts": {
        "requestMs": 2000.0,
        "endpointsMs": {}
      },
      "responseBodies": true,
      "plannedMixes": []
    }
---
apiVersion: v1
kind: Pod
metadata:
  name: demo-load
  namespace: faultlab
  labels:
    app.kubernetes.io/name: load
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: load
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: LoadTest
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
  annotations:
    traffic.sidecar.istio.io/excludeInboundPorts: '8089'
    config.linkerd.io/skip-inbound-ports: '8089'
spec:
  terminationGracePeriodSeconds: 5
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
  - securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      capabilities:
        drop:
        - ALL
      seccompProfile:
        type: RuntimeDefault
    name: load
    image: faultlab/faultlab:0.1.0
    imagePullPolicy: Never
    command:
    - faultlab-load
    - --config
    - /config/config.json
    terminationMessagePolicy: FallbackToLogsOnError
    env:
    - name: POD_NAME
      valueFrom:
        fieldRef:
          fieldPath: metadata.name
    - name: FAULTLAB_LOAD_PROGRESS
      value: '{}'
    ports:
    - name: web
      containerPort: 8089
      protocol: TCP
    resources:
      requests:
        cpu: 200m
        memory: 128Mi
      limits:
        memory: 1024Mi
    readinessProbe:
      httpGet:
        path: /faultlab/status
        port: web
        scheme: HTTP
      initialDelaySeconds: 0
      periodSeconds: 1
      timeoutSeconds: 2
      failureThreshold: 3
      successThreshold: 1
    volumeMounts:
    - name: config
      mountPath: /config
      readOnly: true
    - name: login
      mountPath: /etc/faultlab/login
      readOnly: true
    - name: data
      mountPath: /data
    - name: tmp
      mountPath: /tmp
  volumes:
  - name: config
    configMap:
      name: demo-load-config
  - name: login
    secret:
      secretName: demo-load-copy
      items:
      - key: env.FAULTLAB_USERNAME
        path: username
      - key: env.FAULTLAB_PASSWORD
        path: password
  - name: data
    emptyDir:
      sizeLimit: 8Gi
  - name: tmp
    emptyDir:
      sizeLimit: 64Mi
  restartPolicy: Never
