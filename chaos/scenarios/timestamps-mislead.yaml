# One clock is ahead, and a log sorted by time shows effects before their causes.
#
#   faultlab run timestamps-mislead
#   faultlab run timestamps-mislead --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: timestamps-mislead
spec:
  title: One clock is ahead, and effects come before their causes
  description: >-
    The wall clock of demo-1 is five seconds ahead when the leader is cut off and demo-1 takes over.
    Raft does not mind, but whoever sorts the members' events by their timestamps reads the election in an order
    that cannot have happened. Lamport time gives a possible order. Vector clocks also show that the old leader
    stepped down concurrently with the election. timestamps-agree is the same run with all clocks right.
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
    - at: 0s
      extendUpTo: 1m
      fault:
        kind: ClockFault
        spec: {target: {members: [demo-1]}, jump: 5s, duration: 9s}
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          duration: 8s
  settle: 2s
  expect:
    - {anomaly: timestampsMisordered}
    - {check: leaderChanged}
    - {check: linearizable}
  alternatives:
    - title: Keep the difference between the clocks smaller than the delay of a message
      scenario: timestamps-agree
      prevents: [timestampsMisordered]
