# The hot key changes every fifteen seconds, and the mitigation follows it.
#
#   faultlab run moving-hot-spot
#   faultlab run moving-hot-spot --set systems.0.spec.mitigator.mode=off --compare last
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: moving-hot-spot
spec:
  title: The hot spot moves on, and the cure follows
  description: >
    Popularity shifts, so a mitigation cannot be a one-time setting. Here, every fifteen seconds, a different key on a
    different node gets three reads in four. Each time the mitigator finds it and lets every node answer for it. With
    mode "off", the heat map shows one hot node after another.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec:
        capacity: {operationsPerSecond: 100}
        mitigator: {mode: act}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 100
    arrival: {mode: constantRate, operationsPerSecond: 330}
    mix: {read: 90, write: 10}
    keys: {count: 200, distribution: moving, hotKeys: 1, hotReads: 0.75, hotWrites: 0, moveEvery: 15s}
  # The run ends in the second half of a hot spot's period, after it has been detected.
  settle: 21s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: balanced, atMost: "1.25"}
    - {check: refused, atMost: "0.05"}
