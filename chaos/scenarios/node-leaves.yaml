# One of five nodes is removed under load. Its shards move to the other nodes before its pod is deleted.
#
#   faultlab run node-leaves
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: node-leaves
spec:
  title: A node leaves, and takes nothing with it
  description: >
    When kubectl scales a store down, no key may ever have fewer copies than it should. So the node that
    leaves is drained: its shards are copied to other nodes and change hands one after another. Its pod is
    deleted once it holds nothing. As in any StatefulSet only the last node can leave, and never one of the
    three that keep the map.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec: {nodes: 5}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 300}
    mix: {read: 60, write: 40}
    keys: {count: 1000}
  changes:
    - {at: 1s, spec: {nodes: 4}}
  settle: 7s
  expect:
    - {check: linearizable}
    - {check: singleOwner}
    - {check: acknowledgedWritesKept}
    - {check: balanced, atMost: "1.25"}
