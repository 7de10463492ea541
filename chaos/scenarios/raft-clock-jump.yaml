# The leader's wall clock jumps an hour ahead for eight seconds, as after a wrong answer from a time server.
#
#   faultlab run raft-clock-jump
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-clock-jump
spec:
  title: The leader's wall clock jumps an hour ahead
  description: >
    Raft needs no wall clock: votes and the log decide who leads and what is committed, and
    timeouts are measured on monotonic clocks. So the leader stays, and reads remain correct.
    Client sessions do expire by the wall clock, so a few writes are refused until their clients open new ones.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 12
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 100}
  timeline:
    - at: 2s
      fault:
        kind: ClockFault
        spec: {target: {role: leader}, jump: 1h, duration: 8s}
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
