# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: orderprocessings.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: OrderProcessing
    listKind: OrderProcessingList
    plural: orderprocessings
    singular: orderprocessing
    shortNames:
    - shop
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Orders, inventory, payments and shipping, each with its own PostgreSQL, and RabbitMQ
          between them.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Only the images, the resources and `readModel.projection` can be changed afterwards.
            properties:
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                description: The members' image; defaults to the operator's setting.
              logicalClocks:
                type: boolean
                description: Messages between members carry a Lamport time and a vector clock, and so
                  do their events. Off by default.
              transactions:
                default: saga
                description: 'none: each service commits by itself, one after another. twoPhaseCommit:
                  all commit or none does. saga: each commits by itself, and earlier steps are compensated
                  if one fails.'
                enum:
                - none
                - twoPhaseCommit
                - saga
                type: string
              coordination:
                enum:
                - orchestration
                - choreography
                type: string
                description: 'For sagas. orchestration (the default): a coordinator sends commands. choreography:
                  each service reacts to the others'' events.'
              publishing:
                enum:
                - outbox
                - databaseFirst
                - queueFirst
                type: string
                description: 'For sagas: how a new order and its event are written. outbox (the default):
                  in one transaction. databaseFirst, queueFirst: one after the other. All other events
                  use an outbox.'
              confirms:
                type: boolean
                description: 'For sagas: wait until the broker has stored a message. True by default.
                  A queue then has it on disk, a log perhaps only in memory.'
              messages:
                enum:
                - queue
                - log
                type: string
                description: 'For sagas. queue: a message is taken once. log (the default): messages are
                  kept for a time, read by offset, and can be read again.'
              retention:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: How long a log keeps messages; 1h by default. It drops whole segments, and
                  only when it begins a new one.
              consumers:
                description: For sagas.
                properties:
                  acknowledge:
                    default: last
                    description: Before handling a message (at most once), or after it (at least once).
                      On a log, to acknowledge is to store the next offset.
                    enum:
                    - first
                    - last
                    type: string
                  deduplicate:
                    default: true
                    description: Note each message in the transaction that handles it, and ignore a second
                      copy.
                    type: boolean
                  concurrency:
                    maximum: 16
                    minimum: 1
                    type: integer
                    description: How many messages a worker handles at once; 16 by default. Those of one
                      order wait for each other. A projector always takes one at a time.
                    format: int64
                type: object
              orders:
                default: eventSourced
                description: The orders service appends events, or updates a row for each order.
                enum:
                - eventSourced
                - rows
                type: string
              readModel:
                description: For sagas. Without it, customers read from the orders service's database.
                properties:
                  projectors:
                    default: 1
                    description: How many projectors run. They keep the model in memory; the first also
                      mails confirmations.
                    maximum: 2
                    minimum: 1
                    type: integer
                    format: int64
                  waitForPosition:
                    default: false
                    description: A read waits until the projector has the orders that its customer placed.
                    type: boolean
                  projection:
                    default: correct
                    description: The projectors' code, with or without a bug. It can be changed, which
                      replaces them.
                    enum:
                    - correct
                    - ignoresCancellations
                    type: string
                type: object
              workers:
                description: The number of processes. Those of one service share its database.
                properties:
                  orders:
                    default: 1
                    description: Processes of the orders service; only one with two-phase commit.
                    maximum: 2
                    minimum: 1
                    type: integer
                    format: int64
                  inventory:
                    default: 1
                    description: Processes of the inventory service; only one with two-phase commit.
                    maximum: 2
                    minimum: 1
                    type: integer
                    format: int64
                  coordinator:
                    default: 1
                    description: Each has its own log. Sagas have at most one.
                    maximum: 2
                    minimum: 1
                    type: integer
                    format: int64
                type: object
                default:
                  orders: 1
                  inventory: 1
                  coordinator: 1
              stepTimeout:
                default: 2s
                description: How long the coordinator waits for a step or a vote.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              breakRule:
                enum:
                - forgetDecision
                - abortInDoubt
                - forgetSagas
                - forgetCancel
                - relayAboveLast
                - mailOnReplay
                - skipUnfinished
                type: string
                description: 'A safety rule to break on purpose. forgetDecision: a commit is not logged.
                  abortInDoubt: a participant gives up waiting. forgetSagas: a restarted orchestrator
                  resumes nothing. forgetCancel: a compensation leaves no note. relayAboveLast: the relay
                  skips outbox rows that commit late. mailOnReplay: a replay mails confirmations again.
                  skipUnfinished: a consumer stores an offset beyond a message that it has not finished.'
              databaseImage:
                default: postgres:18-bookworm
                description: 'PostgreSQL''s image: an official one, Debian or Alpine.'
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
              brokerImage:
                default: rabbitmq:4.2
                description: RabbitMQ's image; only sagas run it.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
              serverResources:
                description: The requests and limits of each server; `resources` are the services'.
                properties:
                  requests:
                    description: The resources reserved for the container.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: CPU, such as 500m for half a core.
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: Memory, such as 256Mi.
                    type: object
                    default:
                      cpu: 50m
                      memory: 64Mi
                  limits:
                    description: The container's limits.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: CPU, such as 500m for half a core.
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: Memory, such as 256Mi.
                    type: object
                    default:
                      memory: 256Mi
                type: object
                default:
                  requests:
                    cpu: 50m
                    memory: 64Mi
                  limits:
                    memory: 1Gi
              nodeSelector:
                additionalProperties:
                  maxLength: 63
                  type: string
                maxProperties: 32
                type: object
                description: The labels that a pod's node must have, as in a pod's spec.
              tolerations:
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 32
                type: array
                description: The taints that the pods tolerate, as in a pod's spec.
              affinity:
                type: object
                x-kubernetes-preserve-unknown-fields: true
                description: As in a pod's spec. A podAffinity or podAntiAffinity replaces the members'
                  default spread over zones and nodes.
              topologySpreadConstraints:
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 8
                type: array
                description: As in a pod's spec; they replace the members' default spread. One without
                  a labelSelector counts the pods of the same role.
              resources:
                description: Requests and limits of one container, as in a pod's spec.
                properties:
                  requests:
                    description: The resources reserved for the container.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: CPU, such as 500m for half a core.
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: Memory, such as 256Mi.
                    type: object
                    default:
                      cpu: 50m
                      memory: 64Mi
                  limits:
                    description: The container's limits.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: CPU, such as 500m for half a core.
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                        description: Memory, such as 256Mi.
                    type: object
                    default:
                      memory: 256Mi
                type: object
                default:
                  requests:
                    cpu: 50m
                    memory: 64Mi
                  limits:
                    memory: 256Mi
            type: object
            x-kubernetes-validations:
            - message: 'only image, nodeSelector, tolerations, affinity, topologySpreadConstraints, resources,
                databaseImage, brokerImage, serverResources and readModel.projection can be changed, because
                stored data depends on the rest: delete this resource and apply it again'
              rule: '(has(self.logicalClocks) ? has(oldSelf.logicalClocks) && self.logicalClocks == oldSelf.logicalClocks
                : !has(oldSelf.logicalClocks)) && (has(self.transactions) ? has(oldSelf.transactions)
                && self.transactions == oldSelf.transactions : !has(oldSelf.transactions)) && (has(self.coordination)
                ? has(oldSelf.coordination) && self.coordination == oldSelf.coordination : !has(oldSelf.coordination))
                && (has(self.publishing) ? has(oldSelf.publishing) && self.publishing == oldSelf.publishing
                : !has(oldSelf.publishing)) && (has(self.confirms) ? has(oldSelf.confirms) && self.confirms
                == oldSelf.confirms : !has(oldSelf.confirms)) && (has(self.messages) ? has(oldSelf.messages)
                && self.messages == oldSelf.messages : !has(oldSelf.messages)) && (has(self.retention)
                ? has(oldSelf.retention) && self.retention == oldSelf.retention : !has(oldSelf.retention))
                && (has(self.consumers) ? has(oldSelf.consumers) && self.consumers == oldSelf.consumers
                : !has(oldSelf.consumers)) && (has(self.orders) ? has(oldSelf.orders) && self.orders ==
                oldSelf.orders : !has(oldSelf.orders)) && (has(self.workers) ? has(oldSelf.workers) &&
                self.workers == oldSelf.workers : !has(oldSelf.workers)) && (has(self.stepTimeout) ? has(oldSelf.stepTimeout)
                && self.stepTimeout == oldSelf.stepTimeout : !has(oldSelf.stepTimeout)) && (has(self.breakRule)
                ? has(oldSelf.breakRule) && self.breakRule == oldSelf.breakRule : !has(oldSelf.breakRule))'
            - message: 'only the projection of readModel can be changed: delete this resource and apply
                it again'
              rule: 'has(self.readModel) ? has(oldSelf.readModel) && self.readModel.projectors == oldSelf.readModel.projectors
                && self.readModel.waitForPosition == oldSelf.readModel.waitForPosition : !has(oldSelf.readModel)'
            - message: 'coordination belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.coordination)
            - message: 'publishing belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.publishing)
            - message: 'confirms belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.confirms)
            - message: 'messages belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.messages)
            - message: 'retention belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.retention)
            - message: 'consumers belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.consumers)
            - message: 'readModel belongs to sagas: leave it out, or write transactions: saga'
              rule: (self.transactions == 'saga') || !has(self.readModel)
            - message: 'these settings lose messages, which the orchestrator does not send again: write
                coordination: choreography, or leave out publishing, confirms and consumers.acknowledge'
              rule: '!(self.transactions == ''saga'') || (has(self.coordination) && self.coordination
                == ''choreography'') || !((has(self.publishing) && self.publishing != ''outbox'') || (has(self.confirms)
                && !self.confirms) || (has(self.consumers) && self.consumers.acknowledge == ''first''))'
            - message: 'a queue keeps a message until it is taken: leave retention out, or write messages:
                log'
              rule: '!has(self.retention) || !(has(self.messages) && self.messages == ''queue'')'
            - message: 'a read model is built from events: write orders: eventSourced, or leave readModel
                out'
              rule: '!has(self.readModel) || self.orders == ''eventSourced'''
            - message: 'sagas have at most one orchestrator: leave workers.coordinator out'
              rule: '!(self.transactions == ''saga'') || self.workers.coordinator == 1'
            - message: 'two-phase commit has one worker per service: leave out workers.orders and workers.inventory'
              rule: self.transactions != 'twoPhaseCommit' || self.workers.orders + self.workers.inventory
                == 2
            - message: 'breakRule forgetDecision or abortInDoubt would break nothing here: write transactions:
                twoPhaseCommit'
              rule: '!has(self.breakRule) || !(self.breakRule in [''forgetDecision'', ''abortInDoubt''])
                || self.transactions == ''twoPhaseCommit'''
            - message: 'breakRule forgetSagas or forgetCancel would break nothing here: write transactions:
                saga with orchestration'
              rule: '!has(self.breakRule) || !(self.breakRule in [''forgetSagas'', ''forgetCancel''])
                || ((self.transactions == ''saga'') && !(has(self.coordination) && self.coordination ==
                ''choreography''))'
            - message: 'breakRule relayAboveLast would break nothing here: write transactions: saga'
              rule: '!has(self.breakRule) || !(self.breakRule in [''relayAboveLast'']) || (self.transactions
                == ''saga'')'
            - message: 'breakRule skipUnfinished would break nothing here: write transactions: saga with
                messages: log'
              rule: '!has(self.breakRule) || !(self.breakRule in [''skipUnfinished'']) || ((self.transactions
                == ''saga'') && !(has(self.messages) && self.messages == ''queue''))'
            - message: 'breakRule mailOnReplay would break nothing here: write readModel: {}'
              rule: '!has(self.breakRule) || !(self.breakRule in [''mailOnReplay'']) || has(self.readModel)'
            - message: 'retention is out of range: write 1s to 24h'
              rule: '!has(self.retention) || !self.retention.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.retention) >= duration(''1s'') && duration(self.retention) <= duration(''24h''))'
            - message: 'stepTimeout is out of range: write 200ms to 1m'
              rule: '!has(self.stepTimeout) || !self.stepTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.stepTimeout) >= duration(''200ms'') && duration(self.stepTimeout) <=
                duration(''1m''))'
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              transactions: saga
              orders: eventSourced
              workers:
                orders: 1
                inventory: 1
                coordinator: 1
              stepTimeout: 2s
              databaseImage: postgres:18-bookworm
              brokerImage: rabbitmq:4.2
              serverResources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 1Gi
          status:
            description: The observed state of a group.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                description: The observed state, one entry for each type.
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      description: The aspect, such as Ready.
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      description: Whether it holds.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: A machine-readable reason in CamelCase.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: A human-readable message.
                      maxLength: 2048
                      type: string
                    observedGeneration:
                      minimum: 0
                      type: integer
                      description: The metadata.generation that this applies to.
                      format: int64
                    lastTransitionTime:
                      default: ''
                      description: When status last changed; RFC 3339.
                      maxLength: 40
                      type: string
                  required:
                  - type
                  - status
                  - reason
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
              members:
                default: []
                description: The members as the operator last saw them.
                items:
                  description: One member as the operator last saw it.
                  properties:
                    name:
                      description: The member's pod.
                      maxLength: 63
                      type: string
                    node:
                      maxLength: 253
                      type: string
                      description: The Kubernetes node of its pod.
                    zone:
                      maxLength: 63
                      type: string
                      description: That node's zone, if it has one.
                    nodeReady:
                      type: boolean
                      description: Whether that node is Ready.
                    role:
                      maxLength: 32
                      type: string
                      description: The role that it reports.
                    reachable:
                      description: Whether the operator reached its admin port at the last poll.
                      type: boolean
                    ready:
                      default: false
                      description: Whether it reports that it can serve clients.
                      type: boolean
                    term:
                      minimum: 0
                      type: integer
                      description: The term that it reports.
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: Whom it follows.
                    latest:
                      default: ''
                      description: The last event that it reported.
                      maxLength: 1024
                      type: string
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 32
                type: array
              placement:
                maxLength: 2048
                type: string
                description: The members on each node, as `kubectl get -o wide` shows them.
              hasBeenReady:
                type: boolean
                description: True once the system has been Ready.
              readyMembers:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 8/8.'
              leader:
                maxLength: 63
                type: string
                description: The leader, if the members report one.
              term:
                minimum: 0
                type: integer
                description: The leader's term.
                format: int64
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 39
          message: 'metadata.name is too long for member names to be derived from it: write at most 39
            characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is also its Service''s name: write lowercase letters, digits and
            ''-'', beginning with a letter, such as demo or demo-2'
        - rule: '!self.metadata.name.endsWith(''-load'')'
          message: 'a name that ends in -load would collide with a LoadTest''s load: write another metadata.name'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: All members serve.
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of the desired number.
    - name: Transactions
      type: string
      jsonPath: .spec.transactions
      description: How an order stays whole.
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Available
      type: string
      jsonPath: .status.conditions[?(@.type=="Available")].status
      description: Whether it serves, even if some members do not.
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: SurvivesNodeLoss
      type: string
      jsonPath: .status.conditions[?(@.type=="SurvivesNodeLoss")].status
      description: Whether it would still serve after the loss of any one node.
      priority: 1
    - name: Placement
      type: string
      jsonPath: .status.placement
      description: The members on each node.
      priority: 1
