# Three reads in four go to the same key. One node serves them all, until the key is cached on every node.
#
#   faultlab run celebrity-reads
#   faultlab run celebrity-reads --set systems.0.spec.mitigator.mode=off --compare last
#   faultlab run celebrity-reads --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: celebrity-reads
spec:
  title: Everybody reads one key, and it gets cached
  description: >
    Each key belongs to one shard, and a shard has one leader. So more nodes do not help with a key that
    everybody wants: its leader refuses the excess while the others are nearly idle. The mitigator finds the
    key and lets every node answer reads of it from a cache. No answer is stale, because a write first
    recalls every node's lease on the key. With mode "off", a third of the load is refused until the end.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec:
        # Each shard costs CPU even while it is idle.
        shards: 8
        # Low enough for a laptop to saturate. An even load takes 60 % of it, which leaves room to catch up
        # after the machine has stalled.
        capacity: {operationsPerSecond: 80}
        mitigator: {mode: act, staleReads: 1s}
  load:
    system: {kind: ShardedStore, name: demo}
    # More than fit in one node's queue, or the other nodes would sit idle. But fewer than fit in all four, or
    # any burst would be refused.
    users: 40
    arrival: {mode: constantRate, operationsPerSecond: 192}
    mix: {read: 90, write: 10}
    # The hot key is written about once a second, and each write costs its leader a read for every node.
    keys: {count: 200, distribution: hotspot, hotKeys: 1, hotReads: 0.75, hotWrites: 0.05}
  settle: 12s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: balanced, atMost: "1.25"}
    - {check: refused, atMost: "0.05"}
  alternatives:
    - title: Cache with a time to live, so that writes wait for nobody, but reads may be a second old
      set: [systems.0.spec.mitigator.cacheMode=ttl]
      shows: [staleRead]
      waives: [linearizable]
  timeout: 10m
