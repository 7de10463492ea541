# The same as raft-clock-lease with a clock that is only as slow as the setting allows: nothing stale is read.
#
#   faultlab run raft-clock-lease-holds
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-clock-lease-holds
spec:
  title: A lease covers clocks that are a little slow
  description: >-
    With reads: lease the leader answers at once for as long as the others have promised not to elect another, less the
    10 percent by which clocks may drift apart. Here its clock is 9 percent slow as it is cut off. Its lease ends before
    the others elect another leader, so it refuses reads in time.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3, reads: lease, maxClockDriftPercent: 10, electionTimeout: 1s, heartbeatInterval: 50ms}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 12
    arrival: {mode: constantRate, operationsPerSecond: 300}
    mix: {read: 70, write: 30}
    keys: {count: 10}
    operationTimeout: 250ms
  warmUp: {duration: 3s, minimumOperationsPerSecond: 100}
  timeline:
    - at: 1s
      fault:
        kind: ClockFault
        spec: {target: {role: leader}, driftPpm: -90000, clocks: [monotonic], duration: 12s}
    - at: 3s
      fault:
        kind: NetworkPartition
        spec: {topology: {type: isolate, with: {role: leader}}, duration: 9s}
  settle: 4s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
