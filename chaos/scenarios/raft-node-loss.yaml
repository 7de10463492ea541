# The machine of a Raft cluster's leader is powered off, with every pod on it. The members on the other machines elect a
# new leader, and the lost ones catch up once their machine is back. It needs several nodes, as `make kind-up` has.
#
#   faultlab run raft-node-loss --context kind-faultlab
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-node-loss
spec:
  title: The leader's machine is powered off
  description: >-
    Members that share a machine fail together. Five members on three machines lose at most two of them at once, so a
    majority remains, and it has every acknowledged write. Raft fails over after an election timeout, long before
    Kubernetes notices that a node is gone.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    # 224 writes a second. Timing the failover exactly takes 200.
    arrival: {mode: constantRate, operationsPerSecond: 280}
    mix: {read: 20, write: 60, cas: 20}
    keys: {count: 50, distribution: zipfian, exponent: 0.99}
    operationTimeout: 1s
  warmUp: {duration: 2s}
  timeline:
    - at: 5s
      extendUpTo: 1m
      fault:
        kind: NodeFault
        # With a duration of 75s, Kubernetes also sees the node turn NotReady.
        spec: {target: {role: leader}, action: powerOff, duration: 10s}
  # The settling begins when the node and all members are back.
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: leaderChanged}
    - {check: failover, atMost: 2500ms}
    - {check: errorRate, during: settle, atMost: "0.01"}
  timeout: 10m
