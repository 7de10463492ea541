# Makes one key of examples/sharding.yaml hot: a second load reads it more often than one node can answer.
# `kubectl wait --for=condition=Overloaded shardedstore/my-shards --timeout=3m` returns once that node refuses requests.
# `kubectl delete -f examples/sharding-hot-key.yaml` lets it cool down.
apiVersion: faultlab.dev/v1alpha1
kind: LoadTest
metadata: {name: my-shards-hot-key}
spec:
  system: {kind: ShardedStore, name: my-shards}
  arrival: {mode: constantRate, operationsPerSecond: 60}
  mix: {read: 1, write: 0}
  keys: {count: 1}
  record: false
