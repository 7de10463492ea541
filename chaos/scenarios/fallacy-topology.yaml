# Topology changes, so clients that keep their first map lose access to keys.
#
#   faultlab run fallacy-topology
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: fallacy-topology
spec:
  title: Topology changes, so clients that keep their first map lose access to keys
  description: >-
    Two nodes join three and take over some shards. The clients route by the slot map that they fetched at the
    start, and treat a redirect as an error. The store is healthy, yet every key that moved stays out of their
    reach.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec: {nodes: 3, shards: 10}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 10
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 100}
    keys: {count: 200}
    fixedMap: true
  warmUp: {duration: 4s}
  changes:
    - {at: 1s, spec: {nodes: 5}}
  settle: 5s
  expect:
    - {check: errorRate, during: warmUp, atMost: "0.05"}
    - {check: errorRate, during: settle, atLeast: "0.15"}
    - {check: linearizable}
