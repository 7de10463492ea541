# A read model is thrown away and built again from its events.
#
#   faultlab run replay
#   faultlab run replay --set breakRule=mailOnReplay
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: replay
spec:
  title: A read model is thrown away and built again from its events
  description: >-
    The projector keeps its read model in memory, and is killed. Its successor reads the log from the start. At each
    position it has the model that the first one had at that moment. It also remembers which confirmations were
    mailed; one that does not mails them all again.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: OrderProcessing
      metadata: {name: shop}
      spec:
        coordination: choreography
        orders: eventSourced
        readModel: {}
        databaseImage: postgres:18.6-bookworm
        brokerImage: rabbitmq:4.2.5
  load:
    system: {kind: OrderProcessing, name: shop}
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 12}
    mix: {read: 15, write: 0, order: 70, cancel: 15}
    keys: {count: 20}
    operationTimeout: 4s
  warmUp: {duration: 3s, minimumOperationsPerSecond: 4}
  timeline:
    - at: 4s
      fault:
        kind: ProcessFault
        spec: {target: {role: projector}, action: kill, restartAfter: 2s, duration: 2s}
  settle: 4s
  expect:
    - {check: replaysAgree}
    - {check: readModelsAgree}
    - {check: mailsOnce}
