# The network is not homogeneous, so a leader on the slowest link slows everybody.
#
#   faultlab run fallacy-homogeneous
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: fallacy-homogeneous
spec:
  title: The network is not homogeneous, so a leader on the slowest link slows everybody
  description: >-
    The leader's links take 60 ms each way. Raft does not elect by latency, so every operation waits for them. Then
    the leader gets SIGTERM, hands over and restarts as a follower. Its links are as slow as before, but now only
    its own clients are affected.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3, heartbeatInterval: 200ms, electionTimeout: 1s}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 45
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 130}
  warmUp: {duration: 4s}
  timeline:
    - at: 1s
      fault:
        kind: NetworkFault
        spec:
          of: {role: leader}
          delay: {time: 60ms}
          duration: 13s
    - at: 6s
      fault:
        kind: ProcessFault
        spec:
          target: {role: leader}
          action: kill
          signal: TERM
          restartAfter: 500ms
          duration: 7s
  settle: 3s
  expect:
    - {check: latencyMs, during: timeline.0, atLeast: "120"}
    - {check: latencyMs, during: timeline.1, relativeTo: timeline.0, atMost: "0.5"}
    - {check: leaderChanged}
    - {check: linearizable}
