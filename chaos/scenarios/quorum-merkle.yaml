# Merkle trees find what a member has missed.
#
#   faultlab run quorum-merkle
#   faultlab run quorum-merkle --set antiEntropy=0s    # fails: the copies stay different
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: quorum-merkle
spec:
  title: Merkle trees find what a member has missed
  description: >-
    A member is cut off for 15 seconds, and there are neither hints nor read repair. Afterwards the replicas
    compare trees of hashes and exchange only the records that differ. With R=1 each member answers from its own
    copy, so the final reads show that all are equal.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: QuorumStore
      metadata: {name: demo}
      spec: {readQuorum: 1, hints: false, readRepair: none}
  load:
    system: {kind: QuorumStore, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    keys: {count: 1000, distribution: zipfian}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 3s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {members: [demo-node-2]}}
          duration: 15s
  settle: 3s
  expect:
    - {check: eventual}
    - {check: acknowledgedWritesKept}
