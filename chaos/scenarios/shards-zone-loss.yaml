# Every machine in one zone of a sharded store is powered off. Each shard loses one copy, and goes on with the other two.
# It needs nodes in three zones, as `make kind-up` has.
#
#   faultlab run shards-zone-loss --context kind-faultlab
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: shards-zone-loss
spec:
  title: A zone of a sharded store is powered off
  description: >-
    Three copies protect a shard only if they do not fail together. The store keeps the copies of each shard in
    different zones, so the loss of a zone leaves every shard a majority. The shards that were led from that zone elect
    new leaders, each for itself.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec: {nodes: 4, shards: 8}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 280}
    mix: {read: 20, write: 70, cas: 10}
    keys: {count: 200}
  timeline:
    - at: 5s
      extendUpTo: 1m
      fault:
        kind: NodeFault
        # The zone of the directory's leader, which has to fail over too.
        spec: {target: {role: leader}, topologyKey: topology.kubernetes.io/zone, action: powerOff, duration: 15s}
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: singleOwner}
    - {check: acknowledgedWritesKept}
    - {check: failover, atMost: 5s}
    - {check: errorRate, during: settle, atMost: "0.01"}
  timeout: 10m
