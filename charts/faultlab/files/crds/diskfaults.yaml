# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: diskfaults.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: DiskFault
    listKind: DiskFaultList
    plural: diskfaults
    singular: diskfault
    shortNames:
    - dskfault
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Members' disks are slow or full, fail, lose unsynced writes or corrupt files.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Whose files are affected, and how.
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
                        - ByzantineGroup
                        - LockComparison
                        - ShardedStore
                        - QuorumStore
                        - ReplicatedStore
                        - MultiLeaderStore
                        - OrderProcessing
                        type: string
                      name:
                        description: The system's name, in this namespace.
                        maxLength: 52
                        type: string
                        x-kubernetes-validations:
                        - message: 'a system''s name is also its Service''s name: write lowercase letters,
                            digits and ''-'', beginning with a letter, such as demo or demo-2'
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
                  wholeSystem:
                    type: boolean
                    description: If true, labelSelectors only find the system, and all its members are
                      candidates, as with `system`. For faults on the links between pods with different
                      labels.
                type: object
                x-kubernetes-validations:
                - message: 'write either system: {kind: RaftCluster, name: NAME} or labelSelectors, one
                    of the two'
                  rule: has(self.system) != has(self.labelSelectors)
                - message: 'namespaces are where labelSelectors look, and a system is in the fault''s
                    own: write labelSelectors, or leave namespaces out'
                  rule: '!has(self.namespaces) || has(self.labelSelectors)'
              target:
                description: Which members, by role, labels or name.
                properties:
                  role:
                    enum:
                    - leader
                    - follower
                    - followers
                    - any
                    - proposer
                    - acceptor
                    - learner
                    - holder
                    - clients
                    - server
                    - majority
                    - minority
                    - firstServer
                    - guard
                    - orders
                    - inventory
                    - payments
                    - shipping
                    - coordinator
                    - projector
                    - broker
                    - orders-db
                    - inventory-db
                    - payments-db
                    - shipping-db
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
                  labels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as demo
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    maxProperties: 8
                    minProperties: 1
                    type: object
                    description: 'The members whose pods have all of these labels, such as {app: web}.'
                  hitBy:
                    maxLength: 16
                    type: string
                    description: 'Only in a Scenario''s timeline: the members that an earlier entry hit,
                      such as timeline.0. For a partition these are the cut-off side, and for a repeated
                      entry those of its latest round.'
                  follow:
                    default: false
                    description: Follow the role as it moves, or the labels as pods are replaced, instead
                      of pinning the members at the start.
                    type: boolean
                  mode:
                    enum:
                    - one
                    - all
                    - fixed
                    - fixed-percent
                    - random-max-percent
                    - busiest
                    type: string
                    description: 'How many of these members: one, all, fixed (`value` members), fixed-percent
                      (`value` percent) or random-max-percent (at least one member, at most `value` percent);
                      the seed chooses which. Or busiest: the one with the most traffic when the fault
                      begins.'
                  value:
                    maxLength: 3
                    type: string
                    x-kubernetes-validations:
                    - message: write a number from 1 to 100, such as "2"
                      rule: self.matches('^([1-9][0-9]?|100)$')
                    description: The number or percentage for `mode`.
                  rounding:
                    enum:
                    - down
                    - up
                    type: string
                    description: How a percentage in `value` becomes a number of members; down when left
                      out.
                type: object
                x-kubernetes-validations:
                - message: 'the modes fixed, fixed-percent and random-max-percent need a value, and the
                    others take none: write for example mode: fixed with value: "2"'
                  rule: has(self.value) == (has(self.mode) && !(self.mode in ['one', 'all', 'busiest']))
                - message: 'rounding belongs to the modes fixed-percent and random-max-percent: write
                    one of those, or leave it out'
                  rule: '!has(self.rounding) || (has(self.mode) && self.mode in [''fixed-percent'', ''random-max-percent''])'
                - message: 'hitBy names an entry of a Scenario''s timeline, and this fault stands alone:
                    write members, role or labels'
                  rule: '!has(self.hitBy)'
                - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                    ...], one of the two; or labels: {app: web}'
                  rule: has(self.hitBy) || has(self.labels) || has(self.role) != has(self.members)
                - message: 'labels choose the members: leave role and members out, and write mode: one
                    for one of them'
                  rule: '!has(self.labels) || !(has(self.role) || has(self.members))'
                - message: 'part narrows a role: write role: any (or another one) with it, or leave part
                    out'
                  rule: '!has(self.part) || has(self.role)'
                - message: 'follow: true needs a role that can move, or labels: write role: leader, or
                    leave follow out'
                  rule: '!self.follow || !has(self.members)'
              action:
                description: 'What goes wrong: exactly one of these.'
                properties:
                  slow:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: Each call takes this much longer.
                  error:
                    enum:
                    - EIO
                    - ENOSPC
                    - EDQUOT
                    - EROFS
                    - EACCES
                    type: string
                    description: Each call fails with this error.
                  full:
                    default: false
                    description: Every write fails with ENOSPC. No real space is used.
                    type: boolean
                  loseUnsynced:
                    default: false
                    description: 'A crash during the fault acts like a power failure: writes that were
                      not synced are lost. The crash itself comes from a fault that kills.'
                    type: boolean
                  flipBits:
                    maximum: 64
                    minimum: 1
                    type: integer
                    description: Flips this many bits in the files that `path` names.
                    format: int64
                type: object
                x-kubernetes-validations:
                - message: 'write one of slow: 200ms, error: EIO, full: true, loseUnsynced: true and flipBits:
                    1'
                  rule: '(has(self.slow) ? 1 : 0) + (has(self.error) ? 1 : 0) + (self.full ? 1 : 0) +
                    (self.loseUnsynced ? 1 : 0) + (has(self.flipBits) ? 1 : 0) == 1'
                - message: 'slow must be from 1ms to 1h: write for example slow: 200ms'
                  rule: '!has(self.slow) || !self.slow.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.slow) >= duration(''1ms'') && duration(self.slow) <= duration(''1h''))'
              duration:
                description: How long the fault lasts; more than 0s and at most 1h.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              mode:
                enum:
                - one
                - all
                - fixed
                - fixed-percent
                - random-max-percent
                - busiest
                type: string
                description: 'How many of the target''s members (without a target, of all selected members):
                  one, all, fixed (`value` members), fixed-percent (`value` percent) or random-max-percent
                  (at least one member, at most `value` percent); the seed chooses which. Or busiest:
                  the one with the most traffic when the fault begins.'
              value:
                maxLength: 3
                type: string
                x-kubernetes-validations:
                - message: write a number from 1 to 100, such as "2"
                  rule: self.matches('^([1-9][0-9]?|100)$')
                description: The number or percentage for `mode`.
              rounding:
                enum:
                - down
                - up
                type: string
                description: How a percentage in `value` becomes a number of members; down when left out.
              schedule:
                maxLength: 128
                minLength: 1
                type: string
                description: 'When rounds begin: a cron expression in UTC, @hourly, @daily, @weekly, @monthly,
                  @yearly or @every DURATION. Times that fall into a round are skipped. Endless without
                  `repeat`.'
              repeat:
                description: Several rounds of the same fault. Each chooses its targets again.
                properties:
                  times:
                    description: The number of rounds in all.
                    maximum: 1000
                    minimum: 1
                    type: integer
                    format: int64
                  gap:
                    default: 0s
                    description: The least time from one round's heal to the next round.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                required:
                - times
                type: object
              paused:
                default: false
                description: The only field that can be changed. While true the fault is lifted and no
                  round begins; the time of a round that has begun keeps running.
                type: boolean
              maxAffected:
                maximum: 250
                minimum: 1
                type: integer
                description: Refuse to begin if more members than this would be affected.
                format: int64
              dryRun:
                default: false
                description: Only report in the status what would be done.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Chooses where several members fit; random when left out.
                format: int64
              container:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: write the name of a container, such as redis
                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                description: 'The container to hit in each pod; it may be a native sidecar. When left
                  out: the one that serves the system''s port or to which a Service leads, else the pod''s
                  default container, else its first.'
              when:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: write the name of a failpoint, such as prepared
                  rule: self.matches('^[A-Za-z][-A-Za-z0-9]*$')
                description: Begin on each target exactly when its program reaches this failpoint, such
                  as committed or beforeWrite. The wait counts towards `duration`.
              nth:
                maximum: 1000000
                minimum: 1
                type: integer
                description: 'With `when`: begin the nth time that the failpoint is reached; the first
                  by default.'
                format: int64
              calls:
                items:
                  enum:
                  - fsync
                  - write
                  - read
                  type: string
                maxItems: 3
                minItems: 1
                type: array
                description: 'For slow and error: the affected calls; [fsync] by default, which includes
                  fdatasync and synchronous writes.'
              path:
                maxLength: 255
                type: string
                x-kubernetes-validations:
                - message: write an absolute path in the container, such as /data or /data/*.log
                  rule: self.matches('^/[ -~]*$')
                description: A file, directory or shell pattern in the container; all files by default.
                  Links are resolved, and * also matches /.
              exclude:
                items:
                  maxLength: 255
                  type: string
                  x-kubernetes-validations:
                  - message: write an absolute path in the container, such as /data or /data/*.log
                    rule: self.matches('^/[ -~]*$')
                maxItems: 16
                type: array
                description: 'For loseUnsynced: files that hold no data of their own, such as a mapped
                  index or a text log, written like `path`. They lose nothing, and do not make a run Inconclusive.'
              percent:
                maximum: 100
                minimum: 1
                type: integer
                description: 'For slow and error: the share of affected calls; all by default.'
                format: int64
              every:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'For flipBits: repeat at this interval until the fault ends.'
            required:
            - action
            - duration
            type: object
            x-kubernetes-validations:
            - message: 'duration must be more than 0s and at most 1h: write for example duration: 10s'
              rule: '!self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.duration)
                > duration(''0s'') && duration(self.duration) <= duration(''1h''))'
            - message: 'the modes fixed, fixed-percent and random-max-percent need a value, and the others
                take none: write for example mode: fixed with value: "2"'
              rule: has(self.value) == (has(self.mode) && !(self.mode in ['one', 'all', 'busiest']))
            - message: 'rounding belongs to the modes fixed-percent and random-max-percent: write one
                of those, or leave it out'
              rule: '!has(self.rounding) || (has(self.mode) && self.mode in [''fixed-percent'', ''random-max-percent''])'
            - message: 'a fault needs a target: write for example target: {role: leader}, or mode: one'
              rule: has(self.target) || has(self.mode)
            - message: 'nth needs a failpoint: write when: NAME, or leave nth out'
              rule: '!has(self.nth) || has(self.when)'
            - message: 'calls and percent belong to the actions slow and error: write one of those, or
                leave them out'
              rule: has(self.action.slow) || has(self.action.error) || !(has(self.calls) || has(self.percent))
            - message: 'flipped bits stay, so flipBits needs the files named: write for example path:
                /data/*.log'
              rule: '!has(self.action.flipBits) || has(self.path)'
            - message: 'every belongs to the action flipBits: write that, or leave every out'
              rule: '!has(self.every) || has(self.action.flipBits)'
            - message: 'exclude belongs to the action loseUnsynced: write that, or leave exclude out'
              rule: '!has(self.exclude) || self.action.loseUnsynced'
            - message: write a path without .., such as /data
              rule: '!has(self.path) || !self.path.contains(''..'')'
            - message: 'every must be from 100ms to 1h: write for example every: 200ms'
              rule: '!has(self.every) || !self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.every) >= duration(''100ms'') && duration(self.every) <= duration(''1h''))'
          status:
            description: The affected members, the measurements and the lasting damage.
            properties:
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
              observedGeneration:
                minimum: 0
                type: integer
                description: The metadata.generation that this status was computed from.
                format: int64
              targets:
                default: []
                description: The chosen members.
                items:
                  maxLength: 63
                  type: string
                maxItems: 250
                type: array
              targetContainers:
                default: []
                description: For the targets that have several containers.
                items:
                  description: The container that a fault hits in a pod that has several.
                  properties:
                    pod:
                      description: The pod's name.
                      maxLength: 63
                      type: string
                    name:
                      description: The container's name.
                      maxLength: 63
                      type: string
                    others:
                      default: []
                      description: The pod's other containers.
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: write the name of a container, such as redis
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 32
                      type: array
                    ports:
                      default: []
                      description: 'Without spec.container: the pod''s ports to which clients connect.'
                      items:
                        type: integer
                        format: int64
                      maxItems: 32
                      type: array
                  required:
                  - pod
                  - name
                  type: object
                maxItems: 16
                type: array
              namespace:
                maxLength: 63
                type: string
                description: Where the members and load pods are.
              leaderAtInjection:
                maxLength: 63
                type: string
                description: The member that led when the targets were chosen.
              does:
                maxLength: 1024
                type: string
                description: Its effect and targets, in words.
              seed:
                type: integer
                description: The seed that was used to choose members.
                format: int64
              byTraffic:
                items:
                  maxLength: 63
                  type: string
                maxItems: 264
                type: array
                description: 'For mode: busiest: the members that carried traffic when the fault began,
                  the busiest first.'
              state:
                enum:
                - Waiting
                - Refused
                - DryRun
                - Injecting
                - Failed
                - Active
                - Healed
                - Paused
                - Scheduled
                type: string
                description: The conditions, summed up in one word.
              reason:
                maxLength: 128
                type: string
                description: Why it is waiting or was refused, or what went wrong.
              expiresAt:
                maxLength: 40
                type: string
                description: 'Set once it has had to wait: unless it has begun by then, it never does.
                  The operator postpones this time while the fault may go on waiting.'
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
                      description: The pod's name.
                      maxLength: 63
                      type: string
                    beganAt:
                      description: The earliest moment at which the fault can have acted on this pod.
                      maxLength: 40
                      type: string
                    successor:
                      maxLength: 63
                      type: string
                      description: The pod that replaces this pod, if the fault affects both until this
                        pod is gone.
                  required:
                  - name
                  - beganAt
                  type: object
                maxItems: 264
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
                      description: The pod's name.
                      maxLength: 63
                      type: string
                    count:
                      description: The number of restarts.
                      type: integer
                      format: int64
                  required:
                  - name
                  - count
                  type: object
                maxItems: 264
                type: array
              containers:
                default: []
                description: The containers watched for restarts.
                items:
                  description: A container as the operator last saw it.
                  properties:
                    pod:
                      description: The pod's name.
                      maxLength: 63
                      type: string
                    name:
                      description: The container's name.
                      maxLength: 63
                      type: string
                    id:
                      description: The container's ID.
                      maxLength: 253
                      type: string
                    restartCount:
                      description: Its restarts so far.
                      type: integer
                      format: int64
                  required:
                  - pod
                  - name
                  - id
                  - restartCount
                  type: object
                maxItems: 264
                type: array
              services:
                default: []
                description: 'For faults on links: the Services through which the affected pods are reached.'
                items:
                  description: A Service with a cluster IP in front of affected pods.
                  properties:
                    name:
                      description: The Service's name.
                      maxLength: 63
                      type: string
                    addresses:
                      description: Its cluster IPs.
                      items:
                        maxLength: 45
                        type: string
                      maxItems: 2
                      type: array
                    port:
                      type: integer
                      description: Its first TCP port, to which probes connect.
                      format: int64
                    pods:
                      description: All pods that it selects.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 264
                      type: array
                  required:
                  - name
                  - addresses
                  - pods
                  type: object
                maxItems: 32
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
              extendedTo:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: Its duration if a Scenario's `extendUpTo` has extended it. That is the limit
                  until it has met enough operations.
              healedAt:
                maxLength: 40
                type: string
                description: All nodes have removed it.
              healVerifiedAt:
                maxLength: 40
                type: string
                description: Measurements confirmed the heal.
              gaps:
                default: []
                description: The latest gaps.
                items:
                  description: A period in which the fault was not in effect.
                  properties:
                    number:
                      description: Counts from 1.
                      type: integer
                      format: int64
                    startedAt:
                      description: When the fault was lifted.
                      maxLength: 40
                      type: string
                    endedAt:
                      maxLength: 40
                      type: string
                      description: When it acted again.
                  required:
                  - number
                  - startedAt
                  type: object
                maxItems: 256
                type: array
              lapses:
                default: []
                description: The latest gaps that nobody asked for, because the lease ran out. Each starts
                  when the last recorded lease ended, which may be 2 s before the fault did.
                items:
                  description: A period in which the fault was not in effect.
                  properties:
                    number:
                      description: Counts from 1.
                      type: integer
                      format: int64
                    startedAt:
                      description: When the fault was lifted.
                      maxLength: 40
                      type: string
                    endedAt:
                      maxLength: 40
                      type: string
                      description: When it acted again.
                  required:
                  - number
                  - startedAt
                  type: object
                maxItems: 256
                type: array
              round:
                type: integer
                description: 'With schedule or repeat: the round, from 1.'
                format: int64
              roundStartedAt:
                maxLength: 40
                type: string
                description: When the current round began.
              nextAt:
                maxLength: 40
                type: string
                description: When the next round begins.
              rounds:
                default: []
                description: The latest rounds before this one.
                items:
                  description: A finished round of a repeated fault.
                  properties:
                    round:
                      description: Counts from 1.
                      type: integer
                      format: int64
                    does:
                      maxLength: 1024
                      type: string
                      description: Its effect and targets, in words.
                    reason:
                      maxLength: 128
                      type: string
                      description: What went wrong, if anything.
                    measured:
                      maxLength: 1024
                      type: string
                      description: The effect as measured.
                    injectedAt:
                      maxLength: 40
                      type: string
                      description: All nodes had applied it.
                    observedAt:
                      maxLength: 40
                      type: string
                      description: Its effect was measured.
                    healedAt:
                      maxLength: 40
                      type: string
                      description: All nodes had removed it.
                    healVerifiedAt:
                      maxLength: 40
                      type: string
                      description: Measurements confirmed the heal.
                  required:
                  - round
                  type: object
                maxItems: 10
                type: array
              measured:
                maxLength: 1024
                type: string
                description: The effect as measured over its whole time.
              message:
                maxLength: 1024
                type: string
                description: More about its state or `reason`, in words.
              stillServing:
                description: Why the fault is not proven.
                properties:
                  pod:
                    description: The pod's name.
                    maxLength: 63
                    type: string
                  port:
                    description: The port that answered.
                    type: integer
                    format: int64
                  container:
                    description: The container that answered.
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a container, such as redis
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  hit:
                    description: The container that the fault hit.
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a container, such as redis
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  others:
                    description: All that were not hit.
                    items:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write the name of a container, such as redis
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    maxItems: 32
                    type: array
                required:
                - pod
                - port
                - container
                - hit
                - others
                type: object
              measurements:
                default: []
                description: The figures behind `measured`.
                items:
                  description: The totals that one agent counted on one member.
                  properties:
                    member:
                      description: The member's name.
                      maxLength: 63
                      type: string
                    series:
                      description: A restarted agent, or a fault that is resumed, begins a new series.
                      type: integer
                      format: int64
                    counters:
                      additionalProperties:
                        type: number
                      default: {}
                      description: The totals, by name.
                      maxProperties: 16
                      type: object
                  required:
                  - member
                  - series
                  type: object
                maxItems: 64
                type: array
              damage:
                default: []
                description: The first 128 changes to files that remain after the heal.
                items:
                  description: A flipped bit, or the writes that one file lost at one crash.
                  properties:
                    member:
                      description: The member whose file it is.
                      maxLength: 63
                      type: string
                    series:
                      description: The measurement that it belongs to.
                      type: integer
                      format: int64
                    path:
                      description: The file's path.
                      maxLength: 255
                      type: string
                    offset:
                      description: The first affected byte.
                      type: integer
                      format: int64
                    bit:
                      type: integer
                      description: The flipped bit; 0 is the lowest.
                      format: int64
                    lostBytes:
                      type: integer
                      description: How many bytes of unsynced writes were lost.
                      format: int64
                  required:
                  - member
                  - series
                  - path
                  - offset
                  type: object
                maxItems: 128
                type: array
              droppedBytes:
                type: integer
                description: 'For loseUnsynced, after a crash: the unsynced bytes that all members lost.'
                format: int64
              unfollowed:
                default: []
                description: 'For loseUnsynced: the first 8 files of each member whose writes the lab
                  cannot follow.'
                items:
                  description: A file that loseUnsynced left alone, although it may hold data.
                  properties:
                    member:
                      description: The member whose file it is.
                      maxLength: 63
                      type: string
                    path:
                      description: The file's path.
                      maxLength: 255
                      type: string
                    reason:
                      description: The file has a writable shared mapping, io_uring may write or sync
                        it, the agent may not read it, or it was written on a volume outside `path`.
                      enum:
                      - mapped
                      - ioUring
                      - unreadable
                      - outsidePath
                      type: string
                  required:
                  - member
                  - path
                  - reason
                  type: object
                maxItems: 128
                type: array
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: has(self.spec.selector)
          message: 'a fault needs a selector: write spec.selector: {system: {kind: RaftCluster, name:
            NAME}}'
        - rule: 'self.spec == oldSelf.spec ? true : (has(self.spec.selector) ? has(oldSelf.spec.selector)
            && self.spec.selector == oldSelf.spec.selector : !has(oldSelf.spec.selector)) && (has(self.spec.duration)
            ? has(oldSelf.spec.duration) && self.spec.duration == oldSelf.spec.duration : !has(oldSelf.spec.duration))
            && (has(self.spec.mode) ? has(oldSelf.spec.mode) && self.spec.mode == oldSelf.spec.mode :
            !has(oldSelf.spec.mode)) && (has(self.spec.value) ? has(oldSelf.spec.value) && self.spec.value
            == oldSelf.spec.value : !has(oldSelf.spec.value)) && (has(self.spec.rounding) ? has(oldSelf.spec.rounding)
            && self.spec.rounding == oldSelf.spec.rounding : !has(oldSelf.spec.rounding)) && (has(self.spec.schedule)
            ? has(oldSelf.spec.schedule) && self.spec.schedule == oldSelf.spec.schedule : !has(oldSelf.spec.schedule))
            && (has(self.spec.repeat) ? has(oldSelf.spec.repeat) && self.spec.repeat == oldSelf.spec.repeat
            : !has(oldSelf.spec.repeat)) && (has(self.spec.maxAffected) ? has(oldSelf.spec.maxAffected)
            && self.spec.maxAffected == oldSelf.spec.maxAffected : !has(oldSelf.spec.maxAffected)) &&
            (has(self.spec.dryRun) ? has(oldSelf.spec.dryRun) && self.spec.dryRun == oldSelf.spec.dryRun
            : !has(oldSelf.spec.dryRun)) && (has(self.spec.seed) ? has(oldSelf.spec.seed) && self.spec.seed
            == oldSelf.spec.seed : !has(oldSelf.spec.seed)) && (has(self.spec.target) ? has(oldSelf.spec.target)
            && self.spec.target == oldSelf.spec.target : !has(oldSelf.spec.target)) && (has(self.spec.container)
            ? has(oldSelf.spec.container) && self.spec.container == oldSelf.spec.container : !has(oldSelf.spec.container))
            && (has(self.spec.when) ? has(oldSelf.spec.when) && self.spec.when == oldSelf.spec.when :
            !has(oldSelf.spec.when)) && (has(self.spec.nth) ? has(oldSelf.spec.nth) && self.spec.nth ==
            oldSelf.spec.nth : !has(oldSelf.spec.nth)) && (has(self.spec.action) ? has(oldSelf.spec.action)
            && self.spec.action == oldSelf.spec.action : !has(oldSelf.spec.action)) && (has(self.spec.calls)
            ? has(oldSelf.spec.calls) && self.spec.calls == oldSelf.spec.calls : !has(oldSelf.spec.calls))
            && (has(self.spec.path) ? has(oldSelf.spec.path) && self.spec.path == oldSelf.spec.path :
            !has(oldSelf.spec.path)) && (has(self.spec.exclude) ? has(oldSelf.spec.exclude) && self.spec.exclude
            == oldSelf.spec.exclude : !has(oldSelf.spec.exclude)) && (has(self.spec.percent) ? has(oldSelf.spec.percent)
            && self.spec.percent == oldSelf.spec.percent : !has(oldSelf.spec.percent)) && (has(self.spec.every)
            ? has(oldSelf.spec.every) && self.spec.every == oldSelf.spec.every : !has(oldSelf.spec.every))'
          message: 'except for paused, a fault cannot be changed once it exists: delete it (which heals
            it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Effect
      type: string
      jsonPath: .status.does
      description: Its effect and targets.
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
    - name: Round
      type: integer
      jsonPath: .status.round
      priority: 1
    - name: Next
      type: string
      jsonPath: .status.nextAt
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
