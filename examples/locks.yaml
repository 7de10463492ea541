# Redlock against etcd. Each lock gets its own servers and two Locust users, which take turns until you delete it.
#
#   kubectl apply -f examples/locks.yaml
#   kubectl apply -f chaos/faults/locks-pause-holder.yaml
#   kubectl apply -f chaos/faults/locks-kill-holder.yaml
#   kubectl apply -f chaos/faults/locks-partition.yaml
#   kubectl get lockcomparisons -w
apiVersion: faultlab.dev/v1alpha1
kind: LockComparison
metadata: {name: my-locks}
spec:
  backends:                     # the other types are redis and raft
    - {type: redlock, servers: 5}
    - {type: etcd, members: 3}
  lease: 2s
  clients: 1                    # beside the holder, which is the client that gets paused
  record: false                 # only a Scenario checks a history, and this one would never end
