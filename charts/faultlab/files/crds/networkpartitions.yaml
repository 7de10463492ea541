# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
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
              topology:
                description: The shape of the partition.
                properties:
                  type:
                    description: 'isolate: each of `with` is cut off from every other member, or from
                      `towards`. halves: two sides, the smaller one around `with`. minority: `size` members
                      around `with` against the rest. bridge: two halves that only one member (`with`)
                      connects. majoritiesRing: every member reaches a majority, no two the same. oneWay:
                      packets between `with` and `towards` pass in one direction only. groups: members
                      reach only their own group in `groups`. zones: `zone`, or the zone of `with`, against
                      the rest; without either, every zone against every other. clients: load clients
                      against the members `with`.'
                    enum:
                    - isolate
                    - halves
                    - minority
                    - bridge
                    - majoritiesRing
                    - oneWay
                    - groups
                    - zones
                    - clients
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
                          hit, such as timeline.0. For a partition these are the cut-off side, and for
                          a repeated entry those of its latest round.'
                      follow:
                        default: false
                        description: Follow the role as it moves, or the labels as pods are replaced,
                          instead of pinning the members at the start.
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
                          percent); the seed chooses which. Or busiest: the one with the most traffic
                          when the fault begins.'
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
                    - message: 'hitBy names an entry of a Scenario''s timeline, and this fault stands
                        alone: write members, role or labels'
                      rule: '!has(self.hitBy)'
                    - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                        ...], one of the two; or labels: {app: web}'
                      rule: has(self.hitBy) || has(self.labels) || has(self.role) != has(self.members)
                    - message: 'labels choose the members: leave role and members out, and write mode:
                        one for one of them'
                      rule: '!has(self.labels) || !(has(self.role) || has(self.members))'
                    - message: 'part narrows a role: write role: any (or another one) with it, or leave
                        part out'
                      rule: '!has(self.part) || has(self.role)'
                    - message: 'follow: true needs a role that can move, or labels: write role: leader,
                        or leave follow out'
                      rule: '!self.follow || !has(self.members)'
                  towards:
                    description: 'For isolate and oneWay: the other side; every other member when left
                      out.'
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
                          hit, such as timeline.0. For a partition these are the cut-off side, and for
                          a repeated entry those of its latest round.'
                      follow:
                        default: false
                        description: Follow the role as it moves, or the labels as pods are replaced,
                          instead of pinning the members at the start.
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
                          percent); the seed chooses which. Or busiest: the one with the most traffic
                          when the fault begins.'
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
                    - message: 'hitBy names an entry of a Scenario''s timeline, and this fault stands
                        alone: write members, role or labels'
                      rule: '!has(self.hitBy)'
                    - message: 'write either role: leader (or follower, followers, any) or members: [NAME,
                        ...], one of the two; or labels: {app: web}'
                      rule: has(self.hitBy) || has(self.labels) || has(self.role) != has(self.members)
                    - message: 'labels choose the members: leave role and members out, and write mode:
                        one for one of them'
                      rule: '!has(self.labels) || !(has(self.role) || has(self.members))'
                    - message: 'part narrows a role: write role: any (or another one) with it, or leave
                        part out'
                      rule: '!has(self.part) || has(self.role)'
                    - message: 'follow: true needs a role that can move, or labels: write role: leader,
                        or leave follow out'
                      rule: '!self.follow || !has(self.members)'
                  size:
                    maximum: 124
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
                    description: 'For groups: members that stay connected, such as [[demo-0], [demo-1]].'
                  zones:
                    additionalProperties:
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 16
                      minItems: 1
                      type: array
                    maxProperties: 9
                    minProperties: 1
                    type: object
                    description: 'For zones: the members of each, such as {a: [demo-0]}; members that
                      are not listed form one more. When left out, the nodes'' labels decide.'
                  zone:
                    maxLength: 63
                    type: string
                    description: 'For zones: the one that is cut off.'
                  zoneLabel:
                    maxLength: 317
                    type: string
                    description: 'For zones: the nodes'' label; topology.kubernetes.io/zone when left
                      out.'
                  loads:
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 8
                    minItems: 1
                    type: array
                    description: 'For clients: names of LoadTests; all that load the system when left
                      out.'
                  direction:
                    enum:
                    - both
                    - in
                    - out
                    type: string
                    description: 'Which traffic of the cut-off side is dropped: both, in or out. Defaults
                      to both; out for oneWay.'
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
                - message: 'zones, zone and zoneLabel belong to type: zones: write that, or leave them
                    out'
                  rule: self.type == 'zones' || !(has(self.zones) || has(self.zone) || has(self.zoneLabel))
                - message: write either zone or with, and either zones or zoneLabel
                  rule: '!(has(self.zone) && has(self.with)) && !(has(self.zones) && has(self.zoneLabel))'
                - message: 'direction is as the cut-off zone sees it: write zone: NAME, or leave direction
                    out'
                  rule: self.type != 'zones' || has(self.zone) || has(self.with) || !has(self.direction)
                    || self.direction == 'both'
                - message: 'type: clients needs members, and only it takes loads: write for example type:
                    clients and with: {members: [demo-0]}'
                  rule: 'self.type == ''clients'' ? has(self.with) : !has(self.loads)'
                - message: 'size belongs to type: minority: write that, or leave size out'
                  rule: self.type == 'minority' || !has(self.size)
                - message: 'groups and majoritiesRing have no cut-off side: leave with out'
                  rule: '!(self.type in [''groups'', ''majoritiesRing'']) || !has(self.with)'
                - message: 'towards belongs to type: oneWay or isolate: write one of these, or leave towards
                    out'
                  rule: self.type in ['isolate', 'oneWay'] || !has(self.towards)
                - message: 'towards is found anew whenever with is: write follow: true in with, and leave
                    it out of towards'
                  rule: '!has(self.towards) || !self.towards.follow'
                - message: 'isolate and oneWay need a target: write for example with: {role: leader} or
                    with: {members: [demo-0]}'
                  rule: '!(self.type in [''isolate'', ''oneWay'']) || has(self.with)'
                - message: 'oneWay cuts one direction only: write direction: in (drops packets to with)
                    or direction: out (drops packets from it)'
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
                    || self.with.role != self.towards.role || has(self.with.part) || has(self.towards.part)'
              clients:
                default: both
                description: 'Which side load clients reach: both, or only the majority''s or the minority''s
                  members. split: each worker pod of a load reaches only one side. They are dealt to the
                  sides in turn, the largest first; where the nodes'' labels define zones, each stays
                  with its own zone''s members.'
                enum:
                - both
                - majority
                - minority
                - split
                type: string
              duration:
                description: How long the cut lasts; more than 0s and at most 1h.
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
                description: Refuse to begin if more members than this would be on the cut-off side.
                format: int64
              dryRun:
                default: false
                description: Only report in the status what would be cut.
                type: boolean
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Chooses where several members fit; random when left out.
                format: int64
              flapping:
                description: The links go down and come up in turns, beginning with down.
                properties:
                  down:
                    default: 2s
                    description: Less than the system's election timeout shows nothing.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  up:
                    default: 1s
                    description: How long the links work between two cuts.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                type: object
                x-kubernetes-validations:
                - message: 'every flap is proven by probes, which takes time: write down: 250ms or more'
                  rule: '!self.down.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.down)
                    >= duration(''250ms'')'
                - message: 'every flap is proven by probes, which takes time: write up: 250ms or more'
                  rule: '!self.up.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.up)
                    >= duration(''250ms'')'
            required:
            - topology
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
            - message: 'topology.size is more than maxAffected allows: write a smaller size or a larger
                maxAffected'
              rule: '!has(self.maxAffected) || !has(self.topology.size) || self.topology.size <= self.maxAffected'
            - message: 'topology.type: clients already says whom clients reach: leave clients out'
              rule: self.topology.type != 'clients' || self.clients == 'both'
            - message: 'mode chooses among the members of topology.with, which this topology has not:
                leave mode out'
              rule: '!has(self.mode) || !(self.topology.type in [''groups'', ''majoritiesRing''] || has(self.topology.zone))'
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
                maxItems: 384
                type: array
              cutEdges:
                default: []
                description: The cut links, one entry for each direction.
                items:
                  description: '`target` does not hear `source`.'
                  properties:
                    source:
                      description: The pod whose packets are dropped.
                      maxLength: 63
                      type: string
                    target:
                      description: The pod that does not get them.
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
                description: Probes proved that the cut edges are cut.
              healsAt:
                maxLength: 40
                type: string
                description: When the cut will end.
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
                description: Probes proved that packets pass again.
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
              members:
                default: []
                description: The members when the sides were chosen.
                items:
                  maxLength: 63
                  type: string
                maxItems: 384
                type: array
              joined:
                default: []
                description: Members that joined later. Each is put on the largest side that is not cut
                  off.
                items:
                  maxLength: 63
                  type: string
                maxItems: 384
                type: array
              zones:
                additionalProperties:
                  items:
                    maxLength: 63
                    type: string
                  maxItems: 384
                  type: array
                maxProperties: 128
                type: object
                description: 'The members of each zone, as the nodes'' labels gave them; for clients:
                  split, also the worker pods.'
              cutMatrix:
                description: In place of more than 512 cutEdges.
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
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: has(self.spec.selector)
          message: 'a partition needs to know whose network it cuts: write spec.selector: {system: {kind:
            RaftCluster, name: NAME}}'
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
            == oldSelf.spec.seed : !has(oldSelf.spec.seed)) && (has(self.spec.topology) ? has(oldSelf.spec.topology)
            && self.spec.topology == oldSelf.spec.topology : !has(oldSelf.spec.topology)) && (has(self.spec.clients)
            ? has(oldSelf.spec.clients) && self.spec.clients == oldSelf.spec.clients : !has(oldSelf.spec.clients))
            && (has(self.spec.flapping) ? has(oldSelf.spec.flapping) && self.spec.flapping == oldSelf.spec.flapping
            : !has(oldSelf.spec.flapping))'
          message: 'except for paused, a partition cannot be changed once it exists: delete it (which
            heals it) and create another'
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
