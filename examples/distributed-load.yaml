# A Raft store under a load from two worker pods, which runs until you delete it.
#
#   kubectl apply -f examples/distributed-load.yaml
#   kubectl scale loadtest wide --replicas 4
#   kubectl get loadtest wide -w
apiVersion: faultlab.dev/v1alpha1
kind: RaftCluster
metadata: {name: wide}
spec:
  replicas: 3
  snapshot: {logSize: 1Mi}      # compact the log often, so that it stays small
---
apiVersion: faultlab.dev/v1alpha1
kind: LoadTest
metadata: {name: wide}
spec:
  system: {kind: RaftCluster, name: wide}
  workerPods: 2                 # they share the users and the rate, however many they are
  users: 24
  arrival: {mode: constantRate, operationsPerSecond: 120}
  record: false                 # a load that records a history cannot be scaled
