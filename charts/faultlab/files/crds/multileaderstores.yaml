# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: multileaderstores.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: MultiLeaderStore
    listKind: MultiLeaderStoreList
    plural: multileaderstores
    singular: multileaderstore
    shortNames:
    - multileader
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: A replicated key-value store in which every site takes writes and passes them on
          later.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The sites, how they resolve conflicts, and when they apply each other's writes.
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
              sites:
                default: 3
                description: The number of sites, each with one member.
                maximum: 3
                minimum: 2
                type: integer
                format: int64
              conflicts:
                default: lastWriterWins
                description: What becomes of concurrent writes to one key. lastWriterWins keeps the one
                  with the latest timestamp. keepBoth keeps them as siblings for a client to resolve.
                  merge combines those to counters, sets and lists.
                enum:
                - lastWriterWins
                - keepBoth
                - merge
                type: string
              delivery:
                default: causal
                description: causal holds another site's write back until its causes have arrived. asItComes
                  applies it at once.
                enum:
                - causal
                - asItComes
                type: string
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
            - message: 'only image, nodeSelector, tolerations, affinity, topologySpreadConstraints and
                resources can be changed, because stored data depends on the rest: delete this resource
                and apply it again'
              rule: '(has(self.logicalClocks) ? has(oldSelf.logicalClocks) && self.logicalClocks == oldSelf.logicalClocks
                : !has(oldSelf.logicalClocks)) && (has(self.sites) ? has(oldSelf.sites) && self.sites
                == oldSelf.sites : !has(oldSelf.sites)) && (has(self.conflicts) ? has(oldSelf.conflicts)
                && self.conflicts == oldSelf.conflicts : !has(oldSelf.conflicts)) && (has(self.delivery)
                ? has(oldSelf.delivery) && self.delivery == oldSelf.delivery : !has(oldSelf.delivery))'
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              sites: 3
              conflicts: lastWriterWins
              delivery: causal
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
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of the desired number.
    - name: Conflicts
      type: string
      jsonPath: .spec.conflicts
      description: What becomes of concurrent writes.
    - name: Delivery
      type: string
      jsonPath: .spec.delivery
      description: When a site applies the others' writes.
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
