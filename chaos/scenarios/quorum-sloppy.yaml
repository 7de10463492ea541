# A sloppy quorum takes writes on both sides of a partition.
#
#   faultlab run quorum-sloppy
#   faultlab run quorum-sloppy --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: quorum-sloppy
spec:
  title: A sloppy quorum takes writes on both sides of a partition
  description: >-
    Each side replaces the owners that it cannot reach with other members, so both go on with W=R=2. Their
    quorums no longer overlap, and reads are stale. After the heal the substitutes deliver their hints. Nothing
    else repairs copies here.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: QuorumStore
      metadata: {name: demo}
      spec: {members: 5, sloppy: true, readRepair: none, antiEntropy: 0s}
  load:
    system: {kind: QuorumStore, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    keys: {count: 200}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology:
            type: groups
            groups: [[demo-node-0, demo-node-1], [demo-node-2, demo-node-3, demo-node-4]]
          duration: 8s
  settle: 3s
  expect:
    - {anomaly: staleRead}
    - {check: acknowledgedWritesKept}
    - {check: eventual}
  alternatives:
    - title: Use strict quorums, which refuse requests that cannot reach enough owners
      set: [sloppy=false]
      prevents: [staleRead]
