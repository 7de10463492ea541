# In a partition, a consistent store refuses the minority.
#
#   faultlab run cap-raft
#   faultlab run cap --alternatives    # both stores side by side
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: cap-raft
spec:
  title: In a partition, a consistent store refuses the minority
  description: >-
    Two of five members are cut off. Their clients are not served until the heal, and no client ever reads a
    stale value. The scenario cap makes the other choice under the same cut.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    keys: {count: 50}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology:
            type: groups
            groups: [[demo-0, demo-1], [demo-2, demo-3, demo-4]]
          duration: 8s
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: freshReads}
