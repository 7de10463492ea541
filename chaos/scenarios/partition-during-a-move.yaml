# A node is cut off while shards are on their way to it and from it. Every key has one owner all the time.
#
#   faultlab run partition-during-a-move
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: partition-during-a-move
spec:
  title: The network breaks while keys change hands
  description: >
    demo-4 is leaving, so its shards move to the other nodes. Meanwhile demo-3, which holds some of these
    shards and receives others, is cut off for six seconds. This is how stores lose writes: the old owner and
    the new one both believe they have a key. Here a key changes hands with one entry in one log. A move that
    the cut affects waits, or continues with the remaining majority, and clients are asked to retry.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: ShardedStore
      metadata: {name: demo}
      spec: {nodes: 5}
  load:
    system: {kind: ShardedStore, name: demo}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 300}
    mix: {read: 50, write: 40, cas: 10}
    keys: {count: 500}
  changes:
    - {at: 1s, spec: {nodes: 4}}
  timeline:
    - at: 1s
      extendUpTo: 1m
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {members: [demo-3]}}
          duration: 6s
  settle: 5s
  expect:
    - {check: linearizable}
    - {check: singleOwner}
    - {check: acknowledgedWritesKept}
