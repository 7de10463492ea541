# A coordinator's log decides what its crash left open.
#
#   faultlab run two-phase-commit-recovers
#   faultlab run two-phase-commit-recovers --set transactions=none
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: two-phase-commit-recovers
spec:
  title: A coordinator's log decides what its crash left open
  description: >-
    One coordinator is killed just after it has logged a commit, and commits when it is back. The other is killed
    just before that, finds nothing in its log, and aborts. Orders that a service votes against leave no trace
    anywhere. Without transactions each crash leaves an order paid and not shipped.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: OrderProcessing
      metadata: {name: shop}
      spec:
        transactions: twoPhaseCommit
        workers: {coordinator: 2}
        databaseImage: postgres:18.6-bookworm
  load:
    system: {kind: OrderProcessing, name: shop}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 12}
    mix: {read: 40, write: 0, order: 50, cancel: 10}
    keys: {count: 20}
    operationTimeout: 4s
  warmUp: {duration: 3s, minimumOperationsPerSecond: 4}
  timeline:
    - at: 0s
      fault:
        kind: ProcessFault
        spec:
          target: {members: [shop-coordinator-0]}
          action: kill
          when: decided
          nth: 2
          restartAfter: 5s
          duration: 5s
    - at: 7s
      fault:
        kind: ProcessFault
        spec:
          target: {members: [shop-coordinator-1]}
          action: kill
          when: prepared
          nth: 2
          restartAfter: 5s
          duration: 5s
  settle: 3s
  expect:
    - {check: booksBalance}
    - {check: ordersIsolated}
