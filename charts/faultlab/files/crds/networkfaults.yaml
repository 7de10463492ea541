# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: networkfaults.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: NetworkFault
    listKind: NetworkFaultList
    plural: networkfaults
    singular: networkfault
    shortNames:
    - netfault
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Links between pods or to outside hosts are slow, lossy or narrow, or names do not
          resolve.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Which links are degraded, and how. Several effects can be combined.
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
              between:
                items:
                  description: 'Some members: by the role that they have, by their pods'' labels, or by
                    name.'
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
                        all of them; any: one member, chosen by the seed. The other roles are those of
                        some systems, and mean all who have them. Resolved when the fault begins.'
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
                      description: 'Only in a Scenario''s timeline: the members that an earlier entry
                        hit, such as timeline.0. For a partition these are the cut-off side, and for a
                        repeated entry those of its latest round.'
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
                        (`value` percent) or random-max-percent (at least one member, at most `value`
                        percent); the seed chooses which. Or busiest: the one with the most traffic when
                        the fault begins.'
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
                      description: How a percentage in `value` becomes a number of members; down when
                        left out.
                  type: object
                  x-kubernetes-validations:
                  - message: 'the modes fixed, fixed-percent and random-max-percent need a value, and
                      the others take none: write for example mode: fixed with value: "2"'
                    rule: has(self.value) == (has(self.mode) && !(self.mode in ['one', 'all', 'busiest']))
                  - message: 'rounding belongs to the modes fixed-percent and random-max-percent: write
                      one of those, or leave it out'
                    rule: '!has(self.rounding) || (has(self.mode) && self.mode in [''fixed-percent'',
                      ''random-max-percent''])'
                  - message: 'hitBy names an entry of a Scenario''s timeline, and this fault stands alone:
                      write members, role or labels'
                    rule: '!has(self.hitBy)'
                  - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                      ...], one of the two; or labels: {app: web}'
                    rule: has(self.hitBy) || has(self.labels) || has(self.role) != has(self.members)
                  - message: 'labels choose the members: leave role and members out, and write mode: one
                      for one of them'
                    rule: '!has(self.labels) || !(has(self.role) || has(self.members))'
                  - message: 'part narrows a role: write role: any (or another one) with it, or leave
                      part out'
                    rule: '!has(self.part) || has(self.role)'
                  - message: 'follow: true needs a role that can move, or labels: write role: leader,
                      or leave follow out'
                    rule: '!self.follow || !has(self.members)'
                maxItems: 2
                minItems: 2
                type: array
                description: The links between two sides. The first counts as `of`.
              of:
                description: The members whose links are affected.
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
              towards:
                description: The members at the other end; all other members when left out.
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
              externalHosts:
                items:
                  maxLength: 253
                  type: string
                  x-kubernetes-validations:
                  - message: write a name, an address or a range, such as db.example.com or 10.8.0.0/16,
                      without wildcards
                    rule: self.matches('^[-A-Za-z0-9_.:]+(/[0-9]{1,3})?$')
                maxItems: 16
                minItems: 1
                type: array
                description: 'Hosts outside the cluster at the other end, in place of members: names,
                  addresses, or ranges such as 0.0.0.0/0. The cluster''s own addresses are exempt.'
              peers:
                default: members
                description: 'What is at the other end: members, the load''s pods, or both.'
                enum:
                - members
                - clients
                - all
                type: string
              direction:
                enum:
                - both
                - in
                - out
                type: string
                description: 'The packets that `of` receives (in), sends (out) or both. When left out:
                  out if there is `towards` or `externalHosts`, otherwise both.'
              ports:
                items:
                  maximum: 65535
                  minimum: 1
                  type: integer
                  format: int64
                maxItems: 16
                minItems: 1
                type: array
                description: Only TCP and UDP packets from or to one of these ports.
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
              delay:
                description: Packets arrive later.
                properties:
                  percent:
                    default: '100'
                    description: The share of packets that are delayed.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                  time:
                    description: The delay in each affected direction; a round trip can have two.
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
                    description: "Each delay is drawn uniformly from time \xB1 jitter, which reorders\
                      \ packets."
                required:
                - time
                type: object
                x-kubernetes-validations:
                - message: 'time must be between 1ms and 10s: write for example time: 100ms'
                  rule: '!has(self.time) || !self.time.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.time) >= duration(''1ms'') && duration(self.time) <= duration(''10s''))'
                - message: 'a packet cannot arrive before it is sent: write a jitter that is at most the
                    time'
                  rule: '!has(self.jitter) || !self.jitter.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || !self.time.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.jitter)
                    <= duration(self.time)'
              loss:
                description: Packets are dropped where they arrive, so the sender does not notice.
                properties:
                  percent:
                    description: The share of packets that are lost in the long run.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                  bursts:
                    description: Losses come in bursts, by a Gilbert-Elliott chain; they are independent
                      when left out.
                    properties:
                      length:
                        description: The mean number of packets in a burst.
                        maximum: 10000
                        minimum: 2
                        type: integer
                        format: int64
                      percentInside:
                        default: '100'
                        description: The loss during a burst.
                        maxLength: 8
                        type: string
                        x-kubernetes-validations:
                        - message: write a percentage above 0 and up to 100 in quotes, such as "10" or
                            "0.5"
                          rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                      percentOutside:
                        maxLength: 8
                        type: string
                        x-kubernetes-validations:
                        - message: write a percentage above 0 and up to 100 in quotes, such as "10" or
                            "0.5"
                          rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                        description: The loss between bursts; none when left out.
                    required:
                    - length
                    type: object
                required:
                - percent
                type: object
              duplicate:
                description: Packets arrive twice.
                properties:
                  percent:
                    description: The share of packets that are hit.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                required:
                - percent
                type: object
              reorder:
                description: Some packets are held back, so that later ones overtake them.
                properties:
                  percent:
                    description: The share of packets that are hit.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                  by:
                    default: 10ms
                    description: How long such a packet is held back.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                required:
                - percent
                type: object
                x-kubernetes-validations:
                - message: 'by must be between 1ms and 10s: write for example by: 10ms'
                  rule: '!has(self.by) || !self.by.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.by) >= duration(''1ms'') && duration(self.by) <= duration(''10s''))'
              corrupt:
                description: Packets arrive with one bit flipped.
                properties:
                  percent:
                    description: The share of packets that are hit.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                required:
                - percent
                type: object
              rate:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write bits per second, such as 512kbit, 10Mbit or 1Gbit
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?)([kKmMgG])bit$')
                description: 'The bandwidth of each edge, IP headers included: 8kbit to 1Gbit.'
              queue:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: 'For rate: packets that would wait longer are dropped. 200ms when left out;
                  24 kB always fit.'
              reset:
                description: TCP connections are reset at both ends. New ones can be opened.
                properties:
                  percent:
                    default: '100'
                    description: The share of segments with data that reset their connection.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                  idle:
                    type: boolean
                    description: Also reset every open connection when the fault begins, even an idle
                      one.
                type: object
              dns:
                description: Names do not resolve.
                properties:
                  percent:
                    default: '100'
                    description: The share of the queries for these names that fail.
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"
                      rule: self.matches('^(100(\\.0+)?|[1-9][0-9]?(\\.[0-9]+)?|0\\.0*[1-9][0-9]*)$')
                  names:
                    default:
                    - '*'
                    description: The names that fail, with * and ? as wildcards. The pod's search domains
                      apply.
                    items:
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: write a name or a pattern, such as db or "*.example.com"
                        rule: self.matches('^[-A-Za-z0-9_.*?]+$')
                    maxItems: 16
                    minItems: 1
                    type: array
                  failure:
                    default: nxdomain
                    description: No such name, a server failure, or no answer at all.
                    enum:
                    - nxdomain
                    - servfail
                    - timeout
                    type: string
                type: object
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
            - message: 'a network fault needs an effect: write one or more of delay, loss, duplicate,
                reorder, corrupt, rate, reset or dns, for example delay: {time: 100ms}'
              rule: (has(self.delay) || has(self.loss) || has(self.duplicate) || has(self.reorder) ||
                has(self.corrupt) || has(self.rate) || has(self.reset) || has(self.dns))
            - message: 'a network fault needs a target: write for example of: {role: leader}, between:
                [{role: leader}, {role: follower}] or mode: all'
              rule: (has(self.between) || has(self.of) || has(self.mode))
            - message: 'between names both sides: leave of and towards out'
              rule: '!has(self.between) || !(has(self.of) || has(self.towards))'
            - message: 'with peers: clients there are no members at the other end: write of without towards
                or between'
              rule: self.peers != 'clients' || !(has(self.between) || has(self.towards))
            - message: 'dns acts on the lookups of some members, not on links: write only of and dns,
                and a second fault for other effects'
              rule: '!has(self.dns) || (self.peers == ''members'' && !(has(self.delay) || has(self.loss)
                || has(self.duplicate) || has(self.reorder) || has(self.corrupt) || has(self.rate) ||
                has(self.reset) || has(self.between) || has(self.towards) || has(self.direction) || has(self.ports)))'
            - message: 'externalHosts are the other end of the links: leave between, towards, peers and
                dns out, and write a second fault for them'
              rule: '!has(self.externalHosts) || (self.peers == ''members'' && !(has(self.between) ||
                has(self.towards) || has(self.dns)))'
            - message: 'the lab sends no packets of its own making to a host outside the cluster: with
                duplicate, corrupt or reset, write direction: in'
              rule: '!has(self.externalHosts) || !(has(self.duplicate) || has(self.corrupt) || has(self.reset))
                || (has(self.direction) && self.direction == ''in'')'
            - message: 'reset.idle is for links between pods: leave it out with externalHosts'
              rule: '!has(self.externalHosts) || !has(self.reset) || !has(self.reset.idle) || !self.reset.idle'
            - message: 'queue belongs to rate: write a rate, or leave queue out'
              rule: '!has(self.queue) || has(self.rate)'
            - message: 'queue must be between 1ms and 10s: write for example queue: 200ms'
              rule: '!has(self.queue) || !self.queue.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.queue) >= duration(''1ms'') && duration(self.queue) <= duration(''10s''))'
          status:
            description: The chosen links, and what happened to their packets.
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
              links:
                maxLength: 1024
                type: string
                description: The edges in words.
              towards:
                default: []
                description: The pods at the other end.
                items:
                  maxLength: 63
                  type: string
                maxItems: 512
                type: array
              edges:
                default: []
                description: The affected links, one entry for each direction.
                items:
                  description: The packets from `source` to `target`.
                  properties:
                    source:
                      description: The pod that sends.
                      maxLength: 63
                      type: string
                    target:
                      description: The pod that receives.
                      maxLength: 63
                      type: string
                  required:
                  - source
                  - target
                  type: object
                maxItems: 512
                type: array
              edgeMatrix:
                description: In place of more than 512 edges.
                properties:
                  pods:
                    description: The pods, in the order of rows and bits.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 384
                    type: array
                  rows:
                    description: A hexadecimal number for each of `pods`. Bit N, counted from the lowest,
                      is set if the fault affects the packets from pod N to this one.
                    items:
                      maxLength: 96
                      pattern: ^[0-9a-f]+$
                      type: string
                    maxItems: 384
                    type: array
                required:
                - pods
                - rows
                type: object
              externalHosts:
                default: []
                description: The hosts outside the cluster.
                items:
                  description: One entry of `externalHosts`.
                  properties:
                    host:
                      description: As the spec writes it.
                      maxLength: 253
                      type: string
                    addresses:
                      description: Its range, or the addresses that its name has had in the pods, the
                        latest last.
                      items:
                        maxLength: 49
                        type: string
                      maxItems: 32
                      type: array
                  required:
                  - host
                  - addresses
                  type: object
                maxItems: 16
                type: array
              exempt:
                default: []
                description: The cluster's own addresses within their ranges. Agents add their node's,
                  and the pods' name servers.
                items:
                  maxLength: 49
                  type: string
                maxItems: 1024
                type: array
              remarks:
                default: []
                description: How programs experience these effects.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 8
                type: array
              asRequested:
                type: boolean
                description: Whether every measured figure is within 10 % (or 2 ms) of the spec.
              counts:
                default: []
                description: What the agents counted, by node and effect.
                items:
                  description: One effect's counters on one node. Probes are not counted.
                  properties:
                    node:
                      description: The node whose agent counted.
                      maxLength: 253
                      type: string
                    epoch:
                      description: Changes when the node's counters start again from zero.
                      maxLength: 16
                      type: string
                    effect:
                      description: The effect, such as delay or loss.
                      maxLength: 16
                      type: string
                    seen:
                      description: Packets that the effect could have hit.
                      type: integer
                      format: int64
                    hit:
                      description: 'Packets that it hit. For rate: those dropped at the full queue.'
                      type: integer
                      format: int64
                    amount:
                      type: integer
                      description: Packets delayed, or bits sent at the full rate.
                      format: int64
                    microseconds:
                      type: integer
                      description: The total time that `amount` took.
                      format: int64
                    overflow:
                      type: integer
                      description: Packets lost because the node was overloaded.
                      format: int64
                  required:
                  - node
                  - epoch
                  - effect
                  - seen
                  - hit
                  type: object
                maxItems: 256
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
            == oldSelf.spec.seed : !has(oldSelf.spec.seed)) && (has(self.spec.between) ? has(oldSelf.spec.between)
            && self.spec.between == oldSelf.spec.between : !has(oldSelf.spec.between)) && (has(self.spec.of)
            ? has(oldSelf.spec.of) && self.spec.of == oldSelf.spec.of : !has(oldSelf.spec.of)) && (has(self.spec.towards)
            ? has(oldSelf.spec.towards) && self.spec.towards == oldSelf.spec.towards : !has(oldSelf.spec.towards))
            && (has(self.spec.externalHosts) ? has(oldSelf.spec.externalHosts) && self.spec.externalHosts
            == oldSelf.spec.externalHosts : !has(oldSelf.spec.externalHosts)) && (has(self.spec.peers)
            ? has(oldSelf.spec.peers) && self.spec.peers == oldSelf.spec.peers : !has(oldSelf.spec.peers))
            && (has(self.spec.direction) ? has(oldSelf.spec.direction) && self.spec.direction == oldSelf.spec.direction
            : !has(oldSelf.spec.direction)) && (has(self.spec.ports) ? has(oldSelf.spec.ports) && self.spec.ports
            == oldSelf.spec.ports : !has(oldSelf.spec.ports)) && (has(self.spec.delay) ? has(oldSelf.spec.delay)
            && self.spec.delay == oldSelf.spec.delay : !has(oldSelf.spec.delay)) && (has(self.spec.loss)
            ? has(oldSelf.spec.loss) && self.spec.loss == oldSelf.spec.loss : !has(oldSelf.spec.loss))
            && (has(self.spec.duplicate) ? has(oldSelf.spec.duplicate) && self.spec.duplicate == oldSelf.spec.duplicate
            : !has(oldSelf.spec.duplicate)) && (has(self.spec.reorder) ? has(oldSelf.spec.reorder) &&
            self.spec.reorder == oldSelf.spec.reorder : !has(oldSelf.spec.reorder)) && (has(self.spec.corrupt)
            ? has(oldSelf.spec.corrupt) && self.spec.corrupt == oldSelf.spec.corrupt : !has(oldSelf.spec.corrupt))
            && (has(self.spec.rate) ? has(oldSelf.spec.rate) && self.spec.rate == oldSelf.spec.rate :
            !has(oldSelf.spec.rate)) && (has(self.spec.queue) ? has(oldSelf.spec.queue) && self.spec.queue
            == oldSelf.spec.queue : !has(oldSelf.spec.queue)) && (has(self.spec.reset) ? has(oldSelf.spec.reset)
            && self.spec.reset == oldSelf.spec.reset : !has(oldSelf.spec.reset)) && (has(self.spec.dns)
            ? has(oldSelf.spec.dns) && self.spec.dns == oldSelf.spec.dns : !has(oldSelf.spec.dns))'
          message: 'except for paused, a fault cannot be changed once it exists: delete it (which heals
            it) and create another'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Effect
      type: string
      jsonPath: .status.does
      description: Its effect and targets.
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
