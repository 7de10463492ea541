# The leader of a Raft cluster of five is cut off together with one follower. The other three elect a new leader and
# keep serving their clients, and when the cut heals the old leader learns that it no longer leads.
#
#   faultlab run raft-leader-partition
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-leader-partition
spec:
  title: The leader is cut off with a minority
  description: >-
    Raft is a protocol by which servers elect a leader and agree on the order of writes. It guarantees that acknowledged
    writes survive as long as a majority is up, and that reads never go back in time. The cut puts the leader into a
    minority of two for six seconds while clients on both sides keep working.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    # User i talks to member i modulo 5 only, so both sides of the cut have clients all the time.
    users: 20
    # An open-loop rate, independent of latency: 224 writes a second, cas among them. Timing the failover exactly
    # takes 200, and a machine that gets less load reports an upper bound.
    arrival: {mode: constantRate, operationsPerSecond: 280}
    mix: {read: 20, write: 60, cas: 20}
    keys: {count: 50, distribution: zipfian, exponent: 0.99}
    operationTimeout: 1s
  # A slow machine gets a longer warm-up. The five seconds between its end and the cut are the baseline.
  warmUp: {duration: 2s}
  timeline:
    - at: 5s
      # A slow machine gets less load, and then a longer cut, so that the cut still meets 500 operations.
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: minority, with: {role: leader}, size: 2}
          duration: 6s
          # The fault is refused if it would cut off more members, so that the other three stay a majority.
          maxAffected: 2
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
    # Five election timeouts of 500ms. A follower campaigns after one to two of them, a split vote costs up to two
    # more, and one is left for the votes and the first write.
    - {check: failover, atMost: 2500ms}
  cleanup: always
  timeout: 10m
