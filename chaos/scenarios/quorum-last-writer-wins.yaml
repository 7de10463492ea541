# One fast clock makes acknowledged writes vanish.
#
#   faultlab run quorum-last-writer-wins
#   faultlab run quorum-last-writer-wins --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: quorum-last-writer-wins
spec:
  title: One fast clock makes acknowledged writes vanish
  description: >-
    Nothing is cut off. For eight seconds one member stamps its writes an hour ahead, and these win against all
    others for that hour. Later writes are acknowledged and dropped, long after the clock is right again.
    quorum-vector-clocks has the same fault and loses nothing.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: QuorumStore
      metadata: {name: demo}
      spec: {versions: lastWriterWins}
  load:
    system: {kind: QuorumStore, name: demo}
    users: 15
    mix: {read: 50, write: 50}
    arrival: {mode: constantRate, operationsPerSecond: 200}
    keys: {count: 20}
  warmUp: {duration: 3s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 1s
      fault:
        kind: ClockFault
        spec:
          target: {members: [demo-node-0]}
          jump: 1h
          duration: 8s
  settle: 5s
  expect:
    - {anomaly: acknowledgedWritesLost}
  alternatives:
    - title: Order writes by vector clocks
      scenario: quorum-vector-clocks
      prevents: [acknowledgedWritesLost]
