# An outbox row becomes visible after later ones.
#
#   faultlab run outbox-skips
#   faultlab run outbox-skips --set breakRule=relayAboveLast
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: outbox-skips
spec:
  title: An outbox row becomes visible after later ones
  description: >-
    A row gets its number at the insert, and becomes visible at the commit. One of two orders workers is paused
    between the two, while the other commits higher numbers. Our relay asks for all unsent rows and finds the slow
    one. A relay that asks for the rows above the last one that it sent never does.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: OrderProcessing
      metadata: {name: shop}
      spec:
        coordination: choreography
        workers: {orders: 2}
        databaseImage: postgres:18.6-bookworm
        brokerImage: rabbitmq:4.2.5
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
        spec: {target: {members: [shop-orders-0]}, action: pause, when: inserted, duration: 4s}
  settle: 2s
  expect:
    - {check: booksBalance}
