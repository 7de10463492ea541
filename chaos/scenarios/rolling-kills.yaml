# Every member is killed, one after another.
#
#   faultlab run rolling-kills
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: rolling-kills
spec:
  title: Every member is killed, one after another
  description: >-
    Each of five members is killed in turn and restarts from its log, as in a careless rolling upgrade. A majority
    is up all the time, so writes pause only when the leader's turn comes. In the end no original process is left,
    and no acknowledged write is missing.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 40, write: 45, cas: 15}
    keys: {count: 200}
  timeline:
    - at: 3s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {members: [demo-0]}, action: kill, duration: 5s}
    - at: 11s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {members: [demo-1]}, action: kill, duration: 5s}
    - at: 19s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {members: [demo-2]}, action: kill, duration: 5s}
    - at: 27s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {members: [demo-3]}, action: kill, duration: 5s}
    - at: 35s
      extendUpTo: 1m
      fault:
        kind: ProcessFault
        spec: {target: {members: [demo-4]}, action: kill, duration: 5s}
  settle: 8s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
    - {check: leaderChanged}
    - {check: unavailability, atMost: 5s}
