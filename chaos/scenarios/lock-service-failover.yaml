# The servers of four locks are killed one after the other, so that each leader is killed once. A holder works all the
# time and extends its lease. Who keeps the lock, and does a holder learn of its loss before another gets it?
#
#   faultlab run lock-service-failover
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: lock-service-failover
spec:
  title: The servers behind the locks are killed, one after the other
  description: >
    etcd and Raft choose another leader when theirs dies, Redlock does without one of five, and one Redis is all that
    there is. What was killed stays away for a lease: a Redis that comes back empty has forgotten nothing that counts.
    One client of each lock works all the time, and has to ask for more time again and again. Where nobody answers, it
    leaves before its lease runs out, and only then can somebody else get the lock.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      spec: {lease: 2s, clients: 1, workPerHold: 20ms, holder: {workPerHold: 30s}}
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      fault:
        kind: ProcessFault
        spec:
          target: {members: [locks-redis-0, locks-redlock-0, locks-etcd-0, locks-raft-0]}
          action: kill
          restartAfter: 2s
          duration: 2s
    - at: 5s
      fault:
        kind: ProcessFault
        spec: {target: {members: [locks-redlock-1, locks-etcd-1, locks-raft-1]}, action: kill, restartAfter: 2s, duration: 2s}
    - at: 10s
      fault:
        kind: ProcessFault
        spec: {target: {members: [locks-redlock-2, locks-etcd-2, locks-raft-2]}, action: kill, restartAfter: 2s, duration: 2s}
  settle: 2s
  expect:
    - {check: mutualExclusion, of: redis}
    - {check: mutualExclusion, of: redlock}
    - {check: mutualExclusion, of: etcd}
    - {check: mutualExclusion, of: raft}
    - {check: lossesHeardLate, atMost: "0"}
