# A partitioned etcd member keeps answering serializable reads, with stale values. Any member serves such a read without
# consulting the others, which is fast and works during a partition.
#
#   faultlab run etcd-serializable-reads
#   faultlab run etcd-serializable-reads --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: etcd-serializable-reads
spec:
  title: A member that is cut off goes on answering, with old values
  description: >-
    While etcd's leader is cut off for ten seconds, the others elect another and take new writes. Whoever reads from
    the old leader with serializable: true still gets an answer at once, and it is the value from before the cut. The
    run passes when such a stale read is found: the report shows which write it should have seen.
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
    reads: serializable
    # A third of the users connect to each member, so the old leader has readers all the time.
    users: 12
    arrival: {mode: constantRate, operationsPerSecond: 200}
    mix: {read: 50, write: 35, cas: 15}
    # Few keys, so that each is written again soon after the cut.
    keys: {count: 10}
  timeline:
    - at: 5s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          duration: 10s
          maxAffected: 1
  settle: 5s
  expect:
    - {anomaly: staleRead}
    # Stale, but in order: each client sees a prefix of the one log.
    - {anomaly: nonLinearizable}
    - {check: sequential}
    # Writes are as safe as ever.
    - {check: acknowledgedWritesKept}
  alternatives:
    - title: Read linearizably, which asks a majority
      set: [load.reads=linearizable]
      prevents: [staleRead, nonLinearizable]
  cleanup: always
  timeout: 5m
