# Raft survives crashes, but not a single liar.
#
#   faultlab run raft-leader-lies
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-leader-lies
spec:
  title: A lying leader gives its followers different values
  description: >-
    For seven seconds the leader sends one follower other values than the rest, under the same index and term. Raft
    compares only those numbers, so nobody notices. With reads: follower the deceived member answers from its own
    copy, also after the lie has ended. The run passes when the members' logs differ.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3, reads: follower, electionTimeout: 1s, heartbeatInterval: 50ms}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 6
    arrival: {mode: constantRate, operationsPerSecond: 240}
    mix: {read: 80, write: 20}
    # Enough keys that most forged values are not overwritten before the run ends.
    keys: {count: 300}
  warmUp: {duration: 2s, minimumOperationsPerSecond: 100}
  timeline:
    - at: 1s
      extendUpTo: 1m
      fault:
        kind: LieFault
        spec: {target: {role: leader}, lie: equivocate, duration: 7s}
  settle: 3s
  expect:
    - {anomaly: logMatching}
  unpreventable: >-
    No setting of Raft prevents this, because Raft trusts its members. Tolerating a liar takes 3f + 1 members and
    signed votes, as in byzantine-one-liar.
