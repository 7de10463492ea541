# A machine that runs servers of both Redlock and etcd is powered off. Each lock keeps a majority of its servers.
# It needs several nodes, and the locks' clients on another one, as `make kind-up` has.
#
#   faultlab run locks-node-loss --context kind-faultlab
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: locks-node-loss
spec:
  title: A machine of both locks' servers is powered off
  description: >-
    Redlock's five Redis servers are independent only if their machines are. On three machines, one loss takes up to two
    of them, and one of etcd's three members. The machine stays off for longer than a lease, so a Redis that comes back
    empty has forgotten only locks that have expired.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      spec:
        backends: [{type: redlock, servers: 5}, {type: etcd, members: 3}]
        lease: 2s
        clients: 1
        workPerHold: 20ms
        holder: {workPerHold: 20ms}
  warmUp: {duration: 1s}
  timeline:
    - at: 2s
      fault:
        kind: NodeFault
        spec:
          target: {role: server, part: etcd}
          sharedWith: {role: server, part: redlock}
          mode: one
          maxAffected: 3        # two Redis servers and one member of etcd
          action: powerOff
          duration: 15s
  settle: 5s
  expect:
    - {check: mutualExclusion, of: redlock}
    - {check: mutualExclusion, of: etcd}
  timeout: 10m
