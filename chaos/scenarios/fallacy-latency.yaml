# Latency is not zero, so 20 clients get 200 operations a second at most.
#
#   faultlab run fallacy-latency
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: fallacy-latency
spec:
  title: Latency is not zero, so 20 clients get 200 operations a second at most
  description: >-
    The leader is 50 ms away from its clients. Each waits for a reply before it sends again, so it completes one
    operation per round trip of 100 ms, however fast the store is. Only more requests in flight raise the
    throughput.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3, onFollower: redirect}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    mix: {read: 50, write: 50}
    keys: {count: 200}
  warmUp: {duration: 3s}
  timeline:
    - at: 0s
      fault:
        kind: NetworkFault
        spec:
          of: {role: leader}
          peers: clients
          delay: {time: 50ms}
          duration: 7s
  settle: 3s
  expect:
    - {check: throughput, during: timeline.0, atMost: "200"}
    - {check: throughput, during: settle, relativeTo: timeline.0, atLeast: "1.5"}
    - {check: linearizable}
