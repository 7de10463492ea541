# Without repair, a store is not even eventually consistent.
#
#   faultlab run quorum-no-repair
#   faultlab run quorum-no-repair --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: quorum-no-repair
spec:
  title: Without repair, a store is not even eventually consistent
  description: >-
    One member is cut off for five seconds, and there are no hints, read repair or Merkle trees. After the heal its
    clients see new writes without the ones that came before, and the copies never agree again. Since each client
    stays with one member, it still sees its own writes and never goes back.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: QuorumStore
      metadata: {name: demo}
      spec: {writeQuorum: 1, readQuorum: 1, hints: false, readRepair: none, antiEntropy: 0s}
  load:
    system: {kind: QuorumStore, name: demo}
    users: 6
    arrival: {mode: constantRate, operationsPerSecond: 300}
    mix: {read: 80, write: 20}
    # Enough keys that some are not written again after the heal.
    keys: {count: 200}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {members: [demo-node-2]}}
          duration: 5s
  settle: 4s
  expect:
    - {anomaly: eventualViolated}
    - {anomaly: causalViolated}
    - {anomaly: monotonicWritesViolated}
    - {anomaly: writesFollowReadsViolated}
    - {check: readYourWrites}
    - {check: monotonicReads}
  alternatives:
    - title: Compare Merkle trees every second, which makes the copies agree but still allows stale reads
      set: [antiEntropy=1s]
      prevents: [eventualViolated]
    # Read repair alone does not converge: a write that reached one copy stays there until a read asks that copy.
    - title: Let quorums overlap, and repair both on each read and every second
      set: [writeQuorum=2, readQuorum=2, readRepair=blocking, antiEntropy=1s]
      prevents: [causalViolated, monotonicWritesViolated, writesFollowReadsViolated, eventualViolated]
