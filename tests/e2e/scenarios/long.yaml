# For tests that interrupt a run: the leader is isolated at once, for twenty seconds, under a light load.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: long}
spec:
  title: The leader is isolated for twenty seconds
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: long}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: long}
    users: 12
    arrival: {mode: constantRate, operationsPerSecond: 100}
    mix: {read: 40, write: 45, cas: 15}
    keys: {count: 20, distribution: uniform}
    operationTimeout: 500ms
  warmUp: {duration: 1s, minimumOperationsPerSecond: 10}
  timeline:
    - at: 0s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          duration: 20s
  settle: 2s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
  timeout: 2m
