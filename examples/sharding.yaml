# A sharded store of four nodes under a light, even load, which runs until you delete it.
#
#   kubectl apply -f examples/sharding.yaml
#   kubectl wait --for=condition=Ready loadtest/my-shards --timeout=3m
#   kubectl apply -f examples/sharding-hot-key.yaml
#   kubectl wait --for=condition=Overloaded shardedstore/my-shards --timeout=3m
#   kubectl patch shardedstore my-shards --type merge -p '{"spec": {"mitigator": {"mode": "act"}}}'
#   kubectl patch shardedstore my-shards --type merge -p '{"spec": {"mitigator": {"mode": "off"}}}'
#   kubectl apply -f chaos/faults/sharding-partition.yaml
apiVersion: faultlab.dev/v1alpha1
kind: ShardedStore
metadata: {name: my-shards}
spec:
  nodes: 4
  shards: 8
  capacity: {operationsPerSecond: 40}   # of each node, which refuses the excess
  mitigator: {mode: "off"}              # "act" relieves hot nodes, and "observe" only reports them
  snapshot: {logSize: 1Mi}              # compact the log often, so that it stays small
---
apiVersion: faultlab.dev/v1alpha1
kind: LoadTest
metadata: {name: my-shards}
spec:
  system: {kind: ShardedStore, name: my-shards}
  arrival: {mode: constantRate, operationsPerSecond: 40}
  mix: {read: 80, write: 20}
  keys: {count: 200}
  record: false                         # only a Scenario checks a history, and this one would never end
