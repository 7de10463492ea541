# In a partition, an available store answers with stale values.
#
#   faultlab run cap
#   faultlab run cap --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: cap
spec:
  title: In a partition, an available store answers with stale values
  description: >-
    Two of five members are cut off. Every member has a copy and needs no other to answer, so all clients are
    served, but neither side sees the other's writes. cap-raft makes the other choice under the same cut.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: QuorumStore
      metadata: {name: demo}
      spec: {members: 5, copies: 5, writeQuorum: 1, readQuorum: 1}
  load:
    system: {kind: QuorumStore, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    keys: {count: 50}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology:
            type: groups
            groups: [[demo-node-0, demo-node-1], [demo-node-2, demo-node-3, demo-node-4]]
          duration: 8s
  settle: 3s
  expect:
    - {anomaly: staleRead}
    - {check: eventual}
  alternatives:
    - title: Use a consistent store, which refuses requests on the minority side
      scenario: cap-raft
      prevents: [staleRead]
