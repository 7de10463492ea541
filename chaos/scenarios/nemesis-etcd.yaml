# Random faults on a real etcd.
#
#   faultlab run nemesis-etcd
#   faultlab run nemesis-etcd --set nemesis.duration=10m --set nemesis.seed=8
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: nemesis-etcd
spec:
  title: Random faults on a real etcd
  description: >-
    A nemesis draws faults at random: one at a time, each on a minority, and the next only once every member has
    caught up. The store has to stay linearizable and keep every acknowledged write. A run that fails leaves
    replay.yaml, a scenario whose timeline has all the faults that ran.
  systems:
    - apiVersion: v1
      kind: Service
      metadata: {name: etcd}
      spec:
        clusterIP: None
        # Members have to find each other before any of them is ready.
        publishNotReadyAddresses: true
        selector: {app: etcd}
        ports:
          - {name: client, port: 2379}
          - {name: peer, port: 2380}
    - apiVersion: apps/v1
      kind: StatefulSet
      # The embedded world may run another version than this one, and the verdict then says so.
      metadata: {name: etcd, labels: {embedded.faultlab.dev/replaceable-tag: v3.6.17}}
      spec:
        serviceName: etcd
        replicas: 3
        # One member alone never gets ready, so the second must not wait for the first.
        podManagementPolicy: Parallel
        selector: {matchLabels: {app: etcd}}
        template:
          metadata: {labels: {app: etcd}}
          spec:
            securityContext:
              runAsNonRoot: true
              runAsUser: 1000
              fsGroup: 1000
              seccompProfile: {type: RuntimeDefault}
            containers:
              - name: etcd
                image: quay.io/coreos/etcd:v3.6.17
                command:
                  - etcd
                  - --name=$(POD_NAME)
                  - --data-dir=/var/lib/etcd/data
                  - --listen-client-urls=http://0.0.0.0:2379
                  - --advertise-client-urls=http://$(POD_NAME).etcd:2379
                  - --listen-peer-urls=http://0.0.0.0:2380
                  - --initial-advertise-peer-urls=http://$(POD_NAME).etcd:2380
                  - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
                env:
                  - name: POD_NAME
                    valueFrom: {fieldRef: {fieldPath: metadata.name}}
                ports:
                  - {name: client, containerPort: 2379}
                  - {name: peer, containerPort: 2380}
                readinessProbe:
                  httpGet: {path: "/health?serializable=true", port: client}
                  periodSeconds: 2
                securityContext:
                  allowPrivilegeEscalation: false
                  capabilities: {drop: [ALL]}
                volumeMounts:
                  - {name: data, mountPath: /var/lib/etcd}
            volumes:
              # No pod is deleted here. Where one may be, etcd needs a volumeClaimTemplate.
              - {name: data, emptyDir: {}}
    # Tells the lab about pods that it did not create.
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: etcd}
      spec:
        selector: {matchLabels: {app: etcd}}
        speaks: etcd
  load:
    system: {kind: ExistingSystem, name: etcd}
    # Enough that a short fault sees many operations even while every answer is slow.
    users: 120
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 40, write: 45, cas: 15}
    keys: {count: 200}
  nemesis:
    faults: [partition, oneWay, flapping, pause, kill, clock, delay, loss, slowDisk]
    seed: 7
    interval: 5s-15s
    duration: 1m
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
  timeout: 30m
