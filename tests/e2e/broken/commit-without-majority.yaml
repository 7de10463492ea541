# A cluster that is broken on purpose, to see that the lab notices: an entry counts as committed as soon as the
# leader has it, without a majority (Raft paper, section 5.3). Must end in Fail, by the clients' history or by the
# members' own events.
#
# Why it is certain: with checkQuorum off the leader that is cut off goes on acknowledging the writes of the clients
# on its side, which nobody else has. The majority's new leader does not know them, so its clients read what was
# there before; and when the cut heals they are gone from the old leader too, though it had applied them.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: commit-without-majority}
spec:
  title: A leader acknowledges writes that nobody else has
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: broken}
      spec:
        replicas: 5
        checkQuorum: false
        testing: {breakRule: commitWithoutMajority}
  load:
    system: {kind: RaftCluster, name: broken}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 500}
    mix: {read: 50, write: 50}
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
