# The leader of a cluster of five is paused for longer than its followers wait, and is replaced. A long garbage
# collection or the migration of a virtual machine has the same effect.
#
#   faultlab run raft-leader-paused
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-leader-paused
spec:
  title: The leader is paused, and replaced before it resumes
  description: >
    Connections to a paused process stay open and nobody answers, so its clients wait. The others elect a new leader.
    When the old one resumes it still believes that it leads; it must neither confirm a write nor answer a read.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 600}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 5s}
  timeline:
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {role: leader}, action: pause, duration: 6s}
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
    # Five election timeouts of 500ms: two until a follower campaigns, two for a split vote, one for the messages.
    - {check: failover, atMost: 2500ms}
