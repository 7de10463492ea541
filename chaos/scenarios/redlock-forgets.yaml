# A Redis server dies and comes back without its memory, and two clients hold a Redlock at once.
#
#   faultlab run redlock-forgets
#   faultlab run redlock-forgets --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: redlock-forgets
spec:
  title: A server forgets, and two hold the lock
  description: >
    A client that cannot reach two of five servers has its lock on the other three. One of these is killed and comes
    back empty: with the two that never knew of the lock it is a majority that gives it to somebody else. Redis persists
    nothing unless configured to. With appendfsync always, or a server that stays away for a lease before it comes back,
    there is no second holder.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      spec:
        backends: [{type: redlock, servers: 5, persistence: none}]
        lease: 10s
        clients: 1
        holder: {workPerHold: 20ms, extend: false}
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      fault:
        kind: NetworkPartition
        spec:
          topology:
            type: oneWay
            with: {members: [locks-redlock-holder]}
            towards: {members: [locks-redlock-3, locks-redlock-4]}
          duration: 20s
    # Keys that it set before the cut have expired by now. It is paused with the lock on three.
    - at: 10500ms
      fault:
        kind: ProcessFault
        spec: {target: {members: [locks-redlock-holder]}, action: pause, when: beforeWrite, duration: 8500ms}
    # The server must be back before the pause ends. A busy kubelet takes seconds to start a container.
    - at: 12500ms
      fault:
        kind: ProcessFault
        spec: {target: {members: [locks-redlock-2]}, action: kill, duration: 200ms}
  settle: 1s
  expect:
    - {anomaly: mutualExclusionViolated, of: redlock}
    - {anomaly: staleWriteAccepted, of: redlock}
  alternatives:
    - title: Sync each lock to disk
      set: [backends.0.persistence=always]
      prevents: [mutualExclusionViolated, staleWriteAccepted]
    - title: Keep a restarted server out of service until all leases have expired
      set: [backends.0.restarts=delayed]
      prevents: [mutualExclusionViolated, staleWriteAccepted]
