# Every write of the leader to its volume fails with ENOSPC.
#
#   faultlab run raft-leader-disk-full
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-leader-disk-full
spec:
  title: The leader's disk is full, and another member takes over
  description: >
    A leader that cannot write its log must not acknowledge anything. It exits, the others elect a new leader, and it
    catches up once it has space again.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 5s}
  timeline:
    - at: 2s
      fault:
        kind: DiskFault
        spec: {target: {role: leader}, action: {full: true}, path: /data, duration: 8s}
  settle: 12s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
    - {check: failover, atMost: 2s}
