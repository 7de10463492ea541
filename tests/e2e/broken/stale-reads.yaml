# A cluster that is broken on purpose, to see that the lab notices: a leader answers reads from memory without
# asking a majority whether it still leads (Raft paper, section 8). Must end in Fail, by the clients' history.
#
# Why it is certain: with checkQuorum off the leader that is cut off never learns that it was deposed. It goes on
# answering the reads of the clients on its side, while the majority's new leader acknowledges writes to the same
# few keys. Every such read after such a write goes back in time.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: stale-reads}
spec:
  title: A deposed leader goes on answering reads
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: broken}
      spec:
        replicas: 5
        checkQuorum: false
        testing: {breakRule: staleReads}
  load:
    system: {kind: RaftCluster, name: broken}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 500}
    mix: {read: 55, write: 45}
    keys: {count: 10, distribution: uniform}
    operationTimeout: 500ms
  warmUp: {duration: 2s, minimumOperationsPerSecond: 150}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: minority, with: {role: leader}, size: 2}
          duration: 6s
  settle: 2s
  expect:
    - {check: linearizable}
  timeout: 3m
