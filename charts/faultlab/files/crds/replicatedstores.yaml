# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: replicatedstores.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ReplicatedStore
    listKind: ReplicatedStoreList
    plural: replicatedstores
    singular: replicatedstore
    shortNames:
    - replicated
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: 'PostgreSQL servers with streaming replication: one leader, and replicas that can
          take over.'
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The servers, what a commit waits for, and how the leader is replaced.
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
              replicas:
                default: 3
                description: The number of servers, including the leader.
                maximum: 7
                minimum: 1
                type: integer
                format: int64
              replication:
                default: async
                description: 'What a commit waits for. async: no replica. sync: one (FIRST 1). quorum:
                  as many as make a majority with the leader (ANY n).'
                enum:
                - async
                - sync
                - quorum
                type: string
              synchronousCommit:
                default: remote_flush
                description: Whether those replicas must have the commit on disk (PostgreSQL's `on`),
                  or show it to readers as well.
                enum:
                - remote_flush
                - remote_apply
                type: string
              failover:
                description: How a leader is replaced. The failover agents beside the servers decide it
                  among themselves.
                properties:
                  mode:
                    default: none
                    description: 'none: never; the leader resumes when it is back. timeout: the lowest-numbered
                      of the replicas that hear each other, but not the leader, promotes itself, and the
                      old leader keeps leading. quorum: a majority elects the member with the most log,
                      and a leader without a majority stops before that. fenced: as quorum, and the old
                      leader''s pod is ended first.'
                    enum:
                    - none
                    - timeout
                    - quorum
                    - fenced
                    type: string
                  after:
                    default: 3s
                    description: How long the leader must be silent. With quorum and fenced, a leader
                      without a majority stops after two thirds of it.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                type: object
                x-kubernetes-validations:
                - message: 'after is out of range: write 2s to 10m'
                  rule: '!has(self.after) || !self.after.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.after) >= duration(''2s'') && duration(self.after) <= duration(''10m''))'
                default:
                  mode: none
                  after: 3s
              clients:
                description: How the clients of a LoadTest behave.
                properties:
                  cancelAfter:
                    default: 0s
                    description: Cancel a write after this time, as drivers with a query timeout do; 0s
                      never does. It must be shorter than the load's operationTimeout to have an effect.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  waitForPosition:
                    default: false
                    description: 'Read at a replica only once it has replayed the client''s last write.
                      Applies to loads with reads: serializable, which read at replicas.'
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'cancelAfter is out of range: write 0s to 1m'
                  rule: '!has(self.cancelAfter) || !self.cancelAfter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.cancelAfter) >= duration(''0s'') && duration(self.cancelAfter) <=
                    duration(''1m''))'
                default:
                  cancelAfter: 0s
                  waitForPosition: false
              walSenderTimeout:
                default: 2s
                description: When the leader drops a silent replica; PostgreSQL's own is 60s.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              walReceiverTimeout:
                default: 2s
                description: When a replica drops a silent leader; PostgreSQL's own is 60s.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              walRetrieveRetryInterval:
                default: 500ms
                description: How soon a replica connects again; PostgreSQL's own is 5s.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              maxConnections:
                default: 300
                description: A client that gives up on a waiting commit leaves its server process behind,
                  so allow one for each attempt during a fault.
                maximum: 2000
                minimum: 10
                type: integer
                format: int64
              serverImage:
                default: postgres:18-bookworm
                description: 'PostgreSQL''s image: an official one, Debian or Alpine. `image` is for the
                  failover agent.'
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
              serverResources:
                description: PostgreSQL's requests and limits; `resources` are for the failover agent.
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
                serverImage and serverResources can be changed, because stored data depends on the rest:
                delete this resource and apply it again'
              rule: '(has(self.logicalClocks) ? has(oldSelf.logicalClocks) && self.logicalClocks == oldSelf.logicalClocks
                : !has(oldSelf.logicalClocks)) && (has(self.replicas) ? has(oldSelf.replicas) && self.replicas
                == oldSelf.replicas : !has(oldSelf.replicas)) && (has(self.replication) ? has(oldSelf.replication)
                && self.replication == oldSelf.replication : !has(oldSelf.replication)) && (has(self.synchronousCommit)
                ? has(oldSelf.synchronousCommit) && self.synchronousCommit == oldSelf.synchronousCommit
                : !has(oldSelf.synchronousCommit)) && (has(self.failover) ? has(oldSelf.failover) && self.failover
                == oldSelf.failover : !has(oldSelf.failover)) && (has(self.clients) ? has(oldSelf.clients)
                && self.clients == oldSelf.clients : !has(oldSelf.clients)) && (has(self.walSenderTimeout)
                ? has(oldSelf.walSenderTimeout) && self.walSenderTimeout == oldSelf.walSenderTimeout :
                !has(oldSelf.walSenderTimeout)) && (has(self.walReceiverTimeout) ? has(oldSelf.walReceiverTimeout)
                && self.walReceiverTimeout == oldSelf.walReceiverTimeout : !has(oldSelf.walReceiverTimeout))
                && (has(self.walRetrieveRetryInterval) ? has(oldSelf.walRetrieveRetryInterval) && self.walRetrieveRetryInterval
                == oldSelf.walRetrieveRetryInterval : !has(oldSelf.walRetrieveRetryInterval)) && (has(self.maxConnections)
                ? has(oldSelf.maxConnections) && self.maxConnections == oldSelf.maxConnections : !has(oldSelf.maxConnections))'
            - message: 'a commit would wait for a replica that does not exist: write replicas: 2 or replication:
                async'
              rule: self.replication == 'async' || self.replicas >= 2
            - message: 'fewer than three members have no majority without the leader: write replicas:
                3, or failover.mode: timeout or none'
              rule: '!(self.failover.mode in [''quorum'', ''fenced'']) || self.replicas >= 3'
            - message: 'remote_apply has no effect while commits wait for no replica: write replication:
                sync or quorum'
              rule: self.synchronousCommit != 'remote_apply' || self.replication != 'async'
            - message: 'walSenderTimeout is out of range: write 1s to 10m'
              rule: '!has(self.walSenderTimeout) || !self.walSenderTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.walSenderTimeout) >= duration(''1s'') && duration(self.walSenderTimeout)
                <= duration(''10m''))'
            - message: 'walReceiverTimeout is out of range: write 1s to 10m'
              rule: '!has(self.walReceiverTimeout) || !self.walReceiverTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.walReceiverTimeout) >= duration(''1s'') && duration(self.walReceiverTimeout)
                <= duration(''10m''))'
            - message: 'walRetrieveRetryInterval is out of range: write 100ms to 5s'
              rule: '!has(self.walRetrieveRetryInterval) || !self.walRetrieveRetryInterval.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.walRetrieveRetryInterval) >= duration(''100ms'') && duration(self.walRetrieveRetryInterval)
                <= duration(''5s''))'
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              replicas: 3
              replication: async
              synchronousCommit: remote_flush
              failover:
                mode: none
                after: 3s
              clients:
                cancelAfter: 0s
                waitForPosition: false
              walSenderTimeout: 2s
              walReceiverTimeout: 2s
              walRetrieveRetryInterval: 500ms
              maxConnections: 300
              serverImage: postgres:18-bookworm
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
        - rule: size(self.metadata.name) <= 48
          message: 'metadata.name is too long for member names to be derived from it: write at most 48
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
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: The current leader.
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of the desired number.
    - name: Replication
      type: string
      jsonPath: .spec.replication
      description: What a commit waits for.
    - name: Failover
      type: string
      jsonPath: .spec.failover.mode
      description: How the leader is replaced.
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
