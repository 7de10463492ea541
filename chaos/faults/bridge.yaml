# Two halves that do not hear each other, and one member between them that hears both. Either half is a
# majority together with that member. The half without the leader hears none: it asks for pre-votes, and
# the member in the middle, which hears the leader, grants none. So nobody takes over; without preVote
# and checkQuorum the leadership would go to and fro.
apiVersion: faultlab.dev/v1alpha1
kind: NetworkPartition
metadata: {name: bridge}
spec:
  selector: {system: {kind: RaftCluster, name: demo}}
  topology:
    type: bridge
    with: {role: follower}      # the member in the middle: one of the followers, at random
  duration: 10s
