# Every fsync of one follower takes two seconds. With `role: followers` every write has to wait for a slow disk.
#
#   faultlab run raft-slow-disk
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-slow-disk
spec:
  title: One slow disk does not slow the cluster down
  description: >
    A write is committed once a majority has it on disk. The leader and the healthy follower are a majority, so no
    write waits for the slow disk.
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
      extendUpTo: 1m
      fault:
        kind: DiskFault
        spec: {target: {role: follower}, action: {slow: 2s}, calls: [fsync], duration: 8s}
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: unavailability, atMost: 1500ms}
