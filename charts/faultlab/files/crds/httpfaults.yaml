# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: httpfaults.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: HttpFault
    listKind: HttpFaultList
    plural: httpfaults
    singular: httpfault
    shortNames:
    - hfault
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: HTTP requests or gRPC calls to some pods fail, are late, or are changed.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Which requests to which pods are affected, and how. For HTTP/1.1, HTTP/2 and
              gRPC without TLS.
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
              port:
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: write a port from 1 to 65535 without quotes, or the name of a container's port,
                    such as http
                  rule: 'type(self) == int ? self >= 1 && self <= 65535 : self.matches(''[a-z]'')'
                description: 'The pod''s port, by number or name: a Service''s targetPort. When left out:
                  the only TCP port that the pod declares.'
              match:
                description: 'Which requests can be affected: those that meet every condition.'
                properties:
                  method:
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a method in capitals, such as POST
                      rule: self.matches('^[A-Z][-A-Z]*$')
                    description: Such as POST, which all gRPC calls have.
                  path:
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: write a path that begins with /, such as /charge*
                      rule: self.matches('^[/*][^ ]*$')
                    description: '* stands for any characters, also slashes. The query is compared only
                      if this has a ?. The path of a gRPC call is /PACKAGE.SERVICE/METHOD.'
                  headers:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    maxProperties: 16
                    type: object
                    description: Headers or gRPC metadata that the request has. * in a value stands for
                      any characters.
                type: object
              callers:
                description: Only the requests of these pods can be affected. Pods are told apart by their
                  addresses.
                properties:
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
                    description: The members whose pods have all of these labels, also those that come
                      later.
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
                    description: Members' names.
                  load:
                    default: false
                    description: The pods of the system's loads.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'callers names nobody: write for example callers: {labels: {app: checkout}}
                    or callers: {load: true}, or leave it out for all'
                  rule: has(self.labels) || has(self.members) || self.load
              probes:
                default: false
                description: Whether the kubelet's probes can be affected too.
                type: boolean
              percent:
                default: 100
                description: The share of the matching requests that are affected.
                maximum: 100
                minimum: 0
                type: number
              stage:
                default: request
                description: 'request: the fault acts before the server sees the request. response: the
                  server acts first, and the fault then spoils its answer.'
                enum:
                - request
                - response
                type: string
              statusCode:
                maximum: 599
                minimum: 200
                type: integer
                description: The caller gets an answer with this status.
                format: int64
              grpcStatus:
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: write a gRPC status from 1 to 16, or its name, such as 14 or UNAVAILABLE
                  rule: 'type(self) == int ? self >= 1 && self <= 16 : self in [''CANCELLED'', ''UNKNOWN'',
                    ''INVALID_ARGUMENT'', ''DEADLINE_EXCEEDED'', ''NOT_FOUND'', ''ALREADY_EXISTS'', ''PERMISSION_DENIED'',
                    ''RESOURCE_EXHAUSTED'', ''FAILED_PRECONDITION'', ''ABORTED'', ''OUT_OF_RANGE'', ''UNIMPLEMENTED'',
                    ''INTERNAL'', ''UNAVAILABLE'', ''DATA_LOSS'', ''UNAUTHENTICATED'']'
                description: A gRPC call ends with this status, such as 14 or UNAVAILABLE.
              body:
                maxLength: 65536
                type: string
                description: 'With statusCode: the answer''s body. With grpcStatus: its message. Otherwise
                  it replaces the body of the request or of the response, as stage says.'
              patch:
                maxLength: 65536
                type: string
                description: 'A JSON merge patch in quotes, such as ''{"total": null}'', for the JSON
                  body of the request or of the response.'
              headers:
                additionalProperties:
                  maxLength: 4096
                  type: string
                maxProperties: 16
                minProperties: 1
                type: object
                description: 'With a status: the answer''s headers, such as Retry-After. Otherwise they
                  are set on the request or on the response.'
              delay:
                description: Requests or answers are held back. Other effects come after it.
                properties:
                  time:
                    description: From 1ms to 1h. The heal releases all that is still delayed.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  jitter:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: "Each delay is drawn uniformly from time \xB1 jitter."
                required:
                - time
                type: object
                x-kubernetes-validations:
                - message: 'time must be between 1ms and 1h: write for example time: 2s'
                  rule: '!self.time.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.time)
                    >= duration(''1ms'') && duration(self.time) <= duration(''1h''))'
                - message: 'a delay cannot be negative: write a jitter that is at most the time'
                  rule: '!has(self.jitter) || !self.jitter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || !self.time.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.jitter)
                    <= duration(self.time)'
              reset:
                default: false
                description: The caller's connection is reset; in HTTP/2, only the call's stream.
                type: boolean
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
              openConnections:
                default: end
                description: 'For connections that are older than the fault. end: they are reset, between
                  two requests if possible, so that callers open new ones. keep: they stay, and escape
                  the fault.'
                enum:
                - end
                - keep
                type: string
            required:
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
            - message: 'an HTTP fault needs an effect: write statusCode, grpcStatus, delay, reset, body,
                patch or headers, for example statusCode: 503'
              rule: self.reset || (has(self.statusCode) || has(self.grpcStatus) || has(self.body) || has(self.patch)
                || has(self.headers) || has(self.delay))
            - message: 'after a reset no answer arrives: write reset alone or with delay, and a second
                fault for the other effects'
              rule: '!self.reset || !(has(self.statusCode) || has(self.grpcStatus) || has(self.body) ||
                has(self.patch) || has(self.headers))'
            - message: 'patch changes the real body, which statusCode, grpcStatus and body replace: write
                only one'
              rule: '!has(self.patch) || !(has(self.statusCode) || has(self.grpcStatus) || has(self.body))'
            - message: 'with percent: 0 no request would be affected: write a share above 0, such as 30
                or 0.5'
              rule: self.percent > 0.0
          status:
            description: The chosen pods, and what happened to their requests.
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
              requests:
                description: The requests on all targets while the fault was active.
                properties:
                  seen:
                    description: Requests that arrived, without the kubelet's probes unless `probes` is
                      set.
                    type: integer
                    format: int64
                  matched:
                    description: Those that met `match` and `callers`.
                    type: integer
                    format: int64
                  affected:
                    description: Those to which an effect happened.
                    type: integer
                    format: int64
                required:
                - seen
                - matched
                - affected
                type: object
              openConnections:
                maxLength: 1024
                type: string
                description: What the fault did to the connections that were older.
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
              callerAddresses:
                default: []
                description: The addresses of `callers`.
                items:
                  maxLength: 45
                  type: string
                maxItems: 528
                type: array
              loadAddresses:
                default: []
                description: The addresses of the loads, whose probe of new connections goes straight
                  to the server.
                items:
                  maxLength: 45
                  type: string
                maxItems: 528
                type: array
              relays:
                default: []
                description: The figures behind `measured`.
                items:
                  description: What one relay counted for this fault.
                  properties:
                    pod:
                      description: The pod in whose network the relay runs.
                      maxLength: 63
                      type: string
                    node:
                      description: The pod's node.
                      maxLength: 253
                      type: string
                    series:
                      description: Changes when counting starts again from zero, as after a pause.
                      type: integer
                      format: int64
                    final:
                      default: false
                      description: Whether these figures will not change any more.
                      type: boolean
                    port:
                      description: The pod's port.
                      type: integer
                      format: int64
                    listening:
                      description: Whether a server was seen to listen on it.
                      type: boolean
                    seen:
                      description: Requests that arrived.
                      type: integer
                      format: int64
                    matched:
                      description: Those that met `match` and `callers`.
                      type: integer
                      format: int64
                    affected:
                      description: Those to which an effect happened.
                      type: integer
                      format: int64
                    skipped:
                      additionalProperties:
                        type: integer
                        format: int64
                      default: {}
                      description: Those to which the effect did not apply, by reason.
                      maxProperties: 16
                      type: object
                    local:
                      description: Requests that came from inside the pod.
                      type: integer
                      format: int64
                    tlsConnections:
                      description: Connections with TLS, which passed unchanged.
                      type: integer
                      format: int64
                    otherConnections:
                      description: Connections with neither TLS nor HTTP.
                      type: integer
                      format: int64
                    endedConnections:
                      description: Older connections that the fault ended.
                      type: integer
                      format: int64
                    endedInUse:
                      description: The ended connections that may have carried a request.
                      type: integer
                      format: int64
                    directConnections:
                      description: Older connections that are still open.
                      type: integer
                      format: int64
                    bypassedBytes:
                      description: What the server has received on older connections.
                      type: integer
                      format: int64
                    brokenConnections:
                      description: Connections and streams that the relay could not carry.
                      type: integer
                      format: int64
                    cpuPercent:
                      description: The relay's use of one core.
                      type: integer
                      format: int64
                    lost:
                      description: Whether the relay or its agent ended unexpectedly.
                      type: boolean
                  required:
                  - pod
                  - node
                  - series
                  - port
                  - listening
                  - seen
                  - matched
                  - affected
                  - local
                  - tlsConnections
                  - otherConnections
                  - endedConnections
                  - endedInUse
                  - directConnections
                  - bypassedBytes
                  - brokenConnections
                  - cpuPercent
                  - lost
                  type: object
                maxItems: 64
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
            && self.spec.target == oldSelf.spec.target : !has(oldSelf.spec.target)) && (has(self.spec.port)
            ? has(oldSelf.spec.port) && self.spec.port == oldSelf.spec.port : !has(oldSelf.spec.port))
            && (has(self.spec.match) ? has(oldSelf.spec.match) && self.spec.match == oldSelf.spec.match
            : !has(oldSelf.spec.match)) && (has(self.spec.callers) ? has(oldSelf.spec.callers) && self.spec.callers
            == oldSelf.spec.callers : !has(oldSelf.spec.callers)) && (has(self.spec.probes) ? has(oldSelf.spec.probes)
            && self.spec.probes == oldSelf.spec.probes : !has(oldSelf.spec.probes)) && (has(self.spec.percent)
            ? has(oldSelf.spec.percent) && self.spec.percent == oldSelf.spec.percent : !has(oldSelf.spec.percent))
            && (has(self.spec.stage) ? has(oldSelf.spec.stage) && self.spec.stage == oldSelf.spec.stage
            : !has(oldSelf.spec.stage)) && (has(self.spec.statusCode) ? has(oldSelf.spec.statusCode) &&
            self.spec.statusCode == oldSelf.spec.statusCode : !has(oldSelf.spec.statusCode)) && (has(self.spec.grpcStatus)
            ? has(oldSelf.spec.grpcStatus) && self.spec.grpcStatus == oldSelf.spec.grpcStatus : !has(oldSelf.spec.grpcStatus))
            && (has(self.spec.body) ? has(oldSelf.spec.body) && self.spec.body == oldSelf.spec.body :
            !has(oldSelf.spec.body)) && (has(self.spec.patch) ? has(oldSelf.spec.patch) && self.spec.patch
            == oldSelf.spec.patch : !has(oldSelf.spec.patch)) && (has(self.spec.headers) ? has(oldSelf.spec.headers)
            && self.spec.headers == oldSelf.spec.headers : !has(oldSelf.spec.headers)) && (has(self.spec.delay)
            ? has(oldSelf.spec.delay) && self.spec.delay == oldSelf.spec.delay : !has(oldSelf.spec.delay))
            && (has(self.spec.reset) ? has(oldSelf.spec.reset) && self.spec.reset == oldSelf.spec.reset
            : !has(oldSelf.spec.reset)) && (has(self.spec.openConnections) ? has(oldSelf.spec.openConnections)
            && self.spec.openConnections == oldSelf.spec.openConnections : !has(oldSelf.spec.openConnections))'
          message: 'except for paused, a fault cannot be changed once it exists: delete it (which heals
            it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Effect
      type: string
      jsonPath: .status.does
      description: Its effect and targets.
    - name: Affected
      type: integer
      jsonPath: .status.requests.affected
      description: Requests so far.
    - name: Measured
      type: string
      jsonPath: .status.measured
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
