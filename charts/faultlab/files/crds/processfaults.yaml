# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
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
                description: 'pause: every process of the member''s container is frozen where it is, and
                  resumes after `duration`. kill: it exits, and its replacement is held until `duration`
                  is over. killChild: one worker process of its program gets SIGKILL, as from the OOM
                  killer, and the others keep running.'
                enum:
                - pause
                - kill
                - killChild
                type: string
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
                description: 'For kill: repeat at this interval until the fault ends. Not together with
                  `when`.'
              restartAfter:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'When the member runs again, if before the fault ends. For kill: nothing
                  is started in its place earlier. For pause: it resumes, and the fault is over.'
              waitForNextHolder:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'For a pause of clients that hold locks: how much longer it may last, until
                  another client has taken each lock; at most 15s. It waits only if `duration` is longer
                  than the lease.'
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
            - message: 'every cannot be combined with when: write repeat instead of every, or leave when
                out'
              rule: '!has(self.every) || !has(self.when)'
            - message: 'signal and every belong to action: kill: write that, or leave them out'
              rule: self.action == 'kill' || (!has(self.every) && self.signal == 'KILL')
            - message: 'killChild acts once and at once, and only the program can replace its child: leave
                when, restartAfter and follow out'
              rule: self.action != 'killChild' || !(has(self.when) || has(self.restartAfter) || (has(self.target)
                && self.target.follow))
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
            - message: 'waitForNextHolder belongs to a pause before a write: write action: pause and when:
                beforeWrite, or leave it out'
              rule: '!has(self.waitForNextHolder) || (self.action == ''pause'' && has(self.when))'
            - message: 'waitForNextHolder must be at most 15s: write a longer duration instead'
              rule: '!has(self.waitForNextHolder) || !self.waitForNextHolder.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || duration(self.waitForNextHolder) <= duration(''15s'')'
          status:
            description: The affected members.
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
              killed:
                default: []
                description: 'For kill: the containers that it ends.'
                items:
                  description: A member and the container to kill.
                  properties:
                    name:
                      description: The member's pod.
                      maxLength: 63
                      type: string
                    container:
                      description: The ID of the container.
                      maxLength: 253
                      type: string
                    node:
                      maxLength: 253
                      type: string
                      description: Where the container ran.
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
              children:
                default: []
                description: 'For killChild: the processes that it ends.'
                items:
                  description: A member and the child process to kill.
                  properties:
                    name:
                      description: The member's pod.
                      maxLength: 63
                      type: string
                    process:
                      description: Its name, and its ID in the container.
                      maxLength: 253
                      type: string
                    pid:
                      description: Its ID on the node.
                      type: integer
                      format: int64
                    startTicks:
                      description: Its start time, in clock ticks since the node's boot.
                      type: integer
                      format: int64
                  required:
                  - name
                  - process
                  - pid
                  - startTicks
                  type: object
                maxItems: 16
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
            && self.spec.action == oldSelf.spec.action : !has(oldSelf.spec.action)) && (has(self.spec.signal)
            ? has(oldSelf.spec.signal) && self.spec.signal == oldSelf.spec.signal : !has(oldSelf.spec.signal))
            && (has(self.spec.every) ? has(oldSelf.spec.every) && self.spec.every == oldSelf.spec.every
            : !has(oldSelf.spec.every)) && (has(self.spec.restartAfter) ? has(oldSelf.spec.restartAfter)
            && self.spec.restartAfter == oldSelf.spec.restartAfter : !has(oldSelf.spec.restartAfter))
            && (has(self.spec.waitForNextHolder) ? has(oldSelf.spec.waitForNextHolder) && self.spec.waitForNextHolder
            == oldSelf.spec.waitForNextHolder : !has(oldSelf.spec.waitForNextHolder))'
          message: 'except for paused, a fault cannot be changed once it exists: delete it (which heals
            it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Action
      type: string
      jsonPath: .spec.action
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
