# A growing number of clients contend for a lock, without faults. Measures throughput, waiting time, fairness and failed
# attempts for four locks in turn.
#
#   faultlab run lock-contention
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: lock-contention
spec:
  title: One client wants a lock, then ten, fifty, two hundred
  description: >
    One lock after the other, so that none is measured while another keeps the machine busy. etcd and Raft have a queue:
    clients are served in order and wait about equally long. The others have none. Their clients retry after a pause, so
    the client that just released the lock usually gets it again: quick for most holds, and a long wait for some. More
    waiting clients mean more failed attempts.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: LockComparison
      metadata: {name: locks}
      spec:
        lease: 15s  # with a short lease, the waiting clients' renewals would dominate the measurement
        steps: {clients: [1, 10, 50, 200], every: 5s}
        workPerHold: 5ms
        rest: 0s
        holder: {workPerHold: 5ms, rest: 500ms}
  warmUp: {duration: 1s}
  settle: 85s  # four locks with four steps of 5s, and one step more: the first one may have begun before
  expect:
    - {check: mutualExclusion}
  timeout: 5m  # on a cluster, its many pods may need a minute to start
