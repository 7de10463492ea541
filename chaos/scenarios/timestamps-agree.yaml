# With all clocks right, a log sorted by time has a possible order.
#
#   faultlab run timestamps-agree
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: timestamps-agree
spec:
  title: With all clocks right, timestamps give a possible order
  description: >-
    The election of timestamps-mislead, with no clock ahead. Sorted by their timestamps, all events come after
    their causes. That holds only while clocks differ by less than a message takes, as on one machine: on a
    cluster of several machines this run may fail, and then shows by how much.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      # demo-0 leads while it can, and otherwise demo-1.
      spec: {replicas: 3, logicalClocks: true, leaderPriority: {demo-0: 2, demo-1: 1}}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 9
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    operationTimeout: 1s
  warmUp: {duration: 2s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          duration: 8s
  settle: 2s
  expect:
    - {check: wallClockOrder}
    - {check: leaderChanged}
    - {check: linearizable}
