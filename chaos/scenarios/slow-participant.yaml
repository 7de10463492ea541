# What a slow service costs each kind of transaction.
#
#   faultlab run slow-participant
#   faultlab run slow-participant --set transactions=twoPhaseCommit
#   faultlab run slow-participant --set transactions=none
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: slow-participant
spec:
  title: What a slow service costs each kind of transaction
  description: >-
    Every packet to and from the payments database takes 20 ms. A saga answers its customer at once, and finishes
    the order later. With two-phase commit the customer waits, and so does everybody who needs the same rows.
    Compare the table of orders in the three runs.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: OrderProcessing
      metadata: {name: shop}
      spec:
        transactions: saga
        databaseImage: postgres:18.6-bookworm
        brokerImage: rabbitmq:4.2.5
  load:
    system: {kind: OrderProcessing, name: shop}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 12}
    mix: {read: 40, write: 0, order: 50, cancel: 10}
    keys: {count: 20}
    operationTimeout: 4s
  warmUp: {duration: 4s, minimumOperationsPerSecond: 4}
  timeline:
    - at: 2s
      fault:
        kind: NetworkFault
        spec: {between: [{role: payments}, {role: payments-db}], delay: {time: 20ms}, duration: 6s}
  settle: 2s
  expect:
    - {check: booksBalance}
