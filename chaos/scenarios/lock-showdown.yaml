# Which lock should we use? Eight faults, one after the other, on four locks. The result is one table.
#
#   faultlab run lock-showdown
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: lock-showdown
spec:
  title: Eight faults, four locks, one table
  description: >
    Each lock meets the same faults, in its holder and in its servers. A lock fails in two ways. It may have two holders
    at once, or a former holder may write late, which only a fencing token lets the storage refuse. Otherwise a fault
    only costs time.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      # The lease is long enough for a busy kubelet to restart a server within it.
      spec: {lease: 10s, clients: 1, workPerHold: 20ms, rest: 300ms, holder: {workPerHold: 20ms, rest: 300ms}}
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      title: the holder is paused
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: pause, when: beforeWrite, duration: 14s, waitForNextHolder: 5s}
    # The next holder stays inside until the first has released what is no longer its lock.
    - at: 7s
      fault:
        kind: ProcessFault
        spec: {target: {role: clients}, action: pause, when: beforeWrite, duration: 10s}

    - at: 20s
      title: the holder is cut off while it works
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: pause, when: beforeLongWork, duration: 8s, restartAfter: 4s}
    - at: 20100ms
      fault:
        kind: NetworkPartition
        spec: {topology: {type: isolate, with: {role: holder}, towards: {role: server}}, duration: 14s}

    - at: 41s
      title: the holder is killed
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: kill, when: beforeWrite, duration: 4s}

    # As in redlock-forgets: the holder has its lock on a bare majority, and one server of that majority restarts.
    - at: 56s
      title: a server restarts, empty unless it has a disk
      fault:
        kind: NetworkPartition
        spec: {topology: {type: isolate, with: {role: holder}, towards: {role: minority}}, duration: 20s}
    - at: 67s
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: pause, when: beforeWrite, duration: 10s, restartAfter: 7s}
    - at: 67100ms
      fault:
        kind: ProcessFault
        spec: {target: {role: firstServer}, action: kill, duration: 200ms}

    # TCP may deliver a request from the start of that cut 26 s later, and it then takes the lock for one lease.
    - at: 93s
      title: the servers' clocks jump an hour ahead
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: pause, when: beforeWrite, duration: 10s, restartAfter: 7s}
    # The clocks stay ahead to the end: to set them back would be another fault. One fault shifts at most 16 clocks.
    - at: 93100ms
      fault: {kind: ClockFault, spec: {target: {role: majority}, jump: 1h, duration: 64s}}
    - at: 93100ms
      fault: {kind: ClockFault, spec: {target: {role: minority}, jump: 1h, duration: 64s}}

    # From here on a lock may be left half taken, and never be free again. So no later fault waits for a holder.
    - at: 104s
      title: the holder is killed inside acquire
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: kill, when: insideAcquire, duration: 5s}

    - at: 119s
      title: a minority of the servers is cut off
      fault:
        kind: NetworkPartition
        spec: {topology: {type: isolate, with: {role: minority}}, duration: 6s}

    - at: 132s
      title: a majority of the servers is cut off
      fault:
        kind: NetworkPartition
        spec: {topology: {type: isolate, with: {role: majority}}, duration: 6s}
  settle: 2s
  expect:
    - {anomaly: mutualExclusionViolated, of: redis}
    - {anomaly: staleWriteAccepted, of: redis}
    - {anomaly: mutualExclusionViolated, of: redlock}
    - {anomaly: staleWriteAccepted, of: redlock}
    - {check: mutualExclusion, of: etcd}
    - {check: staleWritesRefused, of: etcd}
    - {anomaly: mutualExclusionViolated, of: raft}
    - {check: staleWritesRefused, of: raft}
  timeout: 10m  # on a busy cluster, its many pods may need minutes to start
  unpreventable: >-
    Redis, Redlock and the Raft store end a lease by a server's wall clock, and no setting changes that. Use a lock like
    etcd's, which has a monotonic clock and gives fencing tokens.
