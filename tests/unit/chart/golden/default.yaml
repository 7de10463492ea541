---
# Source: faultlab/templates/namespaces.yaml
apiVersion: v1
kind: Namespace
metadata:
  name: "faultlab"
  labels:
    app.kubernetes.io/name: faultlab-systems
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
    faultlab.dev/chaos: enabled
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    helm.sh/resource-policy: keep
---
# Source: faultlab/templates/agent-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-operator
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
---
# Source: faultlab/templates/artifacts.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: faultlab-artifacts
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
  annotations:
    # Runs outlive the lab: a later one finds them again.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 4Gi
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: clockfaults.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ClockFault
    listKind: ClockFaultList
    plural: clockfaults
    singular: clockfault
    shortNames:
    - clkfault
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Members' clocks show the wrong time.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Which clocks are shifted, and how.
            properties:
              selector:
                description: 'Which pods it may affect. Inside a Scenario: its system, when left out.'
                properties:
                  system:
                    description: All members of this system.
                    properties:
                      kind:
                        description: The system's kind.
                        enum:
                        - RaftCluster
                        - ExistingSystem
                        - PaxosGroup
                        - LockComparison
                        - ShardedStore
                        type: string
                      name:
                        description: The system's name, in this namespace.
                        maxLength: 52
                        type: string
                        x-kubernetes-validations:
                        - message: 'a system''s name is its Service''s too: write lowercase letters, digits
                            and ''-'', beginning with a letter, such as demo or demo-2'
                          rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    required:
                    - kind
                    - name
                    type: object
                  labelSelectors:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as demo
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    maxProperties: 8
                    type: object
                    description: Member pods that carry all of these labels.
                  namespaces:
                    items:
                      maxLength: 52
                      type: string
                      x-kubernetes-validations:
                      - message: write a name of lowercase letters, digits and '-', such as demo or demo-2
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 4
                    type: array
                    description: Where to look for labelSelectors; the fault's own by default. To name
                      another namespace you need the right to create this kind of fault there.
                type: object
                x-kubernetes-validations:
                - message: 'write either system: {kind: RaftCluster, name: NAME} or labelSelectors, one
                    of the two'
                  rule: has(self.system) != has(self.labelSelectors)
                - message: 'namespaces are where labelSelectors look, and a system is in the fault''s
                    own: write labelSelectors, or leave namespaces out'
                  rule: '!has(self.namespaces) || has(self.labelSelectors)'
              target:
                description: Which members, by role or by name.
                properties:
                  role:
                    enum:
                    - leader
                    - follower
                    - followers
                    - any
                    - holder
                    - clients
                    - server
                    - guard
                    type: string
                    description: 'leader; follower: one of the followers, chosen by the seed; followers:
                      all of them; any: one member, chosen by the seed. The other roles are those of some
                      systems, and mean all who have them. Resolved when the fault begins.'
                  part:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: write a part's name, such as redlock
                      rule: self.matches('^[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?$')
                    description: 'For role: only members that belong to this part of the system, such
                      as one of several locks.'
                  members:
                    items:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: 'write a member''s name: the system''s name, ''-'' and an index, such
                          as demo-0'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 9
                    minItems: 1
                    type: array
                    description: Members' names, such as demo-0.
                  follow:
                    default: false
                    description: Follow the role as it moves, instead of pinning it at the start.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                    ...], one of the two'
                  rule: has(self.role) != has(self.members)
                - message: 'part narrows a role: write role: any (or another one) with it, or leave part
                    out'
                  rule: '!has(self.part) || has(self.role)'
                - message: 'follow: true needs a role that can move: write role: leader, or leave follow
                    out'
                  rule: '!self.follow || has(self.role)'
              duration:
                description: How long the fault lasts; more than 0s and at most 1h.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              maxAffected:
                maximum: 16
                minimum: 1
                type: integer
                description: Refuse to begin if more members than this would be affected.
                format: int64
              dryRun:
                default: false
                description: Only say in the status what would be done.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Chooses where several members fit; random when left out.
                format: int64
              jump:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write how far it jumps, such as 1h, or -30s for back
                  rule: self.matches('^-?([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'How far the clocks jump: 1h is ahead, -30s behind. At most 8760h.'
              driftPpm:
                maximum: 1000000
                minimum: -999999
                type: integer
                description: 'Parts per million that the clocks run fast (negative: slow). 50000 gains
                  3 s a minute.'
                format: int64
              freeze:
                default: false
                description: Stops the clocks.
                type: boolean
              clocks:
                default:
                - wall
                description: 'wall: the time of day. monotonic: what programs measure leases and timeouts
                  with; it never runs back, so it keeps what it has gained after the fault.'
                items:
                  enum:
                  - wall
                  - monotonic
                  type: string
                maxItems: 2
                minItems: 1
                type: array
            required:
            - target
            - duration
            type: object
            x-kubernetes-validations:
            - message: 'duration must be more than 0s and at most 1h: write for example duration: 10s'
              rule: '!self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.duration)
                > duration(''0s'') && duration(self.duration) <= duration(''1h''))'
            - message: 'write one of jump: 1h, driftPpm: 50000 and freeze: true'
              rule: '(has(self.jump) ? 1 : 0) + (has(self.driftPpm) ? 1 : 0) + (self.freeze ? 1 : 0) ==
                1'
            - message: 'jump must not be 0s, and at most 8760h (a year) either way: write for example
                jump: 1h'
              rule: '!has(self.jump) || !self.jump.matches(''^-?([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.jump) != duration(''0s'') && duration(self.jump) <= duration(''8760h'')
                && duration(self.jump) >= duration(''-8760h''))'
            - message: 'a monotonic clock never runs back: write clocks: [wall], or a jump ahead'
              rule: '!has(self.jump) || !self.jump.startsWith(''-'') || !(''monotonic'' in self.clocks)'
            - message: 'a drift of less than 1000 ppm cannot be measured reliably: increase it, or use
                a jump'
              rule: '!has(self.driftPpm) || self.driftPpm >= 1000 || self.driftPpm <= -1000'
          status:
            description: The affected members.
            properties:
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              targets:
                default: []
                items:
                  maxLength: 63
                  type: string
                maxItems: 16
                type: array
              namespace:
                maxLength: 63
                type: string
                description: Where the members and load pods are.
              leaderAtInjection:
                maxLength: 63
                type: string
              does:
                maxLength: 1024
                type: string
                description: What it does to whom, in words.
              seed:
                type: integer
                description: The seed that was used to choose members.
                format: int64
              state:
                enum:
                - Waiting
                - Refused
                - DryRun
                - Injecting
                - Failed
                - Active
                - Healed
                type: string
                description: The conditions, summed up in one word.
              reason:
                maxLength: 128
                type: string
                description: Why it is waiting or was refused, or what went wrong.
              beganAt:
                maxLength: 40
                type: string
                description: The earliest moment at which it can have acted on any pod.
              onsets:
                default: []
                description: When it began on each pod.
                items:
                  description: When the fault began on one pod.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    beganAt:
                      description: The earliest moment at which the fault can have acted on this pod.
                      maxLength: 40
                      type: string
                  required:
                  - name
                  - beganAt
                  type: object
                maxItems: 128
                type: array
              vouchedUntil:
                maxLength: 40
                type: string
                description: 'The nodes have confirmed a lease until then. If that time has passed, the
                  fault may have ended by itself, whatever the conditions say: the operator or an agent
                  is away.'
              restarts:
                default: []
                description: Pods with containers that were restarted under the fault and that no fault
                  killed.
                items:
                  description: How often containers of one pod were restarted.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    count:
                      type: integer
                      format: int64
                  required:
                  - name
                  - count
                  type: object
                maxItems: 128
                type: array
              containers:
                default: []
                description: The containers watched for restarts.
                items:
                  description: A container as the operator last saw it.
                  properties:
                    pod:
                      maxLength: 63
                      type: string
                    name:
                      maxLength: 63
                      type: string
                    id:
                      maxLength: 253
                      type: string
                    restartCount:
                      type: integer
                      format: int64
                  required:
                  - pod
                  - name
                  - id
                  - restartCount
                  type: object
                maxItems: 128
                type: array
              injectedAt:
                maxLength: 40
                type: string
                description: All nodes have applied it.
              observedAt:
                maxLength: 40
                type: string
                description: Its effect was measured.
              healsAt:
                maxLength: 40
                type: string
                description: When the fault will end.
              healedAt:
                maxLength: 40
                type: string
                description: All nodes have removed it.
              healVerifiedAt:
                maxLength: 40
                type: string
                description: Measurements confirmed the heal.
              message:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: has(self.spec.selector)
          message: 'a fault needs to know whom it may touch: write spec.selector: {system: {kind: RaftCluster,
            name: NAME}}'
        - rule: self.spec == oldSelf.spec
          message: 'a fault cannot be changed once it exists: delete it (which heals it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Does
      type: string
      jsonPath: .status.does
      description: What it does to whom.
    - name: Clocks
      type: string
      jsonPath: .spec.clocks
    - name: Jump
      type: string
      jsonPath: .spec.jump
    - name: Drift
      type: integer
      jsonPath: .spec.driftPpm
      description: In millionths.
    - name: Frozen
      type: boolean
      jsonPath: .spec.freeze
      priority: 1
    - name: Injected
      type: string
      jsonPath: .status.conditions[?(@.type=="Injected")].status
    - name: Healed
      type: string
      jsonPath: .status.conditions[?(@.type=="Healed")].status
    - name: State
      type: string
      jsonPath: .status.state
    - name: Reason
      type: string
      jsonPath: .status.reason
      description: Why it is waiting, was refused or went wrong.
    - name: Vouched-Until
      type: string
      jsonPath: .status.vouchedUntil
      description: After this time the row is out of date.
    - name: Duration
      type: string
      jsonPath: .spec.duration
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: existingsystems.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ExistingSystem
    listKind: ExistingSystemList
    plural: existingsystems
    singular: existingsystem
    shortNames:
    - existing
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: 'Pods that the lab did not make: they are asked, loaded and cut off, and never changed
          or owned.'
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Which pods are the members, and how to connect to them.
            properties:
              selector:
                description: Which pods of this namespace are the members, as in a Deployment's selector.
                properties:
                  matchLabels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as etcd
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    default: {}
                    description: Labels that every member has.
                    maxProperties: 16
                    type: object
                  matchExpressions:
                    default: []
                    description: Further conditions on every member's labels.
                    items:
                      description: One condition on a label, as in a Deployment's selector.
                      properties:
                        key:
                          maxLength: 317
                          minLength: 1
                          type: string
                        operator:
                          enum:
                          - In
                          - NotIn
                          - Exists
                          - DoesNotExist
                          type: string
                        values:
                          default: []
                          description: For In and NotIn.
                          items:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                            - message: write a label's value, such as etcd
                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                          maxItems: 16
                          type: array
                      required:
                      - key
                      - operator
                      type: object
                      x-kubernetes-validations:
                      - message: 'In and NotIn compare with values, Exists and DoesNotExist have none:
                          write for example {key: app, operator: In, values: [etcd]}'
                        rule: (self.operator in ['In', 'NotIn']) == (self.values.size() > 0)
                    maxItems: 8
                    type: array
                type: object
                x-kubernetes-validations:
                - message: 'an empty selector would take every pod of the namespace for a member: write
                    for example selector: {matchLabels: {app: etcd}}'
                  rule: self.matchLabels.size() + self.matchExpressions.size() > 0
              speaks:
                description: 'redis: redis-server and what is compatible with it, a primary with its replicas.
                  etcd: version 3.4 or later.'
                enum:
                - redis
                - etcd
                type: string
              port:
                maximum: 65535
                minimum: 1
                type: integer
                description: The pods' port for clients, without TLS; when left out 6379 for redis and
                  2379 for etcd.
                format: int64
              credentials:
                description: For servers that ask for a password; none when left out.
                properties:
                  secretName:
                    description: A Secret in this namespace with the keys `username` and `password`, as
                      one of the type kubernetes.io/basic-auth has them.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a Secret in this namespace, such as demo-users
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                required:
                - secretName
                type: object
              leader:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: write the name of one of the pods, such as redis-0
                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                description: The pod that leads, where the members themselves do not tell. It is believed
                  until it is changed here.
            required:
            - selector
            - speaks
            type: object
          status:
            description: 'What the operator sees of the members.


              Conditions: Accepted (the pods are there, speak what was said and may be tested), Ready
              (all serve, and

              follow one leader).'
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              readyMembers:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 3/3.'
              leader:
                maxLength: 63
                type: string
                description: Whom most members follow.
              term:
                minimum: 0
                type: integer
                description: That leader's; Redis has none.
                format: int64
              members:
                default: []
                items:
                  description: One member as the operator last saw it.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    address:
                      maxLength: 45
                      type: string
                      description: The pod's IP address.
                    reachable:
                      description: Whether it answered when it was last asked.
                      type: boolean
                    ready:
                      default: false
                      description: It serves clients, as far as it can tell.
                      type: boolean
                    role:
                      maxLength: 32
                      type: string
                      description: 'In the server''s own words: master or slave; leader, follower or learner.'
                    term:
                      minimum: 0
                      type: integer
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: Whom it follows.
                    version:
                      maxLength: 64
                      type: string
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 9
                type: array
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long: write at most 52 characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is its Service''s too: write lowercase letters, digits and ''-'',
            beginning with a letter, such as demo or demo-2'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: All members serve and follow one leader.
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      description: Why, or why not.
    - name: Speaks
      type: string
      jsonPath: .spec.speaks
      description: How clients talk to it.
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: Whom most members follow.
    - name: Term
      type: integer
      jsonPath: .status.term
      description: That leader's.
      priority: 1
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of all members.
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: loadtests.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: LoadTest
    listKind: LoadTestList
    plural: loadtests
    singular: loadtest
    shortNames:
    - load
    - loads
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Clients that load a system and record every operation.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: What load is wanted. Users and arrival are followed while it runs; the rest is
              fixed once it begins.
            properties:
              system:
                description: A system in the same namespace.
                properties:
                  kind:
                    description: The system's kind.
                    enum:
                    - RaftCluster
                    - ExistingSystem
                    - PaxosGroup
                    - LockComparison
                    - ShardedStore
                    type: string
                  name:
                    description: The system's name, in this namespace.
                    maxLength: 52
                    type: string
                    x-kubernetes-validations:
                    - message: 'a system''s name is its Service''s too: write lowercase letters, digits
                        and ''-'', beginning with a letter, such as demo or demo-2'
                      rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                required:
                - kind
                - name
                type: object
              users:
                default: 20
                description: Concurrent clients. User i is pinned to member i modulo their number, so
                  that every side of a partition has clients.
                maximum: 2000
                minimum: 1
                type: integer
                format: int64
              workers:
                default: 1
                description: Processes that share the users and the rate.
                maximum: 16
                minimum: 1
                type: integer
                format: int64
              arrival:
                description: When operations start.
                properties:
                  mode:
                    default: closedLoop
                    description: 'closedLoop: each user sends its next operation when the last was answered.
                      constantRate: operations start on a schedule that slow replies do not delay, and
                      latency counts from there.'
                    enum:
                    - closedLoop
                    - constantRate
                    type: string
                  operationsPerSecond:
                    maximum: 100000
                    minimum: 1
                    type: number
                    description: The rate of all users together; for constantRate.
                type: object
                x-kubernetes-validations:
                - message: 'constantRate needs a rate: write for example arrival: {mode: constantRate,
                    operationsPerSecond: 400}'
                  rule: self.mode != 'constantRate' || has(self.operationsPerSecond)
                - message: 'closedLoop has no rate of its own: write mode: constantRate, or leave operationsPerSecond
                    out'
                  rule: self.mode != 'closedLoop' || !has(self.operationsPerSecond)
                default:
                  mode: closedLoop
              mix:
                description: Relative weights of the operations. Each key is a register, a list, a counter
                  or a decision.
                properties:
                  read:
                    default: 50
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                  write:
                    default: 50
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                  cas:
                    default: 0
                    description: Compare and set.
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                  append:
                    default: 0
                    description: Appends a value to a list.
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                  incr:
                    default: 0
                    description: Adds one to a counter.
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                  propose:
                    default: 0
                    description: Proposes a value for the one decision.
                    maximum: 1000
                    minimum: 0
                    type: integer
                    format: int64
                type: object
                x-kubernetes-validations:
                - message: 'a mix of nothing is no load: write for example mix: {read: 50, write: 35,
                    cas: 15}'
                  rule: self.read + self.write + self.cas + self.append + self.incr + self.propose > 0
                default:
                  read: 50
                  write: 50
                  cas: 0
                  append: 0
                  incr: 0
                  propose: 0
              keys:
                description: Which keys are used, and how often each. Each load has keys of its own.
                properties:
                  count:
                    default: 50
                    description: 'How many there are. For sequential: after so many new ones the first
                      comes again.'
                    maximum: 100000
                    minimum: 1
                    type: integer
                    format: int64
                  distribution:
                    default: uniform
                    description: 'uniform: all keys alike. zipfian: a few often, most of them rarely,
                      as words in a text. hotspot: hotKeys get a part of all operations, or one key does,
                      as a celebrity. moving: a hotspot that goes to other keys after a while. latest:
                      all are written alike, and reads favour what was written last, as in a news feed.
                      sequential: each write takes the next new key, as a database gives ids, and reads
                      go to any of those before it.'
                    enum:
                    - uniform
                    - zipfian
                    - hotspot
                    - moving
                    - latest
                    - sequential
                    type: string
                  exponent:
                    default: 0.99
                    description: 'For zipfian and latest: the higher, the more skewed.'
                    maximum: 5
                    minimum: 0.01
                    type: number
                  hotKeys:
                    maximum: 100000
                    minimum: 1
                    type: integer
                    description: 'For hotspot and moving: how many keys are hot at a time, neighbours
                      in their order. 1 when left out.'
                    format: int64
                  hotReads:
                    maximum: 1
                    minimum: 0
                    type: number
                    description: 'For hotspot and moving: the share of reads that goes to the hot keys.
                      The rest goes to all keys alike. 0.5 when left out.'
                  hotWrites:
                    maximum: 1
                    minimum: 0
                    type: number
                    description: 'For hotspot and moving: the share of writes, and of whatever else changes
                      keys, that goes to the hot keys. The rest goes to all keys alike. 0.5 when left
                      out.'
                  moveEvery:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: 'For moving: how long the same keys are hot. 10s when left out.'
                  ordered:
                    type: boolean
                    description: Name the keys so that they sort in the order of their numbers (k000007-ID,
                      not ID-k7), for stores that keep neighbours together. hotspot, moving and latest
                      always do, and sequential with the number at the end (ID-k000007).
                type: object
                x-kubernetes-validations:
                - message: 'there are more hot keys than keys: write hotKeys no greater than count'
                  rule: '!has(self.hotKeys) || self.hotKeys <= self.count'
                - message: 'sequential makes a new key with each write, and all are read again in the
                    end: write for how many there is room, from 1000 to 20000, for example count: 20000'
                  rule: self.distribution != 'sequential' || (self.count >= 1000 && self.count <= 20000)
                - message: 'the hot spot moves too fast to be followed: write at least moveEvery: 100ms'
                  rule: '!has(self.moveEvery) || !self.moveEvery.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || duration(self.moveEvery) >= duration(''100ms'')'
                default:
                  count: 50
                  distribution: uniform
                  exponent: 0.99
              operationTimeout:
                default: 1s
                description: How long to wait for an answer, each time that an operation is sent.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              retries:
                default: true
                description: Send a write whose outcome is unknown again, at other members too, for up
                  to three seconds. Otherwise its outcome counts as unknown at once.
                type: boolean
              sessions:
                default: true
                description: 'Send writes within a session and under a number, so that one sent again
                  is applied once. Without sessions retries apply some writes twice, which the checks
                  of a Scenario find. Stores that the lab did not make have none: there no write is sent
                  again.'
                type: boolean
              reads:
                default: linearizable
                description: 'How clients of etcd ask. linearizable: reads see every write that was acknowledged
                  before them. serializable: whichever member is asked answers from what it has. What
                  reads of the lab''s own systems promise, these systems say themselves.'
                enum:
                - linearizable
                - serializable
                type: string
              clientAuth:
                description: Whom the clients log in as, where the system asks for it; when left out the
                  user whom the system itself names, if any.
                properties:
                  secretName:
                    description: A Secret in this namespace with the keys `username` and `password`, as
                      one of the type kubernetes.io/basic-auth has them.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a Secret in this namespace, such as demo-users
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                required:
                - secretName
                type: object
              shape:
                description: Steps, spikes or waves instead of an even load. In a Scenario they begin
                  with its timeline.
                properties:
                  steps:
                    items:
                      description: One step.
                      properties:
                        times:
                          description: The load's multiplier.
                          maximum: 50
                          minimum: 0
                          type: number
                        duration:
                          maxLength: 16
                          type: string
                          x-kubernetes-validations:
                          - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                              1m30s
                            rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                          description: Until the next step; only the last step may omit it.
                      required:
                      - times
                      type: object
                      x-kubernetes-validations:
                      - message: 'a load of nothing proves nothing: write times of at least 0.05'
                        rule: self.times >= 0.05
                      - message: 'a load cannot follow so fast: write at least duration: 1s'
                        rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                          || duration(self.duration) >= duration(''1s'')'
                    maxItems: 32
                    minItems: 1
                    type: array
                    description: One after the other.
                  spikes:
                    description: Short, repeated bursts of load.
                    properties:
                      times:
                        description: The load's multiplier during a spike.
                        maximum: 50
                        minimum: 0
                        type: number
                      every:
                        description: From one spike's start to the next; also the delay of the first.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      duration:
                        description: How long a spike lasts.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    required:
                    - times
                    - every
                    - duration
                    type: object
                    x-kubernetes-validations:
                    - message: 'a load of nothing proves nothing: write times of at least 0.05'
                      rule: self.times >= 0.05
                    - message: 'a load cannot follow so fast: write at least duration: 1s'
                      rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.duration) >= duration(''1s'')'
                    - message: 'a spike must end before the next one begins: write a duration shorter
                        than every'
                      rule: '!self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.duration) < duration(self.every)'
                  waves:
                    description: Load that rises and falls smoothly, like day and night.
                    properties:
                      times:
                        description: The load's multiplier at the crest; below 1 it is a trough.
                        maximum: 50
                        minimum: 0
                        type: number
                      every:
                        description: From the load as it is to the crest and back.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    required:
                    - times
                    - every
                    type: object
                    x-kubernetes-validations:
                    - message: 'a load of nothing proves nothing: write times of at least 0.05'
                      rule: self.times >= 0.05
                    - message: 'a load cannot follow so fast: write at least every: 4s'
                      rule: '!has(self.every) || !self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.every) >= duration(''4s'')'
                type: object
                x-kubernetes-validations:
                - message: 'a load has one shape: write one of steps, spikes and waves, for example spikes:
                    {times: 5, every: 30s, duration: 3s}'
                  rule: '(has(self.steps) ? 1 : 0) + (has(self.spikes) ? 1 : 0) + (has(self.waves) ? 1
                    : 0) == 1'
                - message: 'no step can follow an endless one: write a duration for each step but the
                    last'
                  rule: '!has(self.steps) || self.steps.filter(s, !has(s.duration)).size() == 0 || (self.steps.filter(s,
                    !has(s.duration)).size() == 1 && !has(self.steps[self.steps.size() - 1].duration))'
              stop:
                description: When the load ends by itself; else it goes on until it is deleted. In a Scenario
                  this counts from the end of the warm-up, and the run then goes on to heal and judge.
                properties:
                  after:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: This long after its first answer.
                  operations:
                    maximum: 1000000000
                    minimum: 1
                    type: integer
                    description: This many have completed, whatever their outcome.
                    format: int64
                  errorRate:
                    maximum: 1
                    minimum: 0.001
                    type: number
                    description: This share of the operations of the last three seconds failed, or nobody
                      knows of them.
                  p99:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: One in a hundred operations of the last three seconds took at least this
                      long.
                type: object
                x-kubernetes-validations:
                - message: 'nothing would ever end this load: write for example stop: {after: 5m, errorRate:
                    0.2}'
                  rule: has(self.after) || has(self.operations) || has(self.errorRate) || has(self.p99)
                - message: 'the load would be over before it began: write at least after: 1s'
                  rule: '!has(self.after) || !self.after.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || duration(self.after) >= duration(''1s'')'
                - message: 'every load would end at once: write at least p99: 1ms'
                  rule: '!has(self.p99) || !self.p99.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || duration(self.p99) >= duration(''1ms'')'
              record:
                default: true
                description: Keep every operation in the history that is checked.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Seeds keys, values and the order of operations.
                format: int64
            required:
            - system
            type: object
            x-kubernetes-validations:
            - message: 'a worker without a user does nothing: write workers no greater than users'
              rule: self.workers <= self.users
            - message: 'operationTimeout must be at least 10ms and at most 10s: write for example operationTimeout:
                1s'
              rule: '!self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                (duration(self.operationTimeout) >= duration(''10ms'') && duration(self.operationTimeout)
                <= duration(''10s''))'
            - message: 'the shape would need more than 2000 users: write fewer users, or lower times'
              rule: '!has(self.shape) || self.arrival.mode == ''constantRate'' || ((!has(self.shape.spikes)
                || self.shape.spikes.times * double(self.users) <= 2000.0) && (!has(self.shape.waves)
                || self.shape.waves.times * double(self.users) <= 2000.0) && (!has(self.shape.steps) ||
                self.shape.steps.all(s, s.times * double(self.users) <= 2000.0)))'
          status:
            description: What the load pod reports.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              phase:
                enum:
                - Waiting
                - Starting
                - Running
                - Stopped
                - Finishing
                - Finished
                - Failed
                type: string
                description: 'Waiting: the system is not Ready yet. Stopped: on Locust''s page, where
                  it can be started again.'
              users:
                minimum: 0
                type: integer
                description: Clients that are active now.
                format: int64
              operations:
                minimum: 0
                type: integer
                description: 'Completed: ok, fail and info together.'
                format: int64
              ok:
                minimum: 0
                type: integer
                format: int64
              fail:
                minimum: 0
                type: integer
                description: Certainly did not happen.
                format: int64
              info:
                minimum: 0
                type: integer
                description: Nobody knows whether they happened.
                format: int64
              busy:
                minimum: 0
                type: integer
                description: 'Of those that failed: refused because the system was at its capacity.'
                format: int64
              missed:
                minimum: 0
                type: integer
                description: Scheduled operations that no user was free to start in time.
                format: int64
              operationsPerSecond:
                minimum: 0
                type: number
                description: In the last second.
              offeredPerSecond:
                minimum: 0
                type: number
                description: 'For constantRate: the operations that are due each second now.'
              times:
                minimum: 0
                type: number
                description: 'For a load with a shape: the current multiplier.'
              ended:
                maxLength: 1024
                type: string
                description: Which condition of `stop` was met.
              p50Ms:
                minimum: 0
                type: number
              p99Ms:
                minimum: 0
                type: number
              url:
                maxLength: 1024
                type: string
                description: Locust's own page, where browsers reach it.
              pod:
                maxLength: 63
                type: string
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long for the pod''s name to be derived from it: write at most
            52 characters'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod) && has(oldSelf.status.phase) && oldSelf.status.phase
            in [''Finished'', ''Failed'']) || self.spec == oldSelf.spec'
          message: 'this load is over, and a load runs once: delete the LoadTest and apply it again'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.system == oldSelf.spec.system'
          message: 'spec.system is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.workers == oldSelf.spec.workers'
          message: 'spec.workers is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.mix == oldSelf.spec.mix'
          message: 'spec.mix is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.keys == oldSelf.spec.keys'
          message: 'spec.keys is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.operationTimeout == oldSelf.spec.operationTimeout'
          message: 'spec.operationTimeout is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.retries == oldSelf.spec.retries'
          message: 'spec.retries is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.sessions == oldSelf.spec.sessions'
          message: 'spec.sessions is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || (has(self.spec.clientAuth) == has(oldSelf.spec.clientAuth)
            && (!has(self.spec.clientAuth) || self.spec.clientAuth == oldSelf.spec.clientAuth))'
          message: 'spec.clientAuth is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.record == oldSelf.spec.record'
          message: 'spec.record is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.reads == oldSelf.spec.reads'
          message: 'spec.reads is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || (has(self.spec.seed) == has(oldSelf.spec.seed)
            && (!has(self.spec.seed) || self.spec.seed == oldSelf.spec.seed))'
          message: 'spec.seed is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || (has(self.spec.shape) == has(oldSelf.spec.shape)
            && (!has(self.spec.shape) || self.spec.shape == oldSelf.spec.shape))'
          message: 'spec.shape is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || (has(self.spec.stop) == has(oldSelf.spec.stop)
            && (!has(self.spec.stop) || self.spec.stop == oldSelf.spec.stop))'
          message: 'spec.stop is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Users
      type: integer
      jsonPath: .status.users
      description: Clients that are active now.
      priority: 1
    - name: Ops
      type: integer
      jsonPath: .status.operations
      description: Operations completed.
    - name: Rate
      type: number
      jsonPath: .status.operationsPerSecond
      description: Operations per second just now.
    - name: URL
      type: string
      jsonPath: .status.url
      description: Locust's own page.
    - name: System
      type: string
      jsonPath: .spec.system.name
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: lockcomparisons.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: LockComparison
    listKind: LockComparisonList
    plural: lockcomparisons
    singular: lockcomparison
    shortNames:
    - locks
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: One critical section, guarded by several locks side by side.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The same clients on every backend.
            properties:
              backends:
                default:
                - type: redis
                  persistence: none
                  restarts: atOnce
                - type: redlock
                  persistence: none
                  restarts: atOnce
                - type: etcd
                  persistence: none
                  restarts: atOnce
                - type: raft
                  persistence: none
                  restarts: atOnce
                items:
                  description: One way to have a lock.
                  properties:
                    type:
                      description: 'redis: a key on one server. redlock: the same key on a majority of
                        independent servers. etcd: a place in its queue. raft: a key in a RaftCluster.'
                      enum:
                      - redis
                      - redlock
                      - etcd
                      - raft
                      type: string
                    servers:
                      maximum: 9
                      minimum: 1
                      type: integer
                      description: 'Of redlock: how many; 5 when left out.'
                      format: int64
                    members:
                      maximum: 9
                      minimum: 1
                      type: integer
                      description: 'Of etcd and raft: how many; 3 when left out.'
                      format: int64
                    persistence:
                      default: none
                      description: 'Of redis and redlock: what a server still knows after it was killed.
                        none: nothing. everysec: all but the last second. always: everything.'
                      enum:
                      - none
                      - everysec
                      - always
                      type: string
                    restarts:
                      default: atOnce
                      description: 'Of redlock: when a server that has started has a say. delayed: a lease
                        later, when every lock that it may have forgotten is over.'
                      enum:
                      - atOnce
                      - delayed
                      type: string
                  required:
                  - type
                  type: object
                  x-kubernetes-validations:
                  - message: 'servers and members must be odd: write 3, 5, 7 or 9 (an even number adds
                      one but tolerates no further failure)'
                    rule: (!has(self.servers) || self.servers % 2 == 1) && (!has(self.members) || self.members
                      % 2 == 1)
                  - message: 'servers belong to redlock: redis is one server, and etcd and raft have members'
                    rule: '!has(self.servers) || self.type == ''redlock'''
                  - message: 'members belong to etcd and raft: redis is one server, and redlock has servers'
                    rule: '!has(self.members) || self.type in [''etcd'', ''raft'']'
                  - message: 'persistence belongs to redis and redlock: etcd and raft keep everything;
                      leave it out'
                    rule: self.type in ['redis', 'redlock'] || self.persistence == 'none'
                  - message: 'restarts: delayed belongs to redlock, whose other servers go on meanwhile:
                      leave it out'
                    rule: self.type == 'redlock' || self.restarts == 'atOnce'
                maxItems: 4
                minItems: 1
                type: array
              lease:
                default: 3s
                description: How long a lock outlives a holder that says nothing; 2s at least.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              clients:
                default: 5
                description: Of each backend, beside the holder.
                maximum: 200
                minimum: 1
                type: integer
                format: int64
              steps:
                description: More and more clients, in place of `clients`; a run reports how each lock
                  performed at each step.
                properties:
                  clients:
                    description: So many of a backend at first, then so many, and so on, such as [1, 10,
                      50]; then it is the next backend's turn, and after the last one the first one's
                      again.
                    items:
                      maximum: 200
                      minimum: 1
                      type: integer
                      format: int64
                    maxItems: 6
                    minItems: 1
                    type: array
                  every:
                    default: 10s
                    description: From one step to the next.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                required:
                - clients
                type: object
                x-kubernetes-validations:
                - message: 'steps.clients must grow from step to step: write them in ascending order and
                    each once, such as [1, 10, 50]'
                  rule: '[0, 1, 2, 3, 4].all(i, i + 1 >= size(self.clients) || self.clients[i] < self.clients[i
                    + 1])'
              workPerHold:
                default: 50ms
                description: How long a client stays inside.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              rest:
                default: 200ms
                description: Between two holds of a client. With 0s one client may have a Redis lock over
                  and over, for nobody waits in a queue there.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              holder:
                description: The client that faults aim at, in a pod of its own for each backend.
                properties:
                  after:
                    default: 0s
                    description: How long after its start it first takes the lock.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  workPerHold:
                    default: 50ms
                    description: How long it stays inside.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  rest:
                    default: 200ms
                    description: Between two holds.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  extend:
                    default: true
                    description: Whether it extends its lease while it is inside.
                    type: boolean
                type: object
                default:
                  after: 0s
                  workPerHold: 50ms
                  rest: 200ms
                  extend: true
            type: object
            x-kubernetes-validations:
            - message: 'a comparison is made once: delete this resource and apply it again'
              rule: self == oldSelf
            - message: 'a backend is there twice: write each type once'
              rule: self.backends.all(b, self.backends.filter(o, o.type == b.type).size() == 1)
            - message: lease must be at least 2s, which is the least that etcd grants, and at most 5m
              rule: '!self.lease.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.lease)
                >= duration(''2s'') && duration(self.lease) <= duration(''5m''))'
            - message: workPerHold must be at most 1h
              rule: '!self.lease.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !self.workPerHold.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || duration(self.workPerHold) <= duration(''1h'')'
            - message: 'the holder''s lease is over before its work is: write holder.extend: true, or
                a lease that is longer than holder.workPerHold'
              rule: self.holder.extend || !self.lease.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                || !self.holder.workPerHold.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$') || duration(self.holder.workPerHold)
                < duration(self.lease)
            default:
              backends:
              - type: redis
                persistence: none
                restarts: atOnce
              - type: redlock
                persistence: none
                restarts: atOnce
              - type: etcd
                persistence: none
                restarts: atOnce
              - type: raft
                persistence: none
                restarts: atOnce
              lease: 3s
              clients: 5
              workPerHold: 50ms
              rest: 200ms
              holder:
                after: 0s
                workPerHold: 50ms
                rest: 200ms
                extend: true
          status:
            description: The locks side by side.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              backends:
                default: []
                items:
                  description: What was seen of one lock.
                  properties:
                    type:
                      maxLength: 16
                      type: string
                    holds:
                      minimum: 0
                      type: integer
                      format: int64
                    overlaps:
                      minimum: 0
                      type: integer
                      description: Holds that began while another could still rely on its lease.
                      format: int64
                    staleWrites:
                      minimum: 0
                      type: integer
                      description: Writes of a hold after which a later one had entered.
                      format: int64
                    staleRefused:
                      minimum: 0
                      type: integer
                      description: Of these, how many a register that compares tokens refused.
                      format: int64
                    acquireP50Ms:
                      minimum: 0
                      type: number
                    acquireP99Ms:
                      minimum: 0
                      type: number
                    availablePercent:
                      maximum: 100
                      minimum: 0
                      type: number
                      description: The share of the time since the first hold in which the lock was available.
                        It is unavailable whenever nobody gets it for more than a second, even if somebody
                        holds it.
                  required:
                  - type
                  type: object
                maxItems: 4
                type: array
              readyMembers:
                maxLength: 16
                type: string
              overlaps:
                maxLength: 128
                type: string
                description: By backend, for `kubectl get`.
              staleWrites:
                maxLength: 128
                type: string
                description: That a register without a check took, by backend.
              staleRefused:
                maxLength: 128
                type: string
                description: Of these, those that a register refused which compares tokens, by backend.
              holds:
                maxLength: 128
                type: string
                description: By backend.
              acquireP50:
                maxLength: 128
                type: string
                description: In ms, by backend.
              acquireP99:
                maxLength: 128
                type: string
                description: In ms, by backend.
              available:
                maxLength: 128
                type: string
                description: The percentage of the time in which the lock was available, by backend.
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 40
          message: 'metadata.name is too long for member names to be derived from it: write at most 40
            characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is its Service''s too: write lowercase letters, digits and ''-'',
            beginning with a letter, such as demo or demo-2'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Members
      type: string
      jsonPath: .status.readyMembers
    - name: Overlaps
      type: string
      jsonPath: .status.overlaps
      description: Times that two held the lock at once.
    - name: StaleWrites
      type: string
      jsonPath: .status.staleWrites
      description: Writes that arrived late and were accepted.
    - name: StaleRefused
      type: string
      jsonPath: .status.staleRefused
      description: Of these, by their tokens.
      priority: 1
    - name: Holds
      type: string
      jsonPath: .status.holds
      priority: 1
    - name: P50(ms)
      type: string
      jsonPath: .status.acquireP50
      description: To acquire the lock.
      priority: 1
    - name: P99(ms)
      type: string
      jsonPath: .status.acquireP99
      description: To acquire the lock.
      priority: 1
    - name: Available(%)
      type: string
      jsonPath: .status.available
      description: Of the time.
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: networkpartitions.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: NetworkPartition
    listKind: NetworkPartitionList
    plural: networkpartitions
    singular: networkpartition
    shortNames:
    - partition
    - partitions
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Members of a system that stop hearing each other for a while.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: What is to be cut, between whom, and for how long.
            properties:
              selector:
                description: 'Which pods it may affect. Inside a Scenario: its system, when left out.'
                properties:
                  system:
                    description: All members of this system.
                    properties:
                      kind:
                        description: The system's kind.
                        enum:
                        - RaftCluster
                        - ExistingSystem
                        - PaxosGroup
                        - LockComparison
                        - ShardedStore
                        type: string
                      name:
                        description: The system's name, in this namespace.
                        maxLength: 52
                        type: string
                        x-kubernetes-validations:
                        - message: 'a system''s name is its Service''s too: write lowercase letters, digits
                            and ''-'', beginning with a letter, such as demo or demo-2'
                          rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    required:
                    - kind
                    - name
                    type: object
                  labelSelectors:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as demo
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    maxProperties: 8
                    type: object
                    description: Member pods that carry all of these labels.
                  namespaces:
                    items:
                      maxLength: 52
                      type: string
                      x-kubernetes-validations:
                      - message: write a name of lowercase letters, digits and '-', such as demo or demo-2
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 4
                    type: array
                    description: Where to look for labelSelectors; the fault's own by default. To name
                      another namespace you need the right to create this kind of fault there.
                type: object
                x-kubernetes-validations:
                - message: 'write either system: {kind: RaftCluster, name: NAME} or labelSelectors, one
                    of the two'
                  rule: has(self.system) != has(self.labelSelectors)
                - message: 'namespaces are where labelSelectors look, and a system is in the fault''s
                    own: write labelSelectors, or leave namespaces out'
                  rule: '!has(self.namespaces) || has(self.labelSelectors)'
              topology:
                description: Who stops hearing whom, when both are members.
                properties:
                  type:
                    description: 'isolate: each of `with` is cut off from every other member. halves:
                      two sides, the smaller one around `with`. minority: `size` members around `with`
                      against the rest. bridge: two halves that only one member (`with`) hears both of.
                      majoritiesRing: every member hears a majority, no two the same. oneWay: packets
                      between `with` and `towards` pass in one direction only. groups: members hear only
                      their own of `groups`.'
                    enum:
                    - isolate
                    - halves
                    - minority
                    - bridge
                    - majoritiesRing
                    - oneWay
                    - groups
                    type: string
                  with:
                    description: Who is on the cut-off side; any member when left out.
                    properties:
                      role:
                        enum:
                        - leader
                        - follower
                        - followers
                        - any
                        - holder
                        - clients
                        - server
                        - guard
                        type: string
                        description: 'leader; follower: one of the followers, chosen by the seed; followers:
                          all of them; any: one member, chosen by the seed. The other roles are those
                          of some systems, and mean all who have them. Resolved when the fault begins.'
                      part:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: write a part's name, such as redlock
                          rule: self.matches('^[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?$')
                        description: 'For role: only members that belong to this part of the system, such
                          as one of several locks.'
                      members:
                        items:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: 'write a member''s name: the system''s name, ''-'' and an index,
                              such as demo-0'
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                        maxItems: 9
                        minItems: 1
                        type: array
                        description: Members' names, such as demo-0.
                      follow:
                        default: false
                        description: Follow the role as it moves, instead of pinning it at the start.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                        ...], one of the two'
                      rule: has(self.role) != has(self.members)
                    - message: 'part narrows a role: write role: any (or another one) with it, or leave
                        part out'
                      rule: '!has(self.part) || has(self.role)'
                    - message: 'follow: true needs a role that can move: write role: leader, or leave
                        follow out'
                      rule: '!self.follow || has(self.role)'
                  towards:
                    description: 'For oneWay: the other side; every other member when left out.'
                    properties:
                      role:
                        enum:
                        - leader
                        - follower
                        - followers
                        - any
                        - holder
                        - clients
                        - server
                        - guard
                        type: string
                        description: 'leader; follower: one of the followers, chosen by the seed; followers:
                          all of them; any: one member, chosen by the seed. The other roles are those
                          of some systems, and mean all who have them. Resolved when the fault begins.'
                      part:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: write a part's name, such as redlock
                          rule: self.matches('^[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?$')
                        description: 'For role: only members that belong to this part of the system, such
                          as one of several locks.'
                      members:
                        items:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: 'write a member''s name: the system''s name, ''-'' and an index,
                              such as demo-0'
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                        maxItems: 9
                        minItems: 1
                        type: array
                        description: Members' names, such as demo-0.
                      follow:
                        default: false
                        description: Follow the role as it moves, instead of pinning it at the start.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                        ...], one of the two'
                      rule: has(self.role) != has(self.members)
                    - message: 'part narrows a role: write role: any (or another one) with it, or leave
                        part out'
                      rule: '!has(self.part) || has(self.role)'
                    - message: 'follow: true needs a role that can move: write role: leader, or leave
                        follow out'
                      rule: '!self.follow || has(self.role)'
                  size:
                    maximum: 8
                    minimum: 1
                    type: integer
                    description: 'For minority: members on the cut-off side; the largest minority when
                      left out.'
                    format: int64
                  groups:
                    items:
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: 'write a member''s name: the system''s name, ''-'' and an index, such
                            as demo-0'
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 9
                      minItems: 1
                      type: array
                    maxItems: 9
                    minItems: 2
                    type: array
                    description: 'For groups: members that go on hearing each other, such as [[demo-0],
                      [demo-1]].'
                  direction:
                    enum:
                    - both
                    - in
                    - out
                    type: string
                    description: 'What is cut, as the cut-off side sees it: both, in (it no longer hears)
                      or out (it is no longer heard). both when left out; out for oneWay.'
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: 'type: groups needs them: write for example groups: [[demo-0, demo-1], [demo-2,
                    demo-3, demo-4]]'
                  rule: self.type != 'groups' || has(self.groups)
                - message: 'groups belong to type: groups: write that, or leave groups out'
                  rule: self.type == 'groups' || !has(self.groups)
                - message: 'a member cannot be cut off from itself: write each member once, in one of
                    the groups only'
                  rule: '!has(self.groups) || self.groups.all(g, g.all(m, self.groups.filter(h, h.exists(o,
                    o == m)).size() == 1 && g.filter(o, o == m).size() == 1))'
                - message: 'size belongs to type: minority: write that, or leave size out'
                  rule: self.type == 'minority' || !has(self.size)
                - message: 'groups and majoritiesRing have no cut-off side: leave with out'
                  rule: '!(self.type in [''groups'', ''majoritiesRing'']) || !has(self.with)'
                - message: 'towards belongs to type: oneWay: write that, or leave towards out'
                  rule: self.type == 'oneWay' || !has(self.towards)
                - message: 'towards is found anew whenever with is: write follow: true in with, and leave
                    it out of towards'
                  rule: '!has(self.towards) || !self.towards.follow'
                - message: 'isolate and oneWay need to know whom: write for example with: {role: leader}
                    or with: {members: [demo-0]}'
                  rule: '!(self.type in [''isolate'', ''oneWay'']) || has(self.with)'
                - message: 'oneWay cuts one direction only: write direction: in (with no longer hears)
                    or direction: out (with is no longer heard)'
                  rule: self.type != 'oneWay' || !has(self.direction) || self.direction != 'both'
                - message: 'direction is as the cut-off side sees it, and bridge, majoritiesRing and groups
                    have none: leave direction out'
                  rule: '!(self.type in [''bridge'', ''majoritiesRing'', ''groups'']) || !has(self.direction)
                    || self.direction == ''both'''
                - message: 'a member cannot be cut off from itself: write different members in with and
                    towards'
                  rule: '!has(self.with) || !has(self.towards) || !has(self.with.members) || !has(self.towards.members)
                    || !self.with.members.exists(m, self.towards.members.exists(o, o == m))'
                - message: 'a member cannot be cut off from itself: write different roles in with and
                    towards, such as with: {role: leader} and towards: {role: followers}'
                  rule: '!has(self.with) || !has(self.towards) || !has(self.with.role) || !has(self.towards.role)
                    || self.with.role != self.towards.role'
              clients:
                default: both
                description: 'Which side load clients reach: both, or only the majority''s or the minority''s
                  members.'
                enum:
                - both
                - majority
                - minority
                type: string
              duration:
                description: How long the cut lasts; more than 0s and at most 1h.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              maxAffected:
                maximum: 16
                minimum: 1
                type: integer
                description: Refuse to begin if more members than this would be on the cut-off side.
                format: int64
              dryRun:
                default: false
                description: Only say in the status what would be cut.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Chooses where several members fit; random when left out.
                format: int64
            required:
            - topology
            - duration
            type: object
            x-kubernetes-validations:
            - message: 'duration must be more than 0s and at most 1h: write for example duration: 10s'
              rule: '!self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.duration)
                > duration(''0s'') && duration(self.duration) <= duration(''1h''))'
            - message: 'topology.size is more than maxAffected allows: write a smaller size or a larger
                maxAffected'
              rule: '!has(self.maxAffected) || !has(self.topology.size) || self.topology.size <= self.maxAffected'
          status:
            description: 'What was chosen, what was done, and what proves it.


              Conditions: Selected, Injected, EffectObserved, Healed, HealVerified.'
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              cut:
                maxLength: 512
                type: string
                description: 'In a word, as `kubectl get` shows it: demo-0,demo-1 | demo-2,...'
              namespace:
                maxLength: 63
                type: string
                description: Where the members and load pods are.
              cutOff:
                default: []
                description: Members on the cut-off side.
                items:
                  maxLength: 63
                  type: string
                maxItems: 16
                type: array
              cutEdges:
                default: []
                items:
                  description: '`target` does not hear `source`.'
                  properties:
                    source:
                      maxLength: 63
                      type: string
                    target:
                      maxLength: 63
                      type: string
                  required:
                  - source
                  - target
                  type: object
                maxItems: 512
                type: array
              leaderAtInjection:
                maxLength: 63
                type: string
              does:
                maxLength: 1024
                type: string
                description: What it does to whom, in words.
              seed:
                type: integer
                description: The seed that was used to choose members.
                format: int64
              state:
                enum:
                - Waiting
                - Refused
                - DryRun
                - Injecting
                - Failed
                - Active
                - Healed
                type: string
                description: The conditions, summed up in one word.
              reason:
                maxLength: 128
                type: string
                description: Why it is waiting or was refused, or what went wrong.
              beganAt:
                maxLength: 40
                type: string
                description: The earliest moment at which it can have acted on any pod.
              onsets:
                default: []
                description: When it began on each pod.
                items:
                  description: When the fault began on one pod.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    beganAt:
                      description: The earliest moment at which the fault can have acted on this pod.
                      maxLength: 40
                      type: string
                  required:
                  - name
                  - beganAt
                  type: object
                maxItems: 128
                type: array
              vouchedUntil:
                maxLength: 40
                type: string
                description: 'The nodes have confirmed a lease until then. If that time has passed, the
                  fault may have ended by itself, whatever the conditions say: the operator or an agent
                  is away.'
              restarts:
                default: []
                description: Pods with containers that were restarted under the fault and that no fault
                  killed.
                items:
                  description: How often containers of one pod were restarted.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    count:
                      type: integer
                      format: int64
                  required:
                  - name
                  - count
                  type: object
                maxItems: 128
                type: array
              containers:
                default: []
                description: The containers watched for restarts.
                items:
                  description: A container as the operator last saw it.
                  properties:
                    pod:
                      maxLength: 63
                      type: string
                    name:
                      maxLength: 63
                      type: string
                    id:
                      maxLength: 253
                      type: string
                    restartCount:
                      type: integer
                      format: int64
                  required:
                  - pod
                  - name
                  - id
                  - restartCount
                  type: object
                maxItems: 128
                type: array
              injectedAt:
                maxLength: 40
                type: string
                description: All nodes have applied it.
              observedAt:
                maxLength: 40
                type: string
                description: Probes proved that the cut edges are cut.
              healsAt:
                maxLength: 40
                type: string
                description: When the cut will end.
              healedAt:
                maxLength: 40
                type: string
                description: All nodes have removed it.
              healVerifiedAt:
                maxLength: 40
                type: string
                description: Probes proved that packets pass again.
              message:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: has(self.spec.selector)
          message: 'a partition needs to know whose network it cuts: write spec.selector: {system: {kind:
            RaftCluster, name: NAME}}'
        - rule: self.spec == oldSelf.spec
          message: 'a partition cannot be changed once it exists: delete it (which heals it) and create
            another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cut
      type: string
      jsonPath: .status.cut
      description: Who is cut off from whom.
    - name: Injected
      type: string
      jsonPath: .status.conditions[?(@.type=="Injected")].status
    - name: Healed
      type: string
      jsonPath: .status.conditions[?(@.type=="Healed")].status
    - name: State
      type: string
      jsonPath: .status.state
    - name: Reason
      type: string
      jsonPath: .status.reason
      description: Why it is waiting, was refused or went wrong.
    - name: Vouched-Until
      type: string
      jsonPath: .status.vouchedUntil
      description: After this time the row is out of date.
    - name: Duration
      type: string
      jsonPath: .spec.duration
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: paxosgroups.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: PaxosGroup
    listKind: PaxosGroupList
    plural: paxosgroups
    singular: paxosgroup
    shortNames:
    - paxos
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: One decision.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: How many members each role has.
            properties:
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: faultlab/faultlab:0.1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                description: The members' image; the operator's own default when left out.
              resources:
                description: Requests and limits of one container, as in a pod's spec.
                properties:
                  requests:
                    description: What is set aside.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
              proposers:
                default: 2
                description: They take values from clients, and compete.
                maximum: 5
                minimum: 1
                type: integer
                format: int64
              acceptors:
                default: 5
                description: 'They decide: a majority of them must be up. An odd number.'
                maximum: 9
                minimum: 1
                type: integer
                format: int64
              learners:
                default: 1
                description: They only want to know what was chosen.
                maximum: 5
                minimum: 1
                type: integer
                format: int64
              testing:
                description: For tests of the lab itself only; never for a system to rely on.
                properties:
                  breakRule:
                    enum:
                    - forgetPromise
                    - ignoreAccepted
                    type: string
                    description: 'Switches one guard off. forgetPromise: an acceptor takes part in any
                      ballot, whatever it has promised. ignoreAccepted: a proposer brings its own value
                      forward, whatever was accepted before.'
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'what members have agreed on rests on who they are: delete this resource and apply
                it again'
              rule: self == oldSelf
            - message: 'acceptors must be odd: write 1, 3, 5, 7 or 9 (an even number adds one but tolerates
                no further failure)'
              rule: self.acceptors % 2 == 1
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              proposers: 2
              acceptors: 5
              learners: 1
          status:
            description: What the operator sees of a group.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              readyMembers:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 8/8.'
              leader:
                maxLength: 63
                type: string
              term:
                minimum: 0
                type: integer
                format: int64
              members:
                default: []
                items:
                  description: One member as the operator last saw it.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    role:
                      maxLength: 32
                      type: string
                    reachable:
                      description: Whether the operator reached its admin port at the last poll.
                      type: boolean
                    ready:
                      default: false
                      description: It serves clients, as far as it can tell.
                      type: boolean
                    term:
                      minimum: 0
                      type: integer
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: Whom it follows.
                    latest:
                      default: ''
                      description: The last thing that it reported.
                      maxLength: 1024
                      type: string
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 32
                type: array
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 48
          message: 'metadata.name is too long for member names to be derived from it: write at most 48
            characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is its Service''s too: write lowercase letters, digits and ''-'',
            beginning with a letter, such as demo or demo-2'
        - rule: '!self.metadata.name.endsWith(''-load'')'
          message: 'a name that ends in -load would collide with a LoadTest''s load: write another metadata.name'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: Whether it serves.
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: The member that leads.
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members of those wanted.
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: processfaults.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ProcessFault
    listKind: ProcessFaultList
    plural: processfaults
    singular: processfault
    shortNames:
    - procfault
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Members are paused for a while, or killed.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Whose processes, and what becomes of them.
            properties:
              selector:
                description: 'Which pods it may affect. Inside a Scenario: its system, when left out.'
                properties:
                  system:
                    description: All members of this system.
                    properties:
                      kind:
                        description: The system's kind.
                        enum:
                        - RaftCluster
                        - ExistingSystem
                        - PaxosGroup
                        - LockComparison
                        - ShardedStore
                        type: string
                      name:
                        description: The system's name, in this namespace.
                        maxLength: 52
                        type: string
                        x-kubernetes-validations:
                        - message: 'a system''s name is its Service''s too: write lowercase letters, digits
                            and ''-'', beginning with a letter, such as demo or demo-2'
                          rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    required:
                    - kind
                    - name
                    type: object
                  labelSelectors:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as demo
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    maxProperties: 8
                    type: object
                    description: Member pods that carry all of these labels.
                  namespaces:
                    items:
                      maxLength: 52
                      type: string
                      x-kubernetes-validations:
                      - message: write a name of lowercase letters, digits and '-', such as demo or demo-2
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 4
                    type: array
                    description: Where to look for labelSelectors; the fault's own by default. To name
                      another namespace you need the right to create this kind of fault there.
                type: object
                x-kubernetes-validations:
                - message: 'write either system: {kind: RaftCluster, name: NAME} or labelSelectors, one
                    of the two'
                  rule: has(self.system) != has(self.labelSelectors)
                - message: 'namespaces are where labelSelectors look, and a system is in the fault''s
                    own: write labelSelectors, or leave namespaces out'
                  rule: '!has(self.namespaces) || has(self.labelSelectors)'
              target:
                description: Which members, by role or by name.
                properties:
                  role:
                    enum:
                    - leader
                    - follower
                    - followers
                    - any
                    - holder
                    - clients
                    - server
                    - guard
                    type: string
                    description: 'leader; follower: one of the followers, chosen by the seed; followers:
                      all of them; any: one member, chosen by the seed. The other roles are those of some
                      systems, and mean all who have them. Resolved when the fault begins.'
                  part:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: write a part's name, such as redlock
                      rule: self.matches('^[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?$')
                    description: 'For role: only members that belong to this part of the system, such
                      as one of several locks.'
                  members:
                    items:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: 'write a member''s name: the system''s name, ''-'' and an index, such
                          as demo-0'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 9
                    minItems: 1
                    type: array
                    description: Members' names, such as demo-0.
                  follow:
                    default: false
                    description: Follow the role as it moves, instead of pinning it at the start.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                    ...], one of the two'
                  rule: has(self.role) != has(self.members)
                - message: 'part narrows a role: write role: any (or another one) with it, or leave part
                    out'
                  rule: '!has(self.part) || has(self.role)'
                - message: 'follow: true needs a role that can move: write role: leader, or leave follow
                    out'
                  rule: '!self.follow || has(self.role)'
              action:
                description: 'pause: every process of the member''s container is frozen where it is, and
                  resumes after `duration`. kill: it ends, and what is started in its place does nothing
                  before `duration` is over.'
                enum:
                - pause
                - kill
                type: string
              duration:
                description: How long the fault lasts; more than 0s and at most 1h.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              maxAffected:
                maximum: 16
                minimum: 1
                type: integer
                description: Refuse to begin if more members than this would be affected.
                format: int64
              dryRun:
                default: false
                description: Only say in the status what would be done.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Chooses where several members fit; random when left out.
                format: int64
              when:
                enum:
                - beforeWrite
                type: string
                description: 'For pause: wait until the program reaches this point. beforeWrite: a client
                  of a lock, between its last check of its lease and its write.'
              signal:
                default: KILL
                description: 'For kill: the signal to send.'
                enum:
                - KILL
                - TERM
                - INT
                - QUIT
                - ABRT
                - SEGV
                type: string
              every:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'For kill: repeat at this interval until the fault ends.'
              restartAfter:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'When the member runs again, if before the fault ends. For kill: nothing
                  is started in its place earlier. For pause: it resumes, and the fault is over.'
            required:
            - target
            - action
            - duration
            type: object
            x-kubernetes-validations:
            - message: 'duration must be more than 0s and at most 1h: write for example duration: 10s'
              rule: '!self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.duration)
                > duration(''0s'') && duration(self.duration) <= duration(''1h''))'
            - message: 'when belongs to action: pause: write that, or leave when out'
              rule: self.action == 'pause' || !has(self.when)
            - message: 'signal and every belong to action: kill: write that, or leave them out'
              rule: self.action == 'kill' || (!has(self.every) && self.signal == 'KILL')
            - message: 'a pause must last: write a restartAfter of more than 0s, or leave it out'
              rule: '!has(self.restartAfter) || self.action == ''kill'' || !self.restartAfter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || duration(self.restartAfter) > duration(''0s'')'
            - message: 'restartAfter must be at most duration, with which every fault ends: write a longer
                duration'
              rule: '!has(self.restartAfter) || !(self.restartAfter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                && self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')) || duration(self.restartAfter)
                <= duration(self.duration)'
            - message: 'restartAfter must be shorter than every, or there is nobody to kill: write a longer
                every'
              rule: '!has(self.every) || !has(self.restartAfter) || !(self.restartAfter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                && self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')) || duration(self.restartAfter)
                < duration(self.every)'
          status:
            description: Whom it hits.
            properties:
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              targets:
                default: []
                items:
                  maxLength: 63
                  type: string
                maxItems: 16
                type: array
              namespace:
                maxLength: 63
                type: string
                description: Where the members and load pods are.
              leaderAtInjection:
                maxLength: 63
                type: string
              does:
                maxLength: 1024
                type: string
                description: What it does to whom, in words.
              seed:
                type: integer
                description: The seed that was used to choose members.
                format: int64
              state:
                enum:
                - Waiting
                - Refused
                - DryRun
                - Injecting
                - Failed
                - Active
                - Healed
                type: string
                description: The conditions, summed up in one word.
              reason:
                maxLength: 128
                type: string
                description: Why it is waiting or was refused, or what went wrong.
              beganAt:
                maxLength: 40
                type: string
                description: The earliest moment at which it can have acted on any pod.
              onsets:
                default: []
                description: When it began on each pod.
                items:
                  description: When the fault began on one pod.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    beganAt:
                      description: The earliest moment at which the fault can have acted on this pod.
                      maxLength: 40
                      type: string
                  required:
                  - name
                  - beganAt
                  type: object
                maxItems: 128
                type: array
              vouchedUntil:
                maxLength: 40
                type: string
                description: 'The nodes have confirmed a lease until then. If that time has passed, the
                  fault may have ended by itself, whatever the conditions say: the operator or an agent
                  is away.'
              restarts:
                default: []
                description: Pods with containers that were restarted under the fault and that no fault
                  killed.
                items:
                  description: How often containers of one pod were restarted.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    count:
                      type: integer
                      format: int64
                  required:
                  - name
                  - count
                  type: object
                maxItems: 128
                type: array
              containers:
                default: []
                description: The containers watched for restarts.
                items:
                  description: A container as the operator last saw it.
                  properties:
                    pod:
                      maxLength: 63
                      type: string
                    name:
                      maxLength: 63
                      type: string
                    id:
                      maxLength: 253
                      type: string
                    restartCount:
                      type: integer
                      format: int64
                  required:
                  - pod
                  - name
                  - id
                  - restartCount
                  type: object
                maxItems: 128
                type: array
              injectedAt:
                maxLength: 40
                type: string
                description: All nodes have applied it.
              observedAt:
                maxLength: 40
                type: string
                description: Its effect was measured.
              healsAt:
                maxLength: 40
                type: string
                description: When the fault will end.
              healedAt:
                maxLength: 40
                type: string
                description: All nodes have removed it.
              healVerifiedAt:
                maxLength: 40
                type: string
                description: Measurements confirmed the heal.
              message:
                maxLength: 1024
                type: string
              killed:
                default: []
                items:
                  description: A member and the container to kill.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    container:
                      maxLength: 253
                      type: string
                  required:
                  - name
                  - container
                  type: object
                maxItems: 16
                type: array
              killedAt:
                maxLength: 40
                type: string
                description: When the latest kill was ordered.
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: has(self.spec.selector)
          message: 'a fault needs to know whom it may touch: write spec.selector: {system: {kind: RaftCluster,
            name: NAME}}'
        - rule: self.spec == oldSelf.spec
          message: 'a fault cannot be changed once it exists: delete it (which heals it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Action
      type: string
      jsonPath: .spec.action
    - name: Does
      type: string
      jsonPath: .status.does
      description: What it does to whom.
    - name: Injected
      type: string
      jsonPath: .status.conditions[?(@.type=="Injected")].status
    - name: Healed
      type: string
      jsonPath: .status.conditions[?(@.type=="Healed")].status
    - name: State
      type: string
      jsonPath: .status.state
    - name: Reason
      type: string
      jsonPath: .status.reason
      description: Why it is waiting, was refused or went wrong.
    - name: Vouched-Until
      type: string
      jsonPath: .status.vouchedUntil
      description: After this time the row is out of date.
    - name: Duration
      type: string
      jsonPath: .spec.duration
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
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
            description: What is wanted of a Raft cluster.
            properties:
              replicas:
                default: 3
                description: 'Members: an odd number from 1 to 9. May be changed while the cluster serves:
                  new members learn the log before they vote, and a leader that is to go hands over first.'
                maximum: 9
                minimum: 1
                type: integer
                format: int64
              electionTimeout:
                default: 500ms
                description: A follower that hears no leader campaigns after this to twice this, at random.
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
                  leader asks a majority first. lease: the same promise, kept by the leader''s clock instead
                  of by asking, as long as no clock drifts by more than maxClockDriftPercent. follower:
                  the same promise, answered by whichever member is asked, once it has applied what the
                  leader had committed. stale: any member answers from memory, and the history is judged
                  by what that promises.'
                enum:
                - linearizable
                - lease
                - follower
                - stale
                type: string
              maxClockDriftPercent:
                default: 10
                description: 'By how much members'' clocks may run apart; leases of `reads: lease` are
                  shorter by it.'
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
                description: Ask whether an election could be won before holding it.
                type: boolean
              checkQuorum:
                default: true
                description: A leader that does not hear a majority for an election timeout steps down.
                type: boolean
              leaderPriority:
                additionalProperties:
                  maximum: 100
                  minimum: 0
                  type: integer
                  format: int64
                default: {}
                description: 'By member name, 0 to 100: a leader hands over to a member of higher priority
                  once that has caught up. The default is 0.'
                maxProperties: 9
                type: object
              maxUncommitted:
                default: 64Mi
                description: Writes that a leader has taken and no majority has yet; beyond it more are
                  refused with -BUSY.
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
                    description: How much the log grows between two snapshots; 64Mi when left out, or
                      an eighth of storage.size where that is less.
                type: object
                default: {}
              clientAuth:
                description: All clients may do everything when left out.
                properties:
                  secretName:
                    description: 'A Secret in this namespace whose key `users.json` says {"users": [{"name",
                      "passwordSha256", "rules": [{"prefix", "access": "read|write|all"}]}]}.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a Secret in this namespace, such as demo-users
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                required:
                - secretName
                type: object
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: faultlab/faultlab:0.1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                description: The members' image; the operator's own default when left out. Another one
                  is rolled out, one member at a time.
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
                    description: The cluster's default class when left out.
                type: object
                default:
                  size: 256Mi
              resources:
                description: Requests and limits of one container, as in a pod's spec.
                properties:
                  requests:
                    description: What is set aside.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
              testing:
                description: For tests of the lab itself only; never for a system to rely on.
                properties:
                  breakRule:
                    enum:
                    - staleReads
                    - commitWithoutMajority
                    - forgetVote
                    type: string
                    description: 'Switches one guard of the protocol off. staleReads: a leader answers
                      reads without asking a majority (no ReadIndex). commitWithoutMajority: an entry
                      counts as committed once the leader has it. forgetVote: a member grants any vote
                      in its current term.'
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'replicas must be odd: write 1, 3, 5, 7 or 9 (an even number adds a member but
                tolerates no further failure)'
              rule: self.replicas % 2 == 1
            - message: 'storage cannot be changed: delete this RaftCluster and create it again with the
                new storage'
              rule: self.storage == oldSelf.storage
            - message: 'heartbeatInterval must be at most a third of electionTimeout, or followers campaign
                against a living leader: write for example electionTimeout: 500ms with heartbeatInterval:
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
            - message: 'leaderPriority goes by members'' names, which are the cluster''s, ''-'' and a
                number from 0 to 8: write for example leaderPriority: {demo-0: 10}'
              rule: self.leaderPriority.all(member, member.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-8]$'))
            default:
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
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
          status:
            description: What the operator sees of a Raft cluster.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
                description: Members that run what the spec says now.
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
              members:
                default: []
                items:
                  description: One member as the operator last saw it.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    id:
                      maxLength: 96
                      type: string
                      description: 'Its identity in the configuration, never used again: `name`, or `name#N`
                        of a member that joined later.'
                    part:
                      enum:
                      - voter
                      - joining
                      - leaving
                      - none
                      type: string
                      description: 'voter: it decides. joining: it learns the log and has no vote yet.
                        leaving: it still decides, until the change under way is done. none: it is not
                        in the configuration.'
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
                    term:
                      minimum: 0
                      type: integer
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
                    description: Of its entry in the log; 0 for the one that the cluster began with.
                    minimum: 0
                    type: integer
                    format: int64
                  voters:
                    default: []
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          maxLength: 63
                          type: string
                        id:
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
                    description: 'While a change is under way: the voters before it, whose majority is
                      needed as well.'
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          maxLength: 63
                          type: string
                        id:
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
                    items:
                      description: A member of a configuration.
                      properties:
                        name:
                          maxLength: 63
                          type: string
                        id:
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
          message: 'a system''s name is its Service''s too: write lowercase letters, digits and ''-'',
            beginning with a letter, such as demo or demo-2'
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
      description: Ready members of those wanted.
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
      description: What becomes of the members.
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
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: scenarios.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: Scenario
    listKind: ScenarioList
    plural: scenarios
    singular: scenario
    shortNames:
    - scn
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Systems under load and faults, run once to a verdict.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: 'One experiment. Immutable: a scenario runs once.'
            properties:
              title:
                default: ''
                description: One line about what happens.
                maxLength: 200
                type: string
              description:
                default: ''
                maxLength: 4096
                type: string
              systems:
                default: []
                description: 'Whole manifests; created, owned and removed by the scenario. Load and faults
                  may name systems besides that are there already: these are used and left standing.'
                items:
                  description: 'A whole manifest, which the scenario creates and owns: of a system, or
                    of what a system consists of.'
                  properties:
                    apiVersion:
                      default: faultlab.dev/v1alpha1
                      enum:
                      - faultlab.dev/v1alpha1
                      - apps/v1
                      - v1
                      - policy/v1
                      type: string
                    kind:
                      enum:
                      - RaftCluster
                      - ExistingSystem
                      - PaxosGroup
                      - LockComparison
                      - ShardedStore
                      - StatefulSet
                      - Deployment
                      - Service
                      - ConfigMap
                      - PodDisruptionBudget
                      type: string
                    metadata:
                      description: Metadata of a manifest inside a scenario; the namespace is the scenario's.
                      properties:
                        name:
                          maxLength: 52
                          type: string
                          x-kubernetes-validations:
                          - message: 'a system''s name is its Service''s too: write lowercase letters,
                              digits and ''-'', beginning with a letter, such as demo or demo-2'
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                        labels:
                          additionalProperties:
                            maxLength: 63
                            type: string
                          maxProperties: 16
                          type: object
                        annotations:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          maxProperties: 16
                          type: object
                      required:
                      - name
                      type: object
                    spec:
                      description: As `kubectl explain` has it for the manifest's kind; tried before the
                        run begins.
                      properties:
                        replicas:
                          type: integer
                          format: int64
                        reads:
                          maxLength: 32
                          type: string
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      default: {}
                    data:
                      additionalProperties:
                        maxLength: 65536
                        type: string
                      maxProperties: 16
                      type: object
                      description: Of a ConfigMap.
                  required:
                  - kind
                  - metadata
                  type: object
                  x-kubernetes-validations:
                  - message: 'apiVersion and kind do not belong together: write apps/v1 for StatefulSet
                      and Deployment, v1 for Service and ConfigMap, policy/v1 for PodDisruptionBudget,
                      and for the lab''s own kinds faultlab.dev/v1alpha1'
                    rule: 'self.apiVersion == (self.kind in {''StatefulSet'': ''apps/v1'', ''Deployment'':
                      ''apps/v1'', ''Service'': ''v1'', ''ConfigMap'': ''v1'', ''PodDisruptionBudget'':
                      ''policy/v1''} ? {''StatefulSet'': ''apps/v1'', ''Deployment'': ''apps/v1'', ''Service'':
                      ''v1'', ''ConfigMap'': ''v1'', ''PodDisruptionBudget'': ''policy/v1''}[self.kind]
                      : ''faultlab.dev/v1alpha1'')'
                maxItems: 8
                type: array
              load:
                description: Needed unless members of a system write a history by themselves, as clients
                  of locks.
                properties:
                  system:
                    description: A system in the same namespace.
                    properties:
                      kind:
                        description: The system's kind.
                        enum:
                        - RaftCluster
                        - ExistingSystem
                        - PaxosGroup
                        - LockComparison
                        - ShardedStore
                        type: string
                      name:
                        description: The system's name, in this namespace.
                        maxLength: 52
                        type: string
                        x-kubernetes-validations:
                        - message: 'a system''s name is its Service''s too: write lowercase letters, digits
                            and ''-'', beginning with a letter, such as demo or demo-2'
                          rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    required:
                    - kind
                    - name
                    type: object
                  users:
                    default: 20
                    description: Concurrent clients. User i is pinned to member i modulo their number,
                      so that every side of a partition has clients.
                    maximum: 2000
                    minimum: 1
                    type: integer
                    format: int64
                  workers:
                    default: 1
                    description: Processes that share the users and the rate.
                    maximum: 16
                    minimum: 1
                    type: integer
                    format: int64
                  arrival:
                    description: When operations start.
                    properties:
                      mode:
                        default: closedLoop
                        description: 'closedLoop: each user sends its next operation when the last was
                          answered. constantRate: operations start on a schedule that slow replies do
                          not delay, and latency counts from there.'
                        enum:
                        - closedLoop
                        - constantRate
                        type: string
                      operationsPerSecond:
                        maximum: 100000
                        minimum: 1
                        type: number
                        description: The rate of all users together; for constantRate.
                    type: object
                    x-kubernetes-validations:
                    - message: 'constantRate needs a rate: write for example arrival: {mode: constantRate,
                        operationsPerSecond: 400}'
                      rule: self.mode != 'constantRate' || has(self.operationsPerSecond)
                    - message: 'closedLoop has no rate of its own: write mode: constantRate, or leave
                        operationsPerSecond out'
                      rule: self.mode != 'closedLoop' || !has(self.operationsPerSecond)
                    default:
                      mode: closedLoop
                  mix:
                    description: Relative weights of the operations. Each key is a register, a list, a
                      counter or a decision.
                    properties:
                      read:
                        default: 50
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      write:
                        default: 50
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      cas:
                        default: 0
                        description: Compare and set.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      append:
                        default: 0
                        description: Appends a value to a list.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      incr:
                        default: 0
                        description: Adds one to a counter.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      propose:
                        default: 0
                        description: Proposes a value for the one decision.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                    type: object
                    x-kubernetes-validations:
                    - message: 'a mix of nothing is no load: write for example mix: {read: 50, write:
                        35, cas: 15}'
                      rule: self.read + self.write + self.cas + self.append + self.incr + self.propose
                        > 0
                    default:
                      read: 50
                      write: 50
                      cas: 0
                      append: 0
                      incr: 0
                      propose: 0
                  keys:
                    description: Which keys are used, and how often each. Each load has keys of its own.
                    properties:
                      count:
                        default: 50
                        description: 'How many there are. For sequential: after so many new ones the first
                          comes again.'
                        maximum: 100000
                        minimum: 1
                        type: integer
                        format: int64
                      distribution:
                        default: uniform
                        description: 'uniform: all keys alike. zipfian: a few often, most of them rarely,
                          as words in a text. hotspot: hotKeys get a part of all operations, or one key
                          does, as a celebrity. moving: a hotspot that goes to other keys after a while.
                          latest: all are written alike, and reads favour what was written last, as in
                          a news feed. sequential: each write takes the next new key, as a database gives
                          ids, and reads go to any of those before it.'
                        enum:
                        - uniform
                        - zipfian
                        - hotspot
                        - moving
                        - latest
                        - sequential
                        type: string
                      exponent:
                        default: 0.99
                        description: 'For zipfian and latest: the higher, the more skewed.'
                        maximum: 5
                        minimum: 0.01
                        type: number
                      hotKeys:
                        maximum: 100000
                        minimum: 1
                        type: integer
                        description: 'For hotspot and moving: how many keys are hot at a time, neighbours
                          in their order. 1 when left out.'
                        format: int64
                      hotReads:
                        maximum: 1
                        minimum: 0
                        type: number
                        description: 'For hotspot and moving: the share of reads that goes to the hot
                          keys. The rest goes to all keys alike. 0.5 when left out.'
                      hotWrites:
                        maximum: 1
                        minimum: 0
                        type: number
                        description: 'For hotspot and moving: the share of writes, and of whatever else
                          changes keys, that goes to the hot keys. The rest goes to all keys alike. 0.5
                          when left out.'
                      moveEvery:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: 'For moving: how long the same keys are hot. 10s when left out.'
                      ordered:
                        type: boolean
                        description: Name the keys so that they sort in the order of their numbers (k000007-ID,
                          not ID-k7), for stores that keep neighbours together. hotspot, moving and latest
                          always do, and sequential with the number at the end (ID-k000007).
                    type: object
                    x-kubernetes-validations:
                    - message: 'there are more hot keys than keys: write hotKeys no greater than count'
                      rule: '!has(self.hotKeys) || self.hotKeys <= self.count'
                    - message: 'sequential makes a new key with each write, and all are read again in
                        the end: write for how many there is room, from 1000 to 20000, for example count:
                        20000'
                      rule: self.distribution != 'sequential' || (self.count >= 1000 && self.count <=
                        20000)
                    - message: 'the hot spot moves too fast to be followed: write at least moveEvery:
                        100ms'
                      rule: '!has(self.moveEvery) || !self.moveEvery.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.moveEvery) >= duration(''100ms'')'
                    default:
                      count: 50
                      distribution: uniform
                      exponent: 0.99
                  operationTimeout:
                    default: 1s
                    description: How long to wait for an answer, each time that an operation is sent.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  retries:
                    default: true
                    description: Send a write whose outcome is unknown again, at other members too, for
                      up to three seconds. Otherwise its outcome counts as unknown at once.
                    type: boolean
                  sessions:
                    default: true
                    description: 'Send writes within a session and under a number, so that one sent again
                      is applied once. Without sessions retries apply some writes twice, which the checks
                      of a Scenario find. Stores that the lab did not make have none: there no write is
                      sent again.'
                    type: boolean
                  reads:
                    default: linearizable
                    description: 'How clients of etcd ask. linearizable: reads see every write that was
                      acknowledged before them. serializable: whichever member is asked answers from what
                      it has. What reads of the lab''s own systems promise, these systems say themselves.'
                    enum:
                    - linearizable
                    - serializable
                    type: string
                  clientAuth:
                    description: Whom the clients log in as, where the system asks for it; when left out
                      the user whom the system itself names, if any.
                    properties:
                      secretName:
                        description: A Secret in this namespace with the keys `username` and `password`,
                          as one of the type kubernetes.io/basic-auth has them.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: write the name of a Secret in this namespace, such as demo-users
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    required:
                    - secretName
                    type: object
                  shape:
                    description: Steps, spikes or waves instead of an even load. In a Scenario they begin
                      with its timeline.
                    properties:
                      steps:
                        items:
                          description: One step.
                          properties:
                            times:
                              description: The load's multiplier.
                              maximum: 50
                              minimum: 0
                              type: number
                            duration:
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                              - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                  or 1m30s
                                rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                              description: Until the next step; only the last step may omit it.
                          required:
                          - times
                          type: object
                          x-kubernetes-validations:
                          - message: 'a load of nothing proves nothing: write times of at least 0.05'
                            rule: self.times >= 0.05
                          - message: 'a load cannot follow so fast: write at least duration: 1s'
                            rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                              || duration(self.duration) >= duration(''1s'')'
                        maxItems: 32
                        minItems: 1
                        type: array
                        description: One after the other.
                      spikes:
                        description: Short, repeated bursts of load.
                        properties:
                          times:
                            description: The load's multiplier during a spike.
                            maximum: 50
                            minimum: 0
                            type: number
                          every:
                            description: From one spike's start to the next; also the delay of the first.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                          duration:
                            description: How long a spike lasts.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        required:
                        - times
                        - every
                        - duration
                        type: object
                        x-kubernetes-validations:
                        - message: 'a load of nothing proves nothing: write times of at least 0.05'
                          rule: self.times >= 0.05
                        - message: 'a load cannot follow so fast: write at least duration: 1s'
                          rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                            || duration(self.duration) >= duration(''1s'')'
                        - message: 'a spike must end before the next one begins: write a duration shorter
                            than every'
                          rule: '!self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                            !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.duration)
                            < duration(self.every)'
                      waves:
                        description: Load that rises and falls smoothly, like day and night.
                        properties:
                          times:
                            description: The load's multiplier at the crest; below 1 it is a trough.
                            maximum: 50
                            minimum: 0
                            type: number
                          every:
                            description: From the load as it is to the crest and back.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        required:
                        - times
                        - every
                        type: object
                        x-kubernetes-validations:
                        - message: 'a load of nothing proves nothing: write times of at least 0.05'
                          rule: self.times >= 0.05
                        - message: 'a load cannot follow so fast: write at least every: 4s'
                          rule: '!has(self.every) || !self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                            || duration(self.every) >= duration(''4s'')'
                    type: object
                    x-kubernetes-validations:
                    - message: 'a load has one shape: write one of steps, spikes and waves, for example
                        spikes: {times: 5, every: 30s, duration: 3s}'
                      rule: '(has(self.steps) ? 1 : 0) + (has(self.spikes) ? 1 : 0) + (has(self.waves)
                        ? 1 : 0) == 1'
                    - message: 'no step can follow an endless one: write a duration for each step but
                        the last'
                      rule: '!has(self.steps) || self.steps.filter(s, !has(s.duration)).size() == 0 ||
                        (self.steps.filter(s, !has(s.duration)).size() == 1 && !has(self.steps[self.steps.size()
                        - 1].duration))'
                  stop:
                    description: When the load ends by itself; else it goes on until it is deleted. In
                      a Scenario this counts from the end of the warm-up, and the run then goes on to
                      heal and judge.
                    properties:
                      after:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: This long after its first answer.
                      operations:
                        maximum: 1000000000
                        minimum: 1
                        type: integer
                        description: This many have completed, whatever their outcome.
                        format: int64
                      errorRate:
                        maximum: 1
                        minimum: 0.001
                        type: number
                        description: This share of the operations of the last three seconds failed, or
                          nobody knows of them.
                      p99:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: One in a hundred operations of the last three seconds took at least
                          this long.
                    type: object
                    x-kubernetes-validations:
                    - message: 'nothing would ever end this load: write for example stop: {after: 5m,
                        errorRate: 0.2}'
                      rule: has(self.after) || has(self.operations) || has(self.errorRate) || has(self.p99)
                    - message: 'the load would be over before it began: write at least after: 1s'
                      rule: '!has(self.after) || !self.after.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.after) >= duration(''1s'')'
                    - message: 'every load would end at once: write at least p99: 1ms'
                      rule: '!has(self.p99) || !self.p99.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.p99) >= duration(''1ms'')'
                  record:
                    default: true
                    description: Keep every operation in the history that is checked.
                    type: boolean
                  seed:
                    maximum: 9007199254740991
                    minimum: 0
                    type: integer
                    description: Seeds keys, values and the order of operations.
                    format: int64
                required:
                - system
                type: object
                x-kubernetes-validations:
                - message: 'a worker without a user does nothing: write workers no greater than users'
                  rule: self.workers <= self.users
                - message: 'operationTimeout must be at least 10ms and at most 10s: write for example
                    operationTimeout: 1s'
                  rule: '!self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.operationTimeout) >= duration(''10ms'') && duration(self.operationTimeout)
                    <= duration(''10s''))'
                - message: 'the shape would need more than 2000 users: write fewer users, or lower times'
                  rule: '!has(self.shape) || self.arrival.mode == ''constantRate'' || ((!has(self.shape.spikes)
                    || self.shape.spikes.times * double(self.users) <= 2000.0) && (!has(self.shape.waves)
                    || self.shape.waves.times * double(self.users) <= 2000.0) && (!has(self.shape.steps)
                    || self.shape.steps.all(s, s.times * double(self.users) <= 2000.0)))'
              warmUp:
                description: The load before the first fault; a run that never came up to speed does not
                  count.
                properties:
                  duration:
                    default: 5s
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  minimumOperationsPerSecond:
                    default: 0
                    description: Less than this over the warm-up ends the run Inconclusive.
                    maximum: 100000
                    minimum: 0
                    type: number
                type: object
                default:
                  duration: 5s
                  minimumOperationsPerSecond: 0.0
              timeline:
                default: []
                items:
                  description: One fault and when it begins.
                  properties:
                    at:
                      description: Counted from the end of the warm-up. A fault that comes to stand late
                        holds up those after it, so that they stay as far apart.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    fault:
                      description: A fault inline; it becomes a resource of its own, named after the scenario.
                      properties:
                        kind:
                          enum:
                          - NetworkPartition
                          - ProcessFault
                          - ClockFault
                          type: string
                        spec:
                          description: As `kubectl explain` has it for the fault's kind; tried before
                            the run begins.
                          properties:
                            selector:
                              description: Whom the fault may touch; when left out the system under load,
                                without a load the only one.
                              properties:
                                system:
                                  description: All members of this system.
                                  properties:
                                    kind:
                                      description: The system's kind.
                                      enum:
                                      - RaftCluster
                                      - ExistingSystem
                                      - PaxosGroup
                                      - LockComparison
                                      - ShardedStore
                                      type: string
                                    name:
                                      description: The system's name, in this namespace.
                                      maxLength: 52
                                      type: string
                                      x-kubernetes-validations:
                                      - message: 'a system''s name is its Service''s too: write lowercase
                                          letters, digits and ''-'', beginning with a letter, such as
                                          demo or demo-2'
                                        rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                                  required:
                                  - kind
                                  - name
                                  type: object
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            topology:
                              description: Of a fault between members.
                              properties:
                                size:
                                  type: integer
                                  format: int64
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            duration:
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                              - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                  or 1m30s
                                rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - kind
                      - spec
                      type: object
                  required:
                  - at
                  - fault
                  type: object
                maxItems: 16
                type: array
              changes:
                default: []
                description: What becomes another in systems while they run, such as how many nodes they
                  have. The run goes on once all of it was carried out.
                items:
                  description: What somebody does to a system while it runs, as `kubectl scale` or `kubectl
                    patch` do.
                  properties:
                    at:
                      description: Counted from the end of the warm-up.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    system:
                      description: One of `systems`; the one under load when left out.
                      properties:
                        kind:
                          description: The system's kind.
                          enum:
                          - RaftCluster
                          - ExistingSystem
                          - PaxosGroup
                          - LockComparison
                          - ShardedStore
                          type: string
                        name:
                          description: The system's name, in this namespace.
                          maxLength: 52
                          type: string
                          x-kubernetes-validations:
                          - message: 'a system''s name is its Service''s too: write lowercase letters,
                              digits and ''-'', beginning with a letter, such as demo or demo-2'
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                      required:
                      - kind
                      - name
                      type: object
                    spec:
                      description: What of its spec becomes another; the rest stays.
                      properties:
                        replicas:
                          type: integer
                          format: int64
                        reads:
                          maxLength: 32
                          type: string
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - at
                  - spec
                  type: object
                maxItems: 16
                type: array
              settle:
                default: 5s
                description: Load goes on this long after the last heal.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              expect:
                items:
                  description: 'One thing that must hold for the run to be a Pass: a check, or an anomaly
                    that must occur.'
                  properties:
                    check:
                      enum:
                      - linearizable
                      - promisedReads
                      - acknowledgedWritesKept
                      - freshReads
                      - leaderChanged
                      - leaderUnchanged
                      - failover
                      - unavailability
                      - electionSafety
                      - logMatching
                      - memberInvariants
                      - singleValueChosen
                      - mutualExclusion
                      - staleWritesRefused
                      - contentsAgree
                      - singleOwner
                      - lossesHeardLate
                      - balanced
                      - refused
                      - invariants
                      type: string
                      description: 'linearizable: the clients'' history. promisedReads: the history, judged
                        by what `reads` promises. acknowledgedWritesKept: nothing is gone that was acknowledged.
                        freshReads: no read shows less than was acknowledged before it. leaderChanged,
                        leaderUnchanged: over the faults. failover, unavailability: at most `atMost`.
                        invariants: what systems promise at all times; always checked.'
                    anomaly:
                      enum:
                      - nonLinearizable
                      - acknowledgedWritesLost
                      - staleRead
                      - electionSafety
                      - logMatching
                      - invariantViolated
                      - twoValuesChosen
                      - mutualExclusionViolated
                      - staleWriteAccepted
                      - placeOwnedTwice
                      type: string
                      description: Must be found; if it is not, the run is not a Pass.
                    of:
                      maxLength: 63
                      minLength: 1
                      type: string
                      description: 'Of a system with several things side by side: the one that is meant,
                        such as a comparison''s backend; all when left out.'
                    atMost:
                      maxLength: 16
                      type: string
                      description: 'The bound: of failover and unavailability a duration, 1500ms; of what
                        systems measure themselves a number in quotes, "1.25".'
                    preventedBy:
                      maxLength: 256
                      minLength: 1
                      type: string
                      description: Settings that may prevent the anomaly, such as lease=8s. If it does
                        not occur, it is reported as prevented by them and the run can pass. `faultlab
                        run --set` fills this in.
                  type: object
                  x-kubernetes-validations:
                  - message: 'write either check: NAME (such as linearizable) or anomaly: NAME (such as
                      nonLinearizable), one of the two'
                    rule: has(self.check) != has(self.anomaly)
                  - message: 'preventedBy belongs to an anomaly: leave it out here'
                    rule: '!has(self.preventedBy) || has(self.anomaly)'
                  - message: 'this check needs a bound: write for example {check: failover, atMost: 1500ms}'
                    rule: '!has(self.check) || !(self.check in [''failover'', ''unavailability'']) ||
                      has(self.atMost)'
                  - message: 'this check needs a bound: write for example {check: balanced, atMost: "1.25"}'
                    rule: '!has(self.check) || !(self.check in [''balanced'', ''lossesHeardLate'', ''refused''])
                      || has(self.atMost)'
                  - message: 'atMost belongs to check: failover and check: unavailability and check: balanced
                      and check: lossesHeardLate and check: refused: leave it out here'
                    rule: '!has(self.atMost) || (has(self.check) && self.check in [''failover'', ''unavailability'',
                      ''balanced'', ''lossesHeardLate'', ''refused''])'
                  - message: 'atMost is a time here: write a duration that is not negative, such as 250ms,
                      10s, 1.5s or 1m30s'
                    rule: '!has(self.atMost) || !has(self.check) || !(self.check in [''failover'', ''unavailability''])
                      || self.atMost.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')'
                  - message: 'atMost is a number here: write it in quotes, such as "1.25"'
                    rule: '!has(self.atMost) || !has(self.check) || !(self.check in [''balanced'', ''lossesHeardLate'',
                      ''refused'']) || self.atMost.matches(''^[0-9]{1,6}([.][0-9]{1,3})?$'')'
                maxItems: 16
                minItems: 1
                type: array
              cleanup:
                default: always
                description: When to remove systems and load after the verdict.
                enum:
                - always
                - onPass
                - never
                type: string
              timeout:
                default: 3m
                description: A run that takes longer is healed and ends Inconclusive.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Of all choices that the run makes by chance; drawn and reported when left
                  out.
                format: int64
            required:
            - expect
            type: object
            x-kubernetes-validations:
            - message: 'a scenario runs once and its spec cannot be changed: delete it and apply it again,
                or use `faultlab run`, which replaces a finished one'
              rule: self == oldSelf
            - message: 'a scenario is judged by what clients saw, and here are none: write load: {system:
                {kind: KIND, name: NAME}}'
              rule: has(self.load) || self.systems.exists(s, s.kind in ['LockComparison']) || self.timeline.exists(e,
                has(e.fault.spec.selector) && has(e.fault.spec.selector.system) && e.fault.spec.selector.system.kind
                in ['LockComparison'])
            - message: 'a scenario is judged by the history of its load: leave load.record out, or write
                record: true'
              rule: '!has(self.load) || !has(self.load.record) || self.load.record'
            - message: 'a change is for a system that the scenario makes itself: write its manifest in
                systems, and system: {kind: KIND, name: NAME} in the change'
              rule: 'self.changes.all(c, (has(c.system) || has(self.load)) && self.systems.exists(s, s.kind
                == (has(c.system) ? c.system.kind : self.load.system.kind) && s.metadata.name == (has(c.system)
                ? c.system.name : self.load.system.name)))'
            - message: 'two systems have the same kind and name: write a different metadata.name in each
                of systems'
              rule: self.systems.all(s, self.systems.filter(o, o.kind == s.kind && o.metadata.name ==
                s.metadata.name).size() == 1)
            - message: 'timeout must be at least 10s and at most 2h: write for example timeout: 3m'
              rule: '!self.timeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.timeout)
                >= duration(''10s'') && duration(self.timeout) <= duration(''2h''))'
            - message: 'topology.size is not a minority of the members: write a size of less than half
                of replicas, such as 2 of 5'
              rule: 'self.timeline.all(e, !has(e.fault.spec.topology) || !has(e.fault.spec.topology.size)
                || !self.systems.exists(s, (has(e.fault.spec.selector) && has(e.fault.spec.selector.system)
                ? s.kind == e.fault.spec.selector.system.kind && s.metadata.name == e.fault.spec.selector.system.name
                : has(self.load) && s.kind == self.load.system.kind && s.metadata.name == self.load.system.name)
                && e.fault.spec.topology.size * 2 >= (s.kind in {''RaftCluster'': 3} ? (has(s.spec.replicas)
                ? s.spec.replicas : {''RaftCluster'': 3}[s.kind]) : 99)))'
            - message: 'the timeline is longer than timeout: write a longer timeout, or faults that begin
                sooner or end earlier'
              rule: '!self.timeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || self.timeline.all(e,
                !e.at.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !has(e.fault.spec.duration)
                || !e.fault.spec.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(e.at)
                + duration(e.fault.spec.duration) < duration(self.timeout))'
            - message: 'a system with reads: stale does not promise linearizable reads: write check: promisedReads
                (or anomaly: nonLinearizable, to show that they are not)'
              rule: '!self.expect.exists(e, has(e.check) && e.check == ''linearizable'') || !has(self.load)
                || !self.systems.exists(s, s.kind == self.load.system.kind && s.metadata.name == self.load.system.name
                && has(s.spec.reads) && s.spec.reads == ''stale'')'
            - message: 'load.reads: serializable asks for reads that may be stale: write check: promisedReads
                (or anomaly: staleRead, to show that they are)'
              rule: '!has(self.load) || !has(self.load.reads) || self.load.reads != ''serializable'' ||
                !self.expect.exists(e, has(e.check) && e.check == ''linearizable'')'
          status:
            description: How far the run is, and what came out.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              phase:
                enum:
                - Pending
                - Deploy
                - Healthy
                - WarmUp
                - Fault
                - Heal
                - Settle
                - FinalRead
                - Check
                - Done
                type: string
              phases:
                default: []
                items:
                  description: A phase that began, and ended or goes on.
                  properties:
                    name:
                      enum:
                      - Pending
                      - Deploy
                      - Healthy
                      - WarmUp
                      - Fault
                      - Heal
                      - Settle
                      - FinalRead
                      - Check
                      - Done
                      type: string
                    startedAt:
                      maxLength: 40
                      type: string
                    endedAt:
                      maxLength: 40
                      type: string
                  required:
                  - name
                  - startedAt
                  type: object
                maxItems: 16
                type: array
              verdict:
                enum:
                - Pass
                - Fail
                - Inconclusive
                type: string
              reasons:
                default: []
                items:
                  maxLength: 1024
                  type: string
                maxItems: 32
                type: array
              brokenOff:
                type: boolean
                description: Something went wrong; the rest is only healed, collected and judged.
              seed:
                type: integer
                format: int64
              runId:
                maxLength: 63
                type: string
                description: Of the operator process that runs it.
              startedAt:
                maxLength: 40
                type: string
              endedAt:
                maxLength: 40
                type: string
              failoverMs:
                minimum: 0
                type: number
              failover:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 812ms.'
              unavailabilityMs:
                minimum: 0
                type: number
              leaderBefore:
                maxLength: 63
                type: string
              leaderAfter:
                maxLength: 63
                type: string
              operations:
                additionalProperties:
                  type: integer
                  format: int64
                maxProperties: 8
                type: object
                description: ok, fail and info.
              faults:
                default: []
                items:
                  description: One fault of the timeline and the resource that it became.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    kind:
                      maxLength: 63
                      type: string
                    injectedAt:
                      maxLength: 40
                      type: string
                    observedAt:
                      maxLength: 40
                      type: string
                    healedAt:
                      maxLength: 40
                      type: string
                    healVerifiedAt:
                      maxLength: 40
                      type: string
                    cutOff:
                      default: []
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 16
                      type: array
                  required:
                  - name
                  - kind
                  type: object
                maxItems: 32
                type: array
              checks:
                default: []
                items:
                  description: One check's result in short; verdict.json has the evidence.
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    result:
                      enum:
                      - pass
                      - fail
                      - unknown
                      type: string
                    message:
                      default: ''
                      maxLength: 1024
                      type: string
                    operations:
                      minimum: 0
                      type: integer
                      format: int64
                    timeMs:
                      minimum: 0
                      type: number
                  required:
                  - name
                  - result
                  type: object
                maxItems: 32
                type: array
              artifacts:
                default: []
                items:
                  maxLength: 128
                  type: string
                maxItems: 16
                type: array
              reportURL:
                maxLength: 1024
                type: string
                description: The finished run's report, where browsers reach it.
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 45
          message: 'metadata.name is too long for the faults'' names to be derived from it: write at most
            45 characters'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Verdict
      type: string
      jsonPath: .status.verdict
    - name: Failover
      type: string
      jsonPath: .status.failover
      description: From the last write of the old leader to the next.
    - name: Title
      type: string
      jsonPath: .spec.title
      priority: 1
    - name: Report
      type: string
      jsonPath: .status.reportURL
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/crds.yaml
# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: shardedstores.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ShardedStore
    listKind: ShardedStoreList
    plural: shardedstores
    singular: shardedstore
    shortNames:
    - shards
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: A key-value store in shards, with a mitigator of hot spots, that Redis clients can
          talk to.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The desired state of a sharded store.
            properties:
              nodes:
                default: 4
                description: 'May be changed while the store serves: a new node gets its part, and one
                  that is to go gives all away first. The first three keep the map and stay; where the
                  store begins with fewer, the first one.'
                maximum: 32
                minimum: 1
                type: integer
                format: int64
              shards:
                default: 16
                description: The initial number of shards; splits and merges change it later.
                maximum: 64
                minimum: 1
                type: integer
                format: int64
              replicas:
                default: 3
                description: 'Nodes that hold each shard, as a Raft group: an odd number.'
                maximum: 7
                minimum: 1
                type: integer
                format: int64
              partitioning:
                description: 'How keys are divided among shards. It cannot be changed: it decides where
                  keys are stored.'
                properties:
                  type:
                    default: hash
                    description: 'range: a shard has neighbouring keys, so that few shards answer a range.
                      hash: every shard has as many of the 16,384 slots. consistentHash: slots lie on
                      a ring with virtualNodes points of each shard. directory: a table assigns each slot
                      to a shard.'
                    enum:
                    - range
                    - hash
                    - consistentHash
                    - directory
                    type: string
                  splitPoints:
                    default: []
                    description: 'For range: the keys at which the second shard and those after it begin,
                      in order. What is missing is guessed from the alphabet.'
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 63
                    type: array
                  virtualNodes:
                    maximum: 256
                    type: integer
                    description: 'For consistentHash: points on the ring for each shard; 64 when left
                      out. More of them make shards more alike.'
                    format: int64
                  hashFunction:
                    enum:
                    - crc16
                    - crc32
                    - blake2b
                    type: string
                    description: 'Except for range: maps a key to its slot; crc16, as in Redis Cluster,
                      when left out.'
                type: object
                x-kubernetes-validations:
                - message: 'partitioning cannot be changed, hashFunction included: keys lie where it says.
                    Delete this ShardedStore and create it again, or make another one and copy the keys'
                  rule: 'self.type == oldSelf.type && (has(self.hashFunction) ? self.hashFunction : ''crc16'')
                    == (has(oldSelf.hashFunction) ? oldSelf.hashFunction : ''crc16'') && (has(self.virtualNodes)
                    ? self.virtualNodes : 64) == (has(oldSelf.virtualNodes) ? oldSelf.virtualNodes : 64)
                    && self.splitPoints == oldSelf.splitPoints'
                - message: 'splitPoints overlap: each begins a shard that ends at the next one, so write
                    them in ascending order and each once, such as [g, n, t]'
                  rule: '[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21,
                    22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42,
                    43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61].all(i,
                    i + 1 >= size(self.splitPoints) || self.splitPoints[i] < self.splitPoints[i + 1])'
                - message: 'splitPoints belong to type: range: leave them out, or write type: range'
                  rule: self.type == 'range' || size(self.splitPoints) == 0
                - message: 'virtualNodes must be at least 1, or no shard is on the ring: write for example
                    virtualNodes: 64'
                  rule: '!has(self.virtualNodes) || self.virtualNodes >= 1'
                - message: 'virtualNodes belong to type: consistentHash: leave them out, or write type:
                    consistentHash'
                  rule: '!has(self.virtualNodes) || self.type == ''consistentHash'''
                - message: 'type: range hashes no keys: leave hashFunction out, or write another type'
                  rule: '!has(self.hashFunction) || self.type != ''range'''
                default:
                  type: hash
                  splitPoints: []
              capacity:
                description: How much nodes serve, so that hot spots show on any machine; the excess is
                  refused with -BUSY.
                properties:
                  operationsPerSecond:
                    maximum: 1000000
                    minimum: 1
                    type: integer
                    description: Per node; unlimited when left out.
                    format: int64
                  slowNodes:
                    additionalProperties:
                      maximum: 1000000
                      minimum: 1
                      type: integer
                      format: int64
                    default: {}
                    description: 'Operations per second of nodes that are slower than the others, as in
                      {demo-2: 100}.'
                    maxProperties: 8
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'slowNodes go by nodes'' names, which are the store''s, ''-'' and a number
                    from 0 on: write for example slowNodes: {demo-2: 100}'
                  rule: self.slowNodes.all(node, node.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-9]{1,2}$'))
                - message: 'a node in slowNodes is no slower than the others: write less than operationsPerSecond,
                    or leave it out'
                  rule: '!has(self.operationsPerSecond) || self.slowNodes.all(node, self.slowNodes[node]
                    < self.operationsPerSecond)'
                default:
                  slowNodes: {}
              mitigator:
                description: What is done about hot spots.
                properties:
                  mode:
                    default: 'off'
                    description: '"off", in quotes or left out: nothing is looked for. observe: says what
                      it would do. act: does it.'
                    enum:
                    - 'off'
                    - observe
                    - act
                    type: string
                  allow:
                    default:
                    - move
                    - split
                    - cache
                    - readReplicas
                    description: 'move: a shard, or its leadership, goes to a cooler node. split: a hot
                      range becomes two shards. subShard: a hot counter is counted in several places.
                      cache: nodes answer reads of a hot key by themselves. readReplicas: followers answer
                      reads of a hot shard. scatter: new keys at the end of a range are spread by a hash
                      in front.'
                    items:
                      enum:
                      - move
                      - split
                      - subShard
                      - cache
                      - readReplicas
                      - scatter
                      type: string
                    maxItems: 6
                    minItems: 1
                    type: array
                  hotAt:
                    default: 1.25
                    description: A node is hot from this multiple of the mean load on.
                    maximum: 100
                    minimum: 1.05
                    type: number
                  coolAt:
                    default: 1.1
                    description: Below this it is no longer hot.
                    maximum: 100
                    minimum: 1
                    type: number
                  movesPerMinute:
                    default: 20
                    description: Moves and splits, at most.
                    maximum: 600
                    minimum: 0
                    type: integer
                    format: int64
                  staleReads:
                    default: 500ms
                    description: The maximum age of a cached answer.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  linearizableKeys:
                    default: []
                    description: Prefixes of keys that are never cached.
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  subShardableKeys:
                    default: []
                    description: Key prefixes of counters whose INCR may return a partial count; subShard
                      touches no others.
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                type: object
                x-kubernetes-validations:
                - message: 'coolAt must be less than hotAt, or nodes turn hot and cool all the time: write
                    for example hotAt: 1.25 with coolAt: 1.1'
                  rule: self.coolAt < self.hotAt
                default:
                  mode: 'off'
                  allow:
                  - move
                  - split
                  - cache
                  - readReplicas
                  hotAt: 1.25
                  coolAt: 1.1
                  movesPerMinute: 20
                  staleReads: 500ms
                  linearizableKeys: []
                  subShardableKeys: []
              readReplicas:
                default: 0
                description: How many followers of every shard answer reads, whether it is hot or not.
                  They first get a read index from the leader, so their answers are linearizable.
                maximum: 6
                minimum: 0
                type: integer
                format: int64
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: faultlab/faultlab:0.1.0'
                  rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                description: The nodes' image; the operator's own default when left out. Another one is
                  rolled out, one node at a time.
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
                    description: The cluster's default class when left out.
                type: object
                default:
                  size: 256Mi
              resources:
                description: Requests and limits of one container, as in a pod's spec.
                properties:
                  requests:
                    description: What is set aside.
                    properties:
                      cpu:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
                      memory:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write an amount that is not negative, such as 256Mi, 50m or 2
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^\\d+(\\.\\d+)?(m|k|Ki|[MGT]i?)?$'')'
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
              testing:
                description: For tests of the lab itself only; never for a system to rely on.
                properties:
                  breakRule:
                    enum:
                    - finishBeforeClose
                    - serveAnything
                    - reopenUnasked
                    - partsWithoutNumbers
                    type: string
                    description: 'Switches one guard of moving shards off. finishBeforeClose: the new
                      nodes take keys over while the old ones still serve them. serveAnything: nodes do
                      not ask whether a key is theirs. reopenUnasked: a source that gets no answer serves
                      the keys again. partsWithoutNumbers: keys are copied however late they come.'
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'replicas must be odd: write 1, 3, 5 or 7 (an even number adds a copy but tolerates
                no further failure)'
              rule: self.replicas % 2 == 1
            - message: 'a shard cannot have more replicas than there are nodes: write fewer replicas,
                or at least as many nodes'
              rule: self.replicas <= self.nodes
            - message: 'readReplicas are followers, and a shard has one fewer of them than replicas: write
                a smaller readReplicas, or more replicas'
              rule: self.readReplicas < self.replicas
            - message: 'there are more splitPoints than borders between shards: write at most one fewer
                than shards'
              rule: size(self.partitioning.splitPoints) < self.shards
            - message: 'shards and replicas are what the store begins with, and cannot be changed: delete
                this ShardedStore and create it again (the mitigator splits hot shards by itself)'
              rule: self.shards == oldSelf.shards && self.replicas == oldSelf.replicas
            - message: 'storage cannot be changed: delete this ShardedStore and create it again with the
                new storage'
              rule: self.storage == oldSelf.storage
            default:
              nodes: 4
              shards: 16
              replicas: 3
              partitioning:
                type: hash
                splitPoints: []
              capacity:
                slowNodes: {}
              mitigator:
                mode: 'off'
                allow:
                - move
                - split
                - cache
                - readReplicas
                hotAt: 1.25
                coolAt: 1.1
                movesPerMinute: 20
                staleReads: 500ms
                linearizableKeys: []
                subShardableKeys: []
              readReplicas: 0
              storage:
                size: 256Mi
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
          status:
            description: What the operator sees of the store. Most of it is reported by the directory's
              leader.
            properties:
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              conditions:
                default: []
                items:
                  description: One aspect of the observed state, as Kubernetes' API conventions have it.
                  properties:
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: One CamelCase word for programs.
                      maxLength: 128
                      type: string
                    message:
                      default: ''
                      description: One line for people.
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
              replicas:
                minimum: 0
                type: integer
                description: The desired number of node pods.
                format: int64
              selector:
                maxLength: 512
                type: string
                description: Label selector of the nodes.
              readyNodes:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 4/4.'
              directory:
                default: []
                description: The nodes that keep the map. They can never go.
                items:
                  maxLength: 63
                  type: string
                maxItems: 3
                type: array
              leader:
                maxLength: 63
                type: string
                description: Who leads the directory.
              term:
                minimum: 0
                type: integer
                description: The directory's.
                format: int64
              mapVersion:
                minimum: 0
                type: integer
                format: int64
              maxToMean:
                minimum: 0
                type: number
                description: The busiest node's load divided by the mean.
              shardCount:
                minimum: 0
                type: integer
                format: int64
              moveCount:
                minimum: 0
                type: integer
                description: Moves, splits and merges under way.
                format: int64
              nodes:
                default: []
                items:
                  description: 'One node. Loads are rounded to two digits: a status is no time series.'
                  properties:
                    name:
                      maxLength: 63
                      type: string
                    reachable:
                      description: Whether the operator reached its admin port at the last poll.
                      type: boolean
                    ready:
                      default: false
                      description: It serves clients, as far as it can tell.
                      type: boolean
                    leads:
                      minimum: 0
                      type: integer
                      description: Shards that it leads.
                      format: int64
                    holds:
                      minimum: 0
                      type: integer
                      description: Shards of which it has a copy.
                      format: int64
                    operationsPerSecond:
                      minimum: 0
                      type: number
                    refusedPerSecond:
                      minimum: 0
                      type: number
                      description: For lack of capacity.
                    capacity:
                      minimum: 0
                      type: number
                      description: Operations per second; unlimited if absent.
                    leaving:
                      type: boolean
                      description: It is being drained.
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 64
                type: array
              shards:
                default: []
                items:
                  description: One shard.
                  properties:
                    id:
                      minimum: 0
                      type: integer
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                    nodes:
                      default: []
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                    places:
                      default: ''
                      description: From which key or slot to which.
                      maxLength: 1024
                      type: string
                    operationsPerSecond:
                      default: 0
                      minimum: 0
                      type: number
                  required:
                  - id
                  type: object
                maxItems: 128
                type: array
              moves:
                default: []
                items:
                  description: Keys on their way from one group of nodes to another.
                  properties:
                    id:
                      minimum: 0
                      type: integer
                      format: int64
                    kind:
                      description: move, split or merge.
                      maxLength: 16
                      type: string
                    source:
                      description: The shard that gives.
                      minimum: 0
                      type: integer
                      format: int64
                    target:
                      description: The shard that takes.
                      minimum: 0
                      type: integer
                      format: int64
                    nodes:
                      default: []
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                    reason:
                      default: ''
                      maxLength: 1024
                      type: string
                  required:
                  - id
                  - kind
                  - source
                  - target
                  type: object
                maxItems: 128
                type: array
              hotKeys:
                default: []
                items:
                  description: One of the most requested keys.
                  properties:
                    key:
                      maxLength: 128
                      type: string
                    share:
                      description: Of all operations of the store.
                      minimum: 0
                      type: number
                  required:
                  - key
                  - share
                  type: object
                maxItems: 10
                type: array
              decisions:
                default: []
                description: The latest, the newest last.
                items:
                  description: What the mitigator did, or would have done.
                  properties:
                    at:
                      maxLength: 40
                      type: string
                    cure:
                      maxLength: 32
                      type: string
                      description: None where it may do nothing that helps.
                    what:
                      description: In one sentence, with the reason.
                      maxLength: 1024
                      type: string
                    acted:
                      type: boolean
                  required:
                  - at
                  - what
                  - acted
                  type: object
                maxItems: 20
                type: array
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long for node names to be derived from it: write at most 52 characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is its Service''s too: write lowercase letters, digits and ''-'',
            beginning with a letter, such as demo or demo-2'
        - rule: '!self.metadata.name.endsWith(''-load'')'
          message: 'a name that ends in -load would collide with a LoadTest''s load: write another metadata.name'
        - rule: '!has(self.spec) || !has(self.spec.capacity) || !has(self.spec.capacity.slowNodes) ||
            self.spec.capacity.slowNodes.all(node, node.startsWith(self.metadata.name + ''-''))'
          message: 'capacity.slowNodes names a node of another store: nodes are called metadata.name,
            ''-'' and a number from 0 on'
        - rule: '!has(self.status) || !has(self.status.directory) || !has(self.spec) || !has(self.spec.nodes)
            || self.spec.nodes >= size(self.status.directory)'
          message: 'the first nodes keep the store''s map and can never go: write at least as many nodes
            as status.directory has'
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.nodes
        statusReplicasPath: .status.replicas
        labelSelectorPath: .status.selector
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: All nodes serve.
    - name: Nodes
      type: string
      jsonPath: .status.readyNodes
      description: Ready nodes of those wanted.
    - name: Shards
      type: integer
      jsonPath: .status.shardCount
    - name: Moves
      type: integer
      jsonPath: .status.moveCount
      description: Moves, splits and merges under way.
    - name: Max/Mean
      type: number
      jsonPath: .status.maxToMean
      description: The busiest node's load divided by the mean.
    - name: Mitigator
      type: string
      jsonPath: .spec.mitigator.mode
      description: What is done about hot spots.
    - name: Partitioning
      type: string
      jsonPath: .spec.partitioning.type
      priority: 1
    - name: Directory
      type: string
      jsonPath: .status.leader
      description: Who leads the directory.
      priority: 1
    - name: Map
      type: integer
      jsonPath: .status.mapVersion
      description: The map's version.
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: faultlab-operator
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
rules:
  # Which kinds there are (its own come and go with their CRDs), and where faults are allowed.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # Whether the cluster checks faults that name other namespaces.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [faultlab-cross-namespace]
    verbs: [get]
  - apiGroups: [faultlab.dev]
    resources: [clockfaults, existingsystems, loadtests, lockcomparisons, networkpartitions, paxosgroups, processfaults, raftclusters, scenarios, shardedstores]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # A scenario makes its systems, load and faults, and removes them when it is done.
  - apiGroups: [faultlab.dev]
    resources: [clockfaults, existingsystems, loadtests, lockcomparisons, networkpartitions, paxosgroups, processfaults, raftclusters, shardedstores]
    verbs: [create, patch, delete]
  # From the lab's page scenarios are run, and a finished one makes room for the next of its name.
  - apiGroups: [faultlab.dev]
    resources: [scenarios]
    verbs: [create, delete]
  - apiGroups: [faultlab.dev]
    resources: [clockfaults/status, existingsystems/status, loadtests/status, lockcomparisons/status, networkpartitions/status, paxosgroups/status, processfaults/status, raftclusters/status, scenarios/status, shardedstores/status]
    verbs: [patch]
  # A system's children, by server-side apply (which is patch, and create where there is none yet).
  - apiGroups: [""]
    resources: [configmaps, services]
    verbs: [create, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [create, patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [create, patch]
  # What a scenario brings along as plain manifests is made, looked at until it is up, and removed.
  - apiGroups: [""]
    resources: [configmaps, services]
    verbs: [get, delete]
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [create, get, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, delete]
  # The key by which a system's members prove themselves to each other, and the operator to them. RBAC cannot
  # say which Secrets; whoever may create pods may have them shown by one anyway.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, get]
  # The volumes of members that were removed.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, delete]
  # A load's pod is made, a member's is deleted to be rolled out or replaced.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, patch, delete]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: faultlab-operator
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: faultlab-operator
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: faultlab-system
---
# Source: faultlab/templates/agent-rbac.yaml
# An agent that is told to end asks whether the agents as a whole are, or their namespace: then it heals what it cut.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [faultlab-agent]
    verbs: [get]
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [faultlab-system]
    verbs: [get]
---
# Source: faultlab/templates/operator-rbac.yaml
# In its own namespace: the lock that makes it the only one, and the agents' key.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-operator-home
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [faultlab-operator]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [faultlab-agent]
    verbs: [get]
---
# Source: faultlab/templates/agent-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-agent
subjects:
  - kind: ServiceAccount
    name: faultlab-agent
    namespace: faultlab-system
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-operator-home
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-operator-home
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: faultlab-system
---
# Source: faultlab/templates/pages.yaml
apiVersion: v1
kind: Service
metadata:
  name: faultlab-pages
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
  ports:
    - name: pages
      port: 8080
      targetPort: http
      protocol: TCP
    - name: locust
      port: 8089
      targetPort: locust
      protocol: TCP
---
# Source: faultlab/templates/agent.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: faultlab-agent
      app.kubernetes.io/part-of: faultlab
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: faultlab-agent
        app.kubernetes.io/part-of: faultlab
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: faultlab-0.1.0
    spec:
      serviceAccountName: faultlab-agent
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      # It enters the network namespaces of the node's containers, and is there when the node's own network is all
      # that works.
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: agent
          image: faultlab/faultlab:0.1.0
          imagePullPolicy: IfNotPresent
          command: [faultlab-agent, --at-end, ask, --node, $(NODE_NAME)]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: http
              containerPort: 7010
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 20m
              memory: 48Mi
          securityContext:
            privileged: true
            runAsUser: 0
            runAsGroup: 0
            runAsNonRoot: false
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: agent-key
              mountPath: /etc/faultlab/agent
              readOnly: true
            - name: runtime
              mountPath: /run/containerd
              readOnly: true
      volumes:
        # The operator makes it at its first start; until then this pod waits.
        - name: agent-key
          secret:
            secretName: faultlab-agent
        - name: runtime
          hostPath:
            path: /run/containerd
            type: DirectoryOrCreate  # CRI-O and Docker have none: there the agent goes by cgroups.
      tolerations:
        - operator: Exists
---
# Source: faultlab/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: faultlab-operator
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
spec:
  replicas: 1
  # One at a time: the volume is one pod's, and so is the leader's lock.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: faultlab-operator
      app.kubernetes.io/part-of: faultlab
  template:
    metadata:
      labels:
        app.kubernetes.io/name: faultlab-operator
        app.kubernetes.io/part-of: faultlab
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: faultlab-0.1.0
    spec:
      serviceAccountName: faultlab-operator
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: faultlab/faultlab:0.1.0
          imagePullPolicy: IfNotPresent
          command: [faultlab-operator]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The same pod's next container goes on holding the leader's lock.
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: FAULTLAB_WORLD
              value: kubernetes
            - name: FAULTLAB_IMAGE
              value: faultlab/faultlab:0.1.0
            - name: FAULTLAB_NAMESPACES
              value: ""
            - name: FAULTLAB_DATA_DIR
              value: /data
            - name: FAULTLAB_HTTP_PORT
              value: "8080"
            - name: FAULTLAB_LOCUST_PORT
              value: "8089"
            - name: FAULTLAB_PAGES_URL
              value: ""
            - name: FAULTLAB_LOCUST_URL
              value: ""
            - name: FAULTLAB_KEEP_RUNS
              value: "100"
            - name: FAULTLAB_KEEP_BYTES
              value: "2Gi"
            - name: FAULTLAB_KEEP_AGE
              value: "30d"
          ports:
            - name: http
              containerPort: 8080
              protocol: TCP
            - name: locust
              containerPort: 8089
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: faultlab-artifacts
        - name: tmp
          emptyDir: {}
---
# Source: faultlab/templates/admission.yaml
# A fault may name another namespace only if its author may create that kind of fault there too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-cross-namespace
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources:
          - clockfaults
          - clockfaults/status
          - networkpartitions
          - networkpartitions/status
          - processfaults
          - processfaults/status
          - scenarios
          - scenarios/status
  matchConditions:
    # The operator creates the faults of Scenarios, which were checked themselves.
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:faultlab-system:faultlab-operator'
    # Administrators, and the garbage collector, which removes finalizers and owner references.
    - name: not-allowed-everywhere
      expression: "!authorizer.group('faultlab.dev').resource('*').check(request.operation.lowerAscii()).allowed()"
  variables:
    - name: plurals
      expression: '{"ClockFault":"clockfaults","NetworkPartition":"networkpartitions","ProcessFault":"processfaults"}'
    - name: faults
      expression: >-
        request.kind.kind == 'Scenario' ? dyn(object).spec.?timeline.orValue([]).map(e, e.fault) : [dyn(object)]
    # Each is RESOURCE/NAMESPACE. Joined and split again, because CEL has no flatten() in Kubernetes 1.30.
    - name: targets
      expression: >-
        variables.faults
        .filter(f, type(f.spec.?selector.?namespaces.orValue(null)) == list)
        .map(f, f.spec.selector.namespaces.filter(n, n != request.namespace)
        .map(n, variables.plurals[f.kind] + '/' + string(n)).join(' '))
        .join(' ').split(' ').filter(t, t != '')
  validations:
    # The operator injects what a fault's status says, down to the ids of containers.
    - expression: request.kind.kind == 'Scenario' || request.?subResource.orValue('') != 'status'
      reason: Forbidden
      message: only the operator writes the status of a fault
    - expression: size(variables.targets) <= 64
      message: a fault may name at most 4 namespaces
    # One validation for each target: the cost limit of an expression allows only two calls of the authorizer.
    - expression: size(variables.targets) <= 0 || variables.targets.indexOf(variables.targets[0]) < 0 || authorizer.group('faultlab.dev').resource(variables.targets[0].split('/')[0]).namespace(variables.targets[0].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[0].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 1 || variables.targets.indexOf(variables.targets[1]) < 1 || authorizer.group('faultlab.dev').resource(variables.targets[1].split('/')[0]).namespace(variables.targets[1].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[1].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 2 || variables.targets.indexOf(variables.targets[2]) < 2 || authorizer.group('faultlab.dev').resource(variables.targets[2].split('/')[0]).namespace(variables.targets[2].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[2].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 3 || variables.targets.indexOf(variables.targets[3]) < 3 || authorizer.group('faultlab.dev').resource(variables.targets[3].split('/')[0]).namespace(variables.targets[3].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[3].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 4 || variables.targets.indexOf(variables.targets[4]) < 4 || authorizer.group('faultlab.dev').resource(variables.targets[4].split('/')[0]).namespace(variables.targets[4].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[4].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 5 || variables.targets.indexOf(variables.targets[5]) < 5 || authorizer.group('faultlab.dev').resource(variables.targets[5].split('/')[0]).namespace(variables.targets[5].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[5].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 6 || variables.targets.indexOf(variables.targets[6]) < 6 || authorizer.group('faultlab.dev').resource(variables.targets[6].split('/')[0]).namespace(variables.targets[6].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[6].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 7 || variables.targets.indexOf(variables.targets[7]) < 7 || authorizer.group('faultlab.dev').resource(variables.targets[7].split('/')[0]).namespace(variables.targets[7].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[7].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 8 || variables.targets.indexOf(variables.targets[8]) < 8 || authorizer.group('faultlab.dev').resource(variables.targets[8].split('/')[0]).namespace(variables.targets[8].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[8].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 9 || variables.targets.indexOf(variables.targets[9]) < 9 || authorizer.group('faultlab.dev').resource(variables.targets[9].split('/')[0]).namespace(variables.targets[9].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[9].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 10 || variables.targets.indexOf(variables.targets[10]) < 10 || authorizer.group('faultlab.dev').resource(variables.targets[10].split('/')[0]).namespace(variables.targets[10].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[10].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 11 || variables.targets.indexOf(variables.targets[11]) < 11 || authorizer.group('faultlab.dev').resource(variables.targets[11].split('/')[0]).namespace(variables.targets[11].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[11].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 12 || variables.targets.indexOf(variables.targets[12]) < 12 || authorizer.group('faultlab.dev').resource(variables.targets[12].split('/')[0]).namespace(variables.targets[12].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[12].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 13 || variables.targets.indexOf(variables.targets[13]) < 13 || authorizer.group('faultlab.dev').resource(variables.targets[13].split('/')[0]).namespace(variables.targets[13].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[13].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 14 || variables.targets.indexOf(variables.targets[14]) < 14 || authorizer.group('faultlab.dev').resource(variables.targets[14].split('/')[0]).namespace(variables.targets[14].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[14].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 15 || variables.targets.indexOf(variables.targets[15]) < 15 || authorizer.group('faultlab.dev').resource(variables.targets[15].split('/')[0]).namespace(variables.targets[15].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[15].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 16 || variables.targets.indexOf(variables.targets[16]) < 16 || authorizer.group('faultlab.dev').resource(variables.targets[16].split('/')[0]).namespace(variables.targets[16].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[16].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 17 || variables.targets.indexOf(variables.targets[17]) < 17 || authorizer.group('faultlab.dev').resource(variables.targets[17].split('/')[0]).namespace(variables.targets[17].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[17].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 18 || variables.targets.indexOf(variables.targets[18]) < 18 || authorizer.group('faultlab.dev').resource(variables.targets[18].split('/')[0]).namespace(variables.targets[18].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[18].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 19 || variables.targets.indexOf(variables.targets[19]) < 19 || authorizer.group('faultlab.dev').resource(variables.targets[19].split('/')[0]).namespace(variables.targets[19].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[19].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 20 || variables.targets.indexOf(variables.targets[20]) < 20 || authorizer.group('faultlab.dev').resource(variables.targets[20].split('/')[0]).namespace(variables.targets[20].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[20].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 21 || variables.targets.indexOf(variables.targets[21]) < 21 || authorizer.group('faultlab.dev').resource(variables.targets[21].split('/')[0]).namespace(variables.targets[21].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[21].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 22 || variables.targets.indexOf(variables.targets[22]) < 22 || authorizer.group('faultlab.dev').resource(variables.targets[22].split('/')[0]).namespace(variables.targets[22].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[22].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 23 || variables.targets.indexOf(variables.targets[23]) < 23 || authorizer.group('faultlab.dev').resource(variables.targets[23].split('/')[0]).namespace(variables.targets[23].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[23].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 24 || variables.targets.indexOf(variables.targets[24]) < 24 || authorizer.group('faultlab.dev').resource(variables.targets[24].split('/')[0]).namespace(variables.targets[24].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[24].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 25 || variables.targets.indexOf(variables.targets[25]) < 25 || authorizer.group('faultlab.dev').resource(variables.targets[25].split('/')[0]).namespace(variables.targets[25].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[25].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 26 || variables.targets.indexOf(variables.targets[26]) < 26 || authorizer.group('faultlab.dev').resource(variables.targets[26].split('/')[0]).namespace(variables.targets[26].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[26].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 27 || variables.targets.indexOf(variables.targets[27]) < 27 || authorizer.group('faultlab.dev').resource(variables.targets[27].split('/')[0]).namespace(variables.targets[27].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[27].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 28 || variables.targets.indexOf(variables.targets[28]) < 28 || authorizer.group('faultlab.dev').resource(variables.targets[28].split('/')[0]).namespace(variables.targets[28].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[28].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 29 || variables.targets.indexOf(variables.targets[29]) < 29 || authorizer.group('faultlab.dev').resource(variables.targets[29].split('/')[0]).namespace(variables.targets[29].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[29].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 30 || variables.targets.indexOf(variables.targets[30]) < 30 || authorizer.group('faultlab.dev').resource(variables.targets[30].split('/')[0]).namespace(variables.targets[30].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[30].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 31 || variables.targets.indexOf(variables.targets[31]) < 31 || authorizer.group('faultlab.dev').resource(variables.targets[31].split('/')[0]).namespace(variables.targets[31].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[31].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 32 || variables.targets.indexOf(variables.targets[32]) < 32 || authorizer.group('faultlab.dev').resource(variables.targets[32].split('/')[0]).namespace(variables.targets[32].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[32].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 33 || variables.targets.indexOf(variables.targets[33]) < 33 || authorizer.group('faultlab.dev').resource(variables.targets[33].split('/')[0]).namespace(variables.targets[33].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[33].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 34 || variables.targets.indexOf(variables.targets[34]) < 34 || authorizer.group('faultlab.dev').resource(variables.targets[34].split('/')[0]).namespace(variables.targets[34].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[34].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 35 || variables.targets.indexOf(variables.targets[35]) < 35 || authorizer.group('faultlab.dev').resource(variables.targets[35].split('/')[0]).namespace(variables.targets[35].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[35].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 36 || variables.targets.indexOf(variables.targets[36]) < 36 || authorizer.group('faultlab.dev').resource(variables.targets[36].split('/')[0]).namespace(variables.targets[36].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[36].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 37 || variables.targets.indexOf(variables.targets[37]) < 37 || authorizer.group('faultlab.dev').resource(variables.targets[37].split('/')[0]).namespace(variables.targets[37].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[37].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 38 || variables.targets.indexOf(variables.targets[38]) < 38 || authorizer.group('faultlab.dev').resource(variables.targets[38].split('/')[0]).namespace(variables.targets[38].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[38].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 39 || variables.targets.indexOf(variables.targets[39]) < 39 || authorizer.group('faultlab.dev').resource(variables.targets[39].split('/')[0]).namespace(variables.targets[39].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[39].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 40 || variables.targets.indexOf(variables.targets[40]) < 40 || authorizer.group('faultlab.dev').resource(variables.targets[40].split('/')[0]).namespace(variables.targets[40].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[40].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 41 || variables.targets.indexOf(variables.targets[41]) < 41 || authorizer.group('faultlab.dev').resource(variables.targets[41].split('/')[0]).namespace(variables.targets[41].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[41].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 42 || variables.targets.indexOf(variables.targets[42]) < 42 || authorizer.group('faultlab.dev').resource(variables.targets[42].split('/')[0]).namespace(variables.targets[42].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[42].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 43 || variables.targets.indexOf(variables.targets[43]) < 43 || authorizer.group('faultlab.dev').resource(variables.targets[43].split('/')[0]).namespace(variables.targets[43].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[43].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 44 || variables.targets.indexOf(variables.targets[44]) < 44 || authorizer.group('faultlab.dev').resource(variables.targets[44].split('/')[0]).namespace(variables.targets[44].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[44].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 45 || variables.targets.indexOf(variables.targets[45]) < 45 || authorizer.group('faultlab.dev').resource(variables.targets[45].split('/')[0]).namespace(variables.targets[45].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[45].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 46 || variables.targets.indexOf(variables.targets[46]) < 46 || authorizer.group('faultlab.dev').resource(variables.targets[46].split('/')[0]).namespace(variables.targets[46].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[46].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 47 || variables.targets.indexOf(variables.targets[47]) < 47 || authorizer.group('faultlab.dev').resource(variables.targets[47].split('/')[0]).namespace(variables.targets[47].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[47].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 48 || variables.targets.indexOf(variables.targets[48]) < 48 || authorizer.group('faultlab.dev').resource(variables.targets[48].split('/')[0]).namespace(variables.targets[48].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[48].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 49 || variables.targets.indexOf(variables.targets[49]) < 49 || authorizer.group('faultlab.dev').resource(variables.targets[49].split('/')[0]).namespace(variables.targets[49].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[49].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 50 || variables.targets.indexOf(variables.targets[50]) < 50 || authorizer.group('faultlab.dev').resource(variables.targets[50].split('/')[0]).namespace(variables.targets[50].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[50].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 51 || variables.targets.indexOf(variables.targets[51]) < 51 || authorizer.group('faultlab.dev').resource(variables.targets[51].split('/')[0]).namespace(variables.targets[51].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[51].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 52 || variables.targets.indexOf(variables.targets[52]) < 52 || authorizer.group('faultlab.dev').resource(variables.targets[52].split('/')[0]).namespace(variables.targets[52].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[52].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 53 || variables.targets.indexOf(variables.targets[53]) < 53 || authorizer.group('faultlab.dev').resource(variables.targets[53].split('/')[0]).namespace(variables.targets[53].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[53].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 54 || variables.targets.indexOf(variables.targets[54]) < 54 || authorizer.group('faultlab.dev').resource(variables.targets[54].split('/')[0]).namespace(variables.targets[54].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[54].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 55 || variables.targets.indexOf(variables.targets[55]) < 55 || authorizer.group('faultlab.dev').resource(variables.targets[55].split('/')[0]).namespace(variables.targets[55].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[55].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 56 || variables.targets.indexOf(variables.targets[56]) < 56 || authorizer.group('faultlab.dev').resource(variables.targets[56].split('/')[0]).namespace(variables.targets[56].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[56].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 57 || variables.targets.indexOf(variables.targets[57]) < 57 || authorizer.group('faultlab.dev').resource(variables.targets[57].split('/')[0]).namespace(variables.targets[57].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[57].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 58 || variables.targets.indexOf(variables.targets[58]) < 58 || authorizer.group('faultlab.dev').resource(variables.targets[58].split('/')[0]).namespace(variables.targets[58].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[58].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 59 || variables.targets.indexOf(variables.targets[59]) < 59 || authorizer.group('faultlab.dev').resource(variables.targets[59].split('/')[0]).namespace(variables.targets[59].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[59].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 60 || variables.targets.indexOf(variables.targets[60]) < 60 || authorizer.group('faultlab.dev').resource(variables.targets[60].split('/')[0]).namespace(variables.targets[60].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[60].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 61 || variables.targets.indexOf(variables.targets[61]) < 61 || authorizer.group('faultlab.dev').resource(variables.targets[61].split('/')[0]).namespace(variables.targets[61].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[61].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 62 || variables.targets.indexOf(variables.targets[62]) < 62 || authorizer.group('faultlab.dev').resource(variables.targets[62].split('/')[0]).namespace(variables.targets[62].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[62].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 63 || variables.targets.indexOf(variables.targets[63]) < 63 || authorizer.group('faultlab.dev').resource(variables.targets[63].split('/')[0]).namespace(variables.targets[63].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[63].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
---
# Source: faultlab/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-cross-namespace
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
spec:
  policyName: faultlab-cross-namespace
  validationActions: [Deny]
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-2"
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-2"
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [faultlab-agent]
    verbs: [get]
  - apiGroups: [faultlab.dev]
    resources: [clockfaults, existingsystems, loadtests, lockcomparisons, networkpartitions, paxosgroups, processfaults, raftclusters, scenarios, shardedstores]
    verbs: [list]
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-test
subjects:
  - kind: ServiceAccount
    name: faultlab-test
    namespace: faultlab-system
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: v1
kind: Pod
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  serviceAccountName: faultlab-test
  restartPolicy: Never
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: faultlab/faultlab:0.1.0
      imagePullPolicy: IfNotPresent
      command:
        - python3
        - -c
        - |
          """What `helm test` runs in its pod: the operator serves, every node has its agent, the kinds are there.
          
          Prints a line a check and exits 1 if one fails. Waits up to PATIENCE_S seconds for what is still starting.
          """
          
          import json
          import os
          import ssl
          import sys
          import time
          import urllib.error
          import urllib.request
          from collections.abc import Callable
          from functools import partial
          from pathlib import Path
          from typing import Any
          
          PATIENCE_S = float(os.environ.get("PATIENCE_S", "60"))
          NAMESPACE = os.environ["POD_NAMESPACE"]
          OPERATOR = os.environ.get("OPERATOR_URL", f"http://faultlab-pages.{NAMESPACE}.svc:8080")
          API = os.environ.get("API_URL", "https://kubernetes.default.svc")
          ACCOUNT = Path(os.environ.get("ACCOUNT", "/var/run/secrets/kubernetes.io/serviceaccount"))
          
          
          class NotYet(Exception):
              """The check fails as things stand, in words."""
          
          
          def get(url: str, **headers: str) -> bytes:
              authority = ACCOUNT / "ca.crt"
              context = ssl.create_default_context(cafile=str(authority)) if url.startswith("https:") else None
              if context is not None:
                  # Python 3.13's strict checks reject the CAs of older EKS and MicroK8s clusters; kubectl accepts them.
                  context.verify_flags &= ~ssl.VERIFY_X509_STRICT
              try:
                  request = urllib.request.Request(url, headers=headers)
                  with urllib.request.urlopen(request, timeout=5, context=context) as response:
                      content: bytes = response.read()
                      return content
              except urllib.error.HTTPError as error:
                  raise NotYet(f"{url}: {error.code} {error.read(300).decode(errors='replace').strip()}") from error
              except OSError as error:
                  raise NotYet(f"{url}: {error}") from error
          
          
          def api(path: str) -> Any:
              token = (ACCOUNT / "token").read_text().strip()
              return json.loads(get(API + path, Authorization=f"Bearer {token}"))
          
          
          def operator_is_ready() -> str:
              get(OPERATOR + "/readyz")
              return "the operator is ready"
          
          
          def agents_are_ready() -> str:
              status = api(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/faultlab-agent")["status"]
              wanted, ready = status.get("desiredNumberScheduled", 0), status.get("numberReady", 0)
              if not wanted:
                  raise NotYet("no node is to have an agent: look at the values agent.nodeSelector and agent.affinity")
              if ready < wanted:
                  raise NotYet(f"agents are ready on {ready} of {wanted} nodes")
              return f"agents are ready on all {wanted} nodes that are to have one"
          
          
          def kind_answers(plural: str) -> str:
              api(f"/apis/faultlab.dev/v1alpha1/namespaces/{NAMESPACE}/{plural}?limit=1")
              return f"{plural}.faultlab.dev are served"
          
          
          def holds(check: Callable[[], str], deadline: float) -> bool:
              while True:
                  try:
                      print(f"ok    {check()}", flush=True)
                      return True
                  except NotYet as problem:
                      if time.monotonic() > deadline:
                          print(f"FAIL  {problem}", flush=True)
                          return False
                  time.sleep(0.5)
          
          
          def main() -> int:
              deadline = time.monotonic() + PATIENCE_S
              checks: list[Callable[[], str]] = [operator_is_ready, agents_are_ready]
              checks += [partial(kind_answers, plural) for plural in os.environ["KINDS"].split(",")]
              results = [holds(check, deadline) for check in checks]
              return 0 if all(results) else 1
          
          
          sys.exit(main())
      env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: KINDS
          value: clockfaults,existingsystems,loadtests,lockcomparisons,networkpartitions,paxosgroups,processfaults,raftclusters,scenarios,shardedstores
      resources:
        requests:
          cpu: 20m
          memory: 32Mi
        limits:
          memory: 128Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        runAsNonRoot: true
        capabilities:
          drop: [ALL]
        seccompProfile:
          type: RuntimeDefault
