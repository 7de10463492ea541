# The leader of a real etcd cluster is cut off from the other two. They elect another within about 1.5 s and keep
# serving; the old leader serves no requests until the cut heals, and then follows.
#
#   faultlab run etcd-leader-partition
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: etcd-leader-partition
spec:
  title: etcd loses its leader, and no write
  description: >-
    etcd has Raft's guarantees: acknowledged writes are durable, and no read goes back in time. Its leader is cut off
    for 15 seconds. Watch the clients at that member: their writes time out, and their outcome is unknown. The other
    two members serve again after an election.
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
                  # The default since 3.5. Without it, the old leader forces an election when it returns.
                  - --pre-vote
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
    # A third of the users connect to each member, so the old leader has clients all the time.
    users: 21
    # Failover is measured in milliseconds, by writes that succeed: that takes at least 200 a second.
    arrival: {mode: constantRate, operationsPerSecond: 500}
    mix: {read: 40, write: 45, cas: 15}
    keys: {count: 50}
  timeline:
    - at: 5s
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          # After a split vote, etcd 3.4 answers no read for another 7 s.
          duration: 15s
          maxAffected: 1
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: leaderChanged}
    - {check: failover, atMost: 5s}
  cleanup: always
  timeout: 5m
