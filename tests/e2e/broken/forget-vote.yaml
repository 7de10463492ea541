# A cluster that is broken on purpose, to see that the lab notices: a member grants any vote in its current term,
# as if it had forgotten that it voted (Raft paper, section 5.2). Must end in Fail: two members lead one term.
#
# Why it is certain: in the ring each member hears only its two neighbours, which together with itself are a
# majority of five. Whoever leads is not heard by the two members opposite; one of them campaigns and wins a new
# term with its neighbours' votes. A member on the other side, still in the old term, hears no leader any more and
# campaigns for that same term; a neighbour that has voted in it already votes again, and it wins as well. Who
# comes first is a race, run again about once a second for twenty seconds. preVote and checkQuorum would keep
# members that hear a leader out of it, so both are off.
#
# Now and then the cluster breaks while it starts, and the run ends in Fail before its fault. Either the first election
# has two winners, or a member that started late wins a term with an empty log, because the broken rule also skips the
# comparison of logs. The second case violates leader completeness, and no term has two leaders.
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: forget-vote}
spec:
  title: Members vote twice in a term
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: broken}
      spec:
        replicas: 5
        electionTimeout: 300ms
        preVote: false
        checkQuorum: false
        testing: {breakRule: forgetVote}
  load:
    system: {kind: RaftCluster, name: broken}
    users: 20
    arrival: {mode: constantRate, operationsPerSecond: 400}
    mix: {read: 45, write: 55}
    keys: {count: 10, distribution: uniform}
    operationTimeout: 500ms
  warmUp: {duration: 3s, minimumOperationsPerSecond: 150}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: majoritiesRing}
          duration: 20s
  settle: 3s
  expect:
    - {check: linearizable}
  timeout: 3m
