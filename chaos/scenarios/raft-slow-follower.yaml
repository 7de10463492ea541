# The link between the leader and one of its two followers takes 100 ms each way. Writes do not wait for it.
#
#   faultlab run raft-slow-follower
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-slow-follower
spec:
  title: A slow link to one follower does not slow the cluster
  description: >
    The leader commits an entry as soon as a majority has it, and the fast follower completes that majority. The slow
    follower reconnects once and then lags; pre-vote keeps it from deposing the leader. Only its own clients wait longer.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 450}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 5s}
  timeline:
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: NetworkFault
        spec:
          between: [{role: leader}, {role: follower}]
          delay: {time: 100ms, jitter: 10ms}
          duration: 8s
  settle: 4s
  expect:
    - {check: linearizable}
    - {check: leaderUnchanged}
    - {check: unavailability, atMost: 1s}
