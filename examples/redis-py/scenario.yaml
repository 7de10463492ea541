# Your own Locust file against the lab's Raft store. docs/load.md explains it.
#
#   faultlab run examples/redis-py/scenario.yaml --locustfile examples/redis-py/locustfile.py
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: carts}
spec:
  title: Shoppers use redis-py while the leader is cut off
  systems:
    - {kind: RaftCluster, metadata: {name: carts}, spec: {replicas: 3}}
  load:
    system: {kind: RaftCluster, name: carts}
    users: 12
  timeline:
    - at: 1s
      fault: {kind: NetworkPartition, spec: {topology: {type: isolate, with: {role: leader}}, duration: 5s}}
  expect:
    - {check: leaderChanged}
    - {check: errorRate, during: fault, atMost: "0.6"}   # a third of the users are cut off, and all wait for the election
    - {check: recovered, atMost: 5s}
