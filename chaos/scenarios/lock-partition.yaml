# Four locks side by side, whose clients fall on the wrong side of a cut: they reach two of Redlock's five servers, one
# of Raft's three, and none of etcd's. Another client of each lock, which reaches the others, goes on.
#
#   faultlab run lock-partition
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: lock-partition
spec:
  title: Clients with a minority of the servers cannot get the lock
  description: >
    Redlock, etcd and Raft give a lock only with a majority of their servers, so that no two sides of a cut can have it.
    Whoever reaches fewer waits. With one Redis there is only one side that has it.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      spec: {lease: 2s, clients: 1, workPerHold: 20ms, holder: {workPerHold: 20ms}}
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      fault:
        kind: NetworkPartition
        spec:
          topology:
            type: oneWay
            with:
              members:
                - locks-redis-clients
                - locks-redlock-clients
                - locks-etcd-clients
                - locks-raft-clients
                - locks-raft-0
            towards:
              members:
                - locks-redis-0
                - locks-redlock-2
                - locks-redlock-3
                - locks-redlock-4
                - locks-etcd-0
                - locks-etcd-1
                - locks-etcd-2
                - locks-raft-1
                - locks-raft-2
          duration: 8s
  settle: 2s
  expect:
    - {check: mutualExclusion}
