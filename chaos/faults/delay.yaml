# The link between the leader and one follower takes 100 ms each way. The other followers still form a quorum.
apiVersion: faultlab.dev/v1alpha1
kind: NetworkFault
metadata: {name: delay}
spec:
  selector: {system: {kind: RaftCluster, name: demo}}
  between: [{role: leader, follow: false}, {role: follower, follow: false}]
  delay: {time: 100ms, jitter: 20ms}
  duration: 10s
