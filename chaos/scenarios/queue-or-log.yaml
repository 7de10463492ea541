# On a log each consumer reads everything, and can read it again.
#
#   faultlab run queue-or-log
#   faultlab run queue-or-log --set messages=queue
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: queue-or-log
spec:
  title: On a log each consumer reads everything, and can read it again
  description: >-
    Two projectors build read models from the same events, with a bug: they ignore cancellations. The fix replaces
    them. On a log each new projector reads all events from the start, and both end up right. On a queue the two
    share the events, and what one has taken is gone.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: OrderProcessing
      metadata: {name: shop}
      spec:
        coordination: choreography
        messages: log
        readModel: {projectors: 2, waitForPosition: false, projection: ignoresCancellations}
        databaseImage: postgres:18.6-bookworm
        brokerImage: rabbitmq:4.2.5
  load:
    system: {kind: OrderProcessing, name: shop}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 10}
    mix: {read: 20, write: 0, order: 55, cancel: 25}
    keys: {count: 8}
    operationTimeout: 4s
  warmUp: {duration: 3s, minimumOperationsPerSecond: 4}
  changes:
    - {at: 3s, spec: {readModel: {projection: correct}}}
  settle: 8s
  expect:
    - {check: booksBalance}
    - {check: readModelsAgree}
