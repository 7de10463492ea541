# The leader's disk breaks just before its 100th sync.
#
#   faultlab run raft-fsync-fails
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-fsync-fails
spec:
  title: An fsync fails, and no acknowledged write is lost
  description: >
    After a failed fsync the kernel may have dropped the data, and a second attempt can succeed without writing it. So
    the member exits instead of retrying, and after its restart it trusts only what it reads back from the disk.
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
        spec: {target: {role: leader}, action: {error: EIO}, when: beforeSync, nth: 100, duration: 9s}
  settle: 12s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
    - {check: failover, atMost: 2s}
