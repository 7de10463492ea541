# Two sides that do not hear each other. Of five members the cut-off side has two, so the other side still
# is a majority and goes on.
apiVersion: faultlab.dev/v1alpha1
kind: NetworkPartition
metadata: {name: halves}
spec:
  selector: {system: {kind: RaftCluster, name: demo}}
  topology:
    type: halves
    with: {members: [demo-0]}   # on the smaller side; it is filled up at random (seed: N to repeat it)
  duration: 10s
