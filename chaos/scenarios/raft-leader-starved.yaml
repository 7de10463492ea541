# The leader loses half of its CPU time, as under a quota that is too small or beside a noisy neighbour.
#
#   faultlab run raft-leader-starved
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-leader-starved
spec:
  title: A leader that is short of CPU slows everybody down
  description: >
    The leader is stopped for 100 ms of every 200 ms. That is shorter than an election timeout, so to its followers it
    looks healthy, while every client waits for it: a gray failure.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 5s}
  timeline:
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: StressFault
        spec: {target: {role: leader}, cpu: {percent: 50}, duration: 8s}
  settle: 3s
  expect:
    - {check: linearizable}
    - {check: unavailability, atMost: 1500ms}
