# A short run for tests of the lab itself: three members, the leader isolated for five seconds.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: quick}
spec:
  title: The leader is isolated for a moment
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: quick}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: quick}
    users: 12
    arrival: {mode: constantRate, operationsPerSecond: 500}
    mix: {read: 40, write: 25, cas: 10, append: 15, incr: 10}
    keys: {count: 20, distribution: uniform}
    operationTimeout: 500ms
  warmUp: {duration: 2s}
  timeline:
    - at: 1s
      extendUpTo: 20s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          duration: 5s
  settle: 2s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
  timeout: 2m
