# The load comes from three pods, and the partition that cuts off the leader also divides them: one pod stays with the
# old leader, and two with the majority. Their operations are merged into one history. The second command breaks the
# rule that a leader asks a majority before it answers a read, and ends in Fail.
#
#   faultlab run raft-distributed-load
#   faultlab run raft-distributed-load --set testing.breakRule=staleReads
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-distributed-load
spec:
  title: Clients on three machines, on both sides of a partition
  description: >-
    A network that fails separates clients too. For six seconds, a third of them reach only the old leader and one
    follower, while the others go on writing to the majority. No client may read a value that has been overwritten,
    whichever machine it runs on.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      # Without checkQuorum the old leader does not step down, so only the rule for reads protects its clients.
      spec: {replicas: 5, checkQuorum: false}
  load:
    system: {kind: RaftCluster, name: demo}
    workerPods: 3
    # Each pod has two users for each member.
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 240}
    mix: {read: 60, write: 40}
    # Few keys, so that the majority soon overwrites each of them.
    keys: {count: 10}
    # A user whose write is stuck on the old leader soon gets to its next read.
    operationTimeout: 500ms
    retries: false
  warmUp: {duration: 2s}
  timeline:
    - at: 3s
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: minority, with: {role: leader}, size: 2}
          clients: split
          duration: 6s
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
  cleanup: always
  timeout: 10m
