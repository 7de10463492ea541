# The node that directs all moves is killed while shards move. Another takes over, and finishes what was
# begun.
#
#   faultlab run directory-fails-over
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: directory-fails-over
spec:
  title: The directory's leader dies, and nothing is lost
  description: >
    A map says which shard has which keys, and which nodes have which shard. On one node it would be a single
    point of failure. Here three nodes keep it, and their leader also directs the moves. That leader is killed
    while demo-4 is being drained. Clients carry on: they need the map only for routing, and each shard knows
    what it owns. The next leader finds the unfinished moves in the map.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec: {nodes: 5}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 300}
    mix: {read: 50, write: 40, cas: 10}
    keys: {count: 500}
  changes:
    - {at: 1s, spec: {nodes: 4}}
  timeline:
    - at: 1s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {role: leader}, action: kill, duration: 6s}
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: singleOwner}
    - {check: acknowledgedWritesKept}
    - {check: leaderChanged}
