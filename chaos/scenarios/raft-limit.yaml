# How much can a Raft cluster of three take? The load raises its rate until answers come too late.
#
#   faultlab run raft-limit
#   faultlab run raft-limit --set systems.0.spec.replicas=5 --compare last
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-limit
spec:
  title: The highest rate that a Raft cluster sustains
  description: >-
    Every write passes through the leader, and waits until a majority has it on disk. As the rate nears what the members
    can do, operations queue, and latency rises much faster than throughput. The load doubles its rate until more than
    one operation in a hundred takes over 100 ms, and then bisects. It also measures itself, so that a load generator
    without enough CPU or users is not mistaken for a slow store. Even an overloaded store must answer correctly.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    # Each user has one operation open at a time, so a queue of 100 ms at 6,000 operations/s takes 600 users.
    users: 600
    # The first rate that is tried.
    arrival: {mode: constantRate, operationsPerSecond: 500}
    mix: {read: 50, write: 50}
    keys: {count: 1000}
    findLimit: {p99: 100ms, errorRate: 0.01, stepDuration: 2s}
  warmUp: {duration: 2s}
  expect:
    - {check: highestRate}
    - {check: linearizable}
