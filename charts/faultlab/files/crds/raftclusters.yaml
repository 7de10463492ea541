# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: raftclusters.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: RaftCluster
    listKind: RaftClusterList
    plural: raftclusters
    singular: raftcluster
    shortNames:
    - raft
    - rafts
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: A replicated key-value store under Raft that Redis clients can talk to.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The desired state of a Raft cluster.
            properties:
              replicas:
                default: 3
                description: 'The number of members: odd, from 1 to 9. Can be changed while the cluster
                  is serving: new members catch up before they vote, and a leader transfers leadership
                  before it is removed.'
                maximum: 9
                minimum: 1
                type: integer
                format: int64
              electionTimeout:
                default: 500ms
                description: A follower without contact to a leader starts an election after a random
                  time between this and twice this.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              heartbeatInterval:
                default: 50ms
                description: How often an idle leader contacts its followers; at most a third of electionTimeout.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              reads:
                default: linearizable
                description: 'linearizable: reads see every write that was acknowledged before them; the
                  leader asks a majority first. lease: the same guarantee, based on the leader''s clock,
                  as long as no clock drifts by more than maxClockDriftPercent. follower: the same guarantee,
                  served by any member once it has applied what the leader had committed. stale: any member
                  answers from memory, and the history is checked against that weaker model.'
                enum:
                - linearizable
                - lease
                - follower
                - stale
                type: string
              maxClockDriftPercent:
                default: 10
                description: 'The maximum drift between members'' clocks; with `reads: lease`, leases
                  are shortened by it.'
                maximum: 50
                minimum: 0
                type: integer
                format: int64
              onFollower:
                default: forward
                description: 'What a follower does with a client''s command: forward it to the leader,
                  or answer -MOVED with the leader''s address.'
                enum:
                - forward
                - redirect
                type: string
              preVote:
                default: true
                description: Check that an election can be won before starting it (Pre-Vote).
                type: boolean
              checkQuorum:
                default: true
                description: 'A leader that has no contact with a majority for an election timeout steps
                  down. `reads: lease` needs it.'
                type: boolean
              leaderPriority:
                additionalProperties:
                  maximum: 100
                  minimum: 0
                  type: integer
                  format: int64
                default: {}
                description: 'By member name, 0 to 100: a leader hands over to a member of higher priority
                  once that has caught up and can win an election. The default is 0.'
                maxProperties: 9
                type: object
              maxUncommitted:
                default: 64Mi
                description: The maximum size of a leader's uncommitted writes; further writes are refused
                  with -BUSY. Each write counts with 160 bytes of overhead.
                maxLength: 20
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: write an amount that is not negative, such as 256Mi, 50m or 2
                  rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
              snapshot:
                description: When a member puts what it holds into a snapshot and drops the log before
                  it.
                properties:
                  logSize:
                    maxLength: 20
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write an amount that is not negative, such as 256Mi, 50m or 2
                      rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                    description: Log growth between two snapshots. Defaults to 64Mi or an eighth of storage.size,
                      whichever is less. A snapshot comes earlier if the log would not fit into the memory
                      limit.
                type: object
                default: {}
              clientAuth:
                description: Client authentication. If omitted, every client has full access. The Secret
                  is read again when it changes.
                properties:
                  secretName:
                    description: 'A Secret in this namespace with the label `faultlab.dev/load: enabled`,
                      whose key `users.json` contains {"users": [{"name", "passwordSha256", "rules": [{"prefix",
                      "access": "read|write|all"}]}]}.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a Secret in this namespace, such as demo-users
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                required:
                - secretName
                type: object
              logicalClocks:
                type: boolean
                description: Messages between members carry a Lamport time and a vector clock, and so
                  do their events. Off by default.
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                description: The members' image; defaults to the operator's setting. A change is rolled
                  out one member at a time.
              storage:
                description: The volume under a member's log.
                properties:
                  size:
                    default: 256Mi
                    description: Size of each member's volume claim.
                    maxLength: 20
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write an amount that is not negative, such as 256Mi, 50m or 2
                      rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                  storageClassName:
                    maxLength: 253
                    type: string
                    description: Defaults to the cluster's default storage class.
                type: object
                default:
                  size: 256Mi
              testing:
                description: For testing the lab only; makes the system unsafe.
                properties:
                  breakRule:
                    enum:
                    - staleReads
                    - commitWithoutMajority
                    - forgetVote
                    type: string
                    description: 'Disables one safety rule of the protocol. staleReads: a leader answers
                      reads without asking a majority (no ReadIndex). commitWithoutMajority: an entry
                      counts as committed once the leader has it. forgetVote: a member grants any vote
                      in its current term.'
                type: object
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
            - message: 'replicas must be odd: write 1, 3, 5, 7 or 9 (an even number adds a member but
                tolerates no further failure)'
              rule: self.replicas % 2 == 1
            - message: 'storage cannot be changed: delete this RaftCluster and create it again with the
                new storage'
              rule: self.storage == oldSelf.storage
            - message: 'heartbeatInterval must be at most a third of electionTimeout, or followers campaign
                against a healthy leader: write for example electionTimeout: 500ms with heartbeatInterval:
                50ms'
              rule: '!(self.heartbeatInterval.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') &&
                self.electionTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')) || duration(self.heartbeatInterval)
                + duration(self.heartbeatInterval) + duration(self.heartbeatInterval) <= duration(self.electionTimeout)'
            - message: 'heartbeatInterval must be at least 5ms and electionTimeout at most 60s: write
                for example electionTimeout: 500ms with heartbeatInterval: 50ms'
              rule: '!(self.heartbeatInterval.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') &&
                self.electionTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')) || (duration(self.heartbeatInterval)
                >= duration(''5ms'') && duration(self.electionTimeout) <= duration(''60s''))'
            - message: 'reads: lease needs checkQuorum: true (a leader without a majority must notice):
                write checkQuorum: true, or reads: linearizable'
              rule: self.reads != 'lease' || self.checkQuorum
            - message: 'leaderPriority is keyed by member name, which is the cluster''s name, ''-'' and
                a number from 0 to 8: write for example leaderPriority: {demo-0: 10}'
              rule: self.leaderPriority.all(member, member.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-8]$'))
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              replicas: 3
              electionTimeout: 500ms
              heartbeatInterval: 50ms
              reads: linearizable
              maxClockDriftPercent: 10
              onFollower: forward
              preVote: true
              checkQuorum: true
              leaderPriority: {}
              maxUncommitted: 64Mi
              snapshot: {}
              storage:
                size: 256Mi
          status:
            description: The observed state of a Raft cluster.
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
                    id:
                      maxLength: 96
                      type: string
                      description: 'Its id in the configuration, never reused: `name`, or `name#N` for
                        a member that joined later.'
                    part:
                      enum:
                      - voter
                      - joining
                      - leaving
                      - none
                      type: string
                      description: 'voter: counts towards the quorum. joining: a learner that is catching
                        up. leaving: still votes until the current change completes. none: not in the
                        configuration.'
                    reachable:
                      description: Whether the operator reached its admin port at the last poll.
                      type: boolean
                    ready:
                      default: false
                      description: Its log is replayed and it knows a leader.
                      type: boolean
                    role:
                      maxLength: 32
                      type: string
                      description: The role that it reports, such as leader or follower.
                    term:
                      minimum: 0
                      type: integer
                      description: The term that it reports.
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: Whom it follows.
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 16
                type: array
              placement:
                maxLength: 2048
                type: string
                description: The members on each node, as `kubectl get -o wide` shows them.
              hasBeenReady:
                type: boolean
                description: True once the system has been Ready.
              replicas:
                minimum: 0
                type: integer
                description: Member pods that exist.
                format: int64
              readyReplicas:
                minimum: 0
                type: integer
                description: Members that are ready.
                format: int64
              updatedReplicas:
                minimum: 0
                type: integer
                description: Members that run the current spec.
                format: int64
              readyMembers:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 5/5.'
              selector:
                maxLength: 512
                type: string
                description: Label selector of the member pods.
              leader:
                maxLength: 63
                type: string
                description: The leader of the highest term that a member reports.
              term:
                minimum: 0
                type: integer
                description: The highest term that a member reports.
                format: int64
              initialReplicas:
                maximum: 9
                minimum: 1
                type: integer
                description: The initial number of members; a member that has never started bootstraps
                  with it.
                format: int64
              configuration:
                description: The configuration of the last leader that the operator saw.
                properties:
                  index:
                    description: The index of its log entry; 0 for the initial configuration.
                    minimum: 0
                    type: integer
                    format: int64
                  voters:
                    default: []
                    description: The members that count towards the quorum.
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          description: The member's pod.
                          maxLength: 63
                          type: string
                        id:
                          description: Its id in the configuration, never reused.
                          maxLength: 96
                          type: string
                      required:
                      - name
                      - id
                      type: object
                    maxItems: 16
                    type: array
                  outgoing:
                    default: []
                    description: 'During joint consensus: the previous voters, whose majority is also
                      required.'
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          description: The member's pod.
                          maxLength: 63
                          type: string
                        id:
                          description: Its id in the configuration, never reused.
                          maxLength: 96
                          type: string
                      required:
                      - name
                      - id
                      type: object
                    maxItems: 16
                    type: array
                  learners:
                    default: []
                    description: The members that get the log and do not vote.
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          description: The member's pod.
                          maxLength: 63
                          type: string
                        id:
                          description: Its id in the configuration, never reused.
                          maxLength: 96
                          type: string
                      required:
                      - name
                      - id
                      type: object
                    maxItems: 16
                    type: array
                  joint:
                    default: false
                    description: A change of voters is under way.
                    type: boolean
                required:
                - index
                type: object
              voters:
                minimum: 0
                type: integer
                description: Members that decide.
                format: int64
              learners:
                minimum: 0
                type: integer
                description: Members still catching up with the log.
                format: int64
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long for member names to be derived from it: write at most 52
            characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is also its Service''s name: write lowercase letters, digits and
            ''-'', beginning with a letter, such as demo or demo-2'
        - rule: '!self.metadata.name.endsWith(''-load'')'
          message: 'a name that ends in -load would collide with a LoadTest''s load: write another metadata.name'
        - rule: '!has(self.spec) || !has(self.spec.leaderPriority) || self.spec.leaderPriority.all(member,
            member.startsWith(self.metadata.name + ''-''))'
          message: 'leaderPriority names a member of another cluster: members are called metadata.name,
            ''-'' and a number'
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
        labelSelectorPath: .status.selector
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: All members are ready.
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: The member that leads the highest term.
    - name: Term
      type: integer
      jsonPath: .status.term
      description: The highest term known.
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of the desired number.
    - name: Voters
      type: integer
      jsonPath: .status.voters
      description: Members that decide.
      priority: 1
    - name: Learners
      type: integer
      jsonPath: .status.learners
      description: Members that have no vote yet.
      priority: 1
    - name: Membership
      type: string
      jsonPath: .status.conditions[?(@.type=="MembershipSettled")].reason
      description: The membership change in progress.
      priority: 1
    - name: Updated
      type: integer
      jsonPath: .status.updatedReplicas
      description: Members that run the current spec.
      priority: 1
    - name: Reads
      type: string
      jsonPath: .spec.reads
      description: What reads promise.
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
