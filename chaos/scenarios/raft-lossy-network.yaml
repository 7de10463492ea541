# Every link between the members loses 10 % of its packets, and duplicates and reorders some of the rest.
#
#   faultlab run raft-lossy-network
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: raft-lossy-network
spec:
  title: A lossy network costs time and requests, but no data
  description: >
    TCP retransmits what is lost and hides duplicates and disorder, so the members see only stalls. After a long stall
    they reconnect, and a follower refuses its clients until then. A write waits only when the links to both followers
    stall. Every answer stays correct.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 450}
    mix: {read: 45, write: 40, cas: 15}
  warmUp: {duration: 5s}
  timeline:
    - at: 2s
      extendUpTo: 1m
      fault:
        kind: NetworkFault
        spec:
          mode: all
          loss: {percent: "10"}
          duplicate: {percent: "5"}
          reorder: {percent: "5"}
          duration: 8s
  settle: 4s
  expect:
    - {check: linearizable}
    - {check: acknowledgedWritesKept}
