# Powers off a node that runs servers of both locks in examples/locks.yaml. Each lock keeps a majority of its servers.
# It needs several nodes and their consent, as on `make kind-up`.
# A fault runs once. To repeat it: kubectl replace --force -f chaos/faults/locks-node.yaml
apiVersion: faultlab.dev/v1alpha1
kind: NodeFault
metadata: {name: locks-node}
spec:
  selector: {system: {kind: LockComparison, name: my-locks}}
  target: {role: server, part: etcd}          # of the nodes of etcd's members,
  sharedWith: {role: server, part: redlock}   # those that also run a Redis server,
  mode: one                                   # and of those, one
  action: powerOff
  duration: 75s
