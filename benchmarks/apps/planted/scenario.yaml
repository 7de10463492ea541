# A Raft store with planted bugs, for benchmarks/find.py. BUG chooses one: see store/store.py.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: planted}
spec:
  systems:
    - apiVersion: v1
      kind: Service
      metadata: {name: planted}
      spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: planted}, ports: [{name: http, port: 8000}]}
    - apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: planted}
      spec:
        serviceName: planted
        replicas: 3
        podManagementPolicy: Parallel
        selector: {matchLabels: {app: planted}}
        template:
          metadata: {labels: {app: planted}}
          spec:
            terminationGracePeriodSeconds: 1
            containers:
              - name: store
                image: planted:1
                command: [python, /app/store.py]
                env:
                  - {name: BUG, value: none}
                  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
                  - {name: MEMBERS, value: "planted-0,planted-1,planted-2"}
                  - {name: SERVICE, value: planted}
                ports: [{containerPort: 8000}]
                readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
                volumeMounts: [{name: data, mountPath: /data}]
            volumes: [{name: data, emptyDir: {}}]
    - kind: ExistingSystem
      metadata: {name: planted}
      spec: {selector: {matchLabels: {app: planted}}, speaks: client, port: 8000}
  load:
    system: {kind: ExistingSystem, name: planted}
    workload: set
    users: 18
    arrival: {mode: constantRate, operationsPerSecond: 50}
    client: {finalReadTimeout: 9s}
  timeout: 15m
  expect: [{check: acknowledgedWritesKept}, {check: noUnexpectedValues}, {check: freshReads}]
