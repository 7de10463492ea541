# Powers off the leader's node in examples/raft.yaml, with every pod on it. The other members elect a new leader.
# It needs several nodes and their consent, as on `make kind-up`. Kubernetes sees the node turn NotReady after about 50 s.
# A fault runs once. To repeat it: kubectl replace --force -f chaos/faults/raft-node.yaml
apiVersion: faultlab.dev/v1alpha1
kind: NodeFault
metadata: {name: raft-node}
spec:
  selector: {system: {kind: RaftCluster, name: my-raft}}
  target: {role: leader}
  action: powerOff
  duration: 75s
