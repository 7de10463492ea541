# An incident in three phases: a key that everybody reads, a counter that everybody increments, and then another counter.
#
#   faultlab run incident
#   faultlab run incident --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: incident
spec:
  title: The traffic changes twice, and each time the mitigator finds the new hot spot
  description: >
    Real incidents change while they last. First most reads go to one key, which a cache relieves. Then most
    operations increment one counter, and a cache is of no use: the counter has to be split. Then another
    counter becomes the hot one. Each phase has its own checks, so a good end cannot hide a bad middle.
    With mode "off", the store refuses much of the load in every phase.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec:
        shards: 8
        capacity: {operationsPerSecond: 80}
        # The load's counters are called c000000-shop, c000001-shop and so on.
        mitigator: {mode: act, allow: [cache, subShard], subShardableKeys: [c000000-shop, c000120-shop]}
  load:
    system: {kind: ShardedStore, name: demo}
    # Enough that the hot node refuses its excess. Fewer would all wait in its queue, and send less.
    users: 64
    arrival: {mode: constantRate, operationsPerSecond: 180}
    mix: {read: 90, write: 10}
    keys: {prefix: shop, count: 200, distribution: hotspot, hotReads: 0.75, hotWrites: 0}
  changes:
    - {at: 0s, name: hot-reads}
    - at: 15s
      name: hot-counter
      system: {kind: LoadTest}
      spec:
        mix: {read: 10, write: 0, incr: 90}
        keys: {hotReads: 0, hotWrites: 0.75}
    - at: 35s
      name: moved
      system: {kind: LoadTest}
      spec:
        keys: {firstHotKey: 120}
  settle: 20s
  expect:
    - {check: acknowledgedWritesKept}
    # Over the whole phase, with the seconds until the mitigator acts.
    - {check: errorRate, during: hot-reads, atMost: "0.15"}
    - {check: errorRate, during: hot-counter, atMost: "0.15"}
    - {check: errorRate, during: moved, atMost: "0.15"}
    # In the phase's last seconds.
    - {check: refused, during: hot-reads, atMost: "0.05"}
    - {check: refused, during: hot-counter, atMost: "0.05"}
    - {check: refused, during: moved, atMost: "0.05"}
    - {check: balanced, during: hot-reads, atMost: "1.6"}
    - {check: balanced, during: hot-counter, atMost: "1.6"}
    - {check: balanced, during: moved, atMost: "1.6"}
  alternatives:
    - title: Without the mitigator, one node refuses much of the load in every phase
      set: [systems.0.spec.mitigator.mode=off]
      shows: [errorRateTooHigh]
      waives: [refused, balanced]
  timeout: 10m
