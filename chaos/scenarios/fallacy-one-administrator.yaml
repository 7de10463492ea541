# There is more than one administrator, so a scale-down meets a restart.
#
#   faultlab run fallacy-one-administrator
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: fallacy-one-administrator
spec:
  title: There is more than one administrator, so a scale-down meets a restart
  description: >-
    One administrator restarts demo-0 and demo-1 while another scales five members to three. Each step is safe
    alone; together they would leave one running member of three. The leader holds the change back until a majority
    of those three is up, so the cost is a stalled change instead of an outage.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 5}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 150}
  warmUp: {duration: 4s}
  timeline:
    - at: 1s
      fault:
        kind: ProcessFault
        spec:
          target: {members: [demo-0, demo-1]}
          action: kill
          duration: 8s
  changes:
    - {at: 4s, spec: {replicas: 3}}
  settle: 5s
  expect:
    - {check: voters, during: timeline.0, atLeast: "5"}
    - {check: voters, during: settle, atMost: "3"}
    - {check: unavailability, atMost: 3s}
    - {check: linearizable}
