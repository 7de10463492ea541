# An orchestrator goes on where it was killed.
#
#   faultlab run saga-orchestrator-killed
#   faultlab run saga-orchestrator-killed --set consumers.deduplicate=false
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: saga-orchestrator-killed
spec:
  title: An orchestrator goes on where it was killed
  description: >-
    The orchestrator is killed right after its 20th command; the seed decides which step of which order that is.
    Later it is killed right after asking for a refund. Each time it reads its log and sends the last commands
    again. The services recognize them, so the refund happens once. Without that, it happens twice.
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
    arrival: {mode: constantRate, operationsPerSecond: 10}
    mix: {read: 30, write: 0, order: 45, cancel: 25}
    keys: {count: 8}
    operationTimeout: 4s
  warmUp: {duration: 3s, minimumOperationsPerSecond: 4}
  timeline:
    - at: 0s
      fault:
        kind: ProcessFault
        spec: {target: {role: coordinator}, action: kill, when: stepSent, nth: 20, duration: 5s}
    - at: 10s
      fault:
        kind: ProcessFault
        # A kubelet waits 10 s before a container's second restart.
        spec: {target: {role: coordinator}, action: kill, when: refundSent, duration: 12s}
  settle: 8s
  expect:
    - {check: booksBalance}
