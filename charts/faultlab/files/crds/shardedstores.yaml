# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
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
                description: 'The number of nodes. Can be changed while the store is serving: a new node
                  receives its share of shards, and a node is drained before it is removed. Three nodes
                  store the map and cannot be removed (one, if the store starts with fewer): see status.directory.'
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
                      hash: every shard has an equal share of the 16,384 slots, as neighbouring ones.
                      consistentHash: a slot belongs to the next point on a ring, where each shard has
                      virtualNodes points. directory: a table assigns each slot to a shard.'
                    enum:
                    - range
                    - hash
                    - consistentHash
                    - directory
                    type: string
                  splitPoints:
                    default: []
                    description: 'For range: the first key of each shard after the first, in ascending
                      order. Missing points are guessed from the alphabet.'
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 63
                    type: array
                  virtualNodes:
                    maximum: 256
                    type: integer
                    description: 'For consistentHash: points on the ring for each shard; 64 by default.
                      More points give more even shards.'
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
                - message: 'partitioning cannot be changed, hashFunction included: it determines where
                    keys are stored. Delete this ShardedStore and create it again, or make another one
                    and copy the keys'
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
                - message: 'slowNodes is keyed by node name, which is the store''s name, ''-'' and a number
                    from 0 on: write for example slowNodes: {demo-2: 100}'
                  rule: self.slowNodes.all(node, node.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-9]{1,2}$'))
                - message: 'a node in slowNodes is no slower than the others: write less than operationsPerSecond,
                    or leave it out'
                  rule: '!has(self.operationsPerSecond) || self.slowNodes.all(node, self.slowNodes[node]
                    < self.operationsPerSecond)'
                default:
                  slowNodes: {}
              mitigator:
                description: 'Hot spot mitigation. To avoid flapping, a moved shard stays for 15 s, and
                  a mitigation that did not

                  help is not repeated for at least a minute. Unneeded mitigations are removed after a
                  minute, but a

                  decision is rarely reversed within five. A cached key, a split counter or an extra read
                  replica is

                  withdrawn within seconds once these settings forbid it. Moves, splits and scattered
                  keys stay.'
                properties:
                  mode:
                    default: 'off'
                    description: '"off" (in quotes; the default): no detection. observe: reports what
                      it would do. act: applies the mitigations; the other two modes withdraw them.'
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
                      prefix.'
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
                    description: A node is hot at or above this multiple of the mean load.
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
                    description: The limit on moves and splits.
                    maximum: 600
                    minimum: 0
                    type: integer
                    format: int64
                  cacheMode:
                    default: lease
                    description: 'lease: a cached key stays linearizable, because a write waits until
                      no node may answer with the old value. ttl: writes do not wait, and an answer may
                      be staleReads old, but a connection reads its own writes.'
                    enum:
                    - lease
                    - ttl
                    type: string
                  staleReads:
                    default: 500ms
                    description: With cacheMode ttl, the maximum age of a cached answer. With lease, the
                      longest lease, which never exceeds 1 s. With 0s, no key is cached.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  linearizableKeys:
                    default: []
                    description: Prefixes of keys that are never cached, in either cacheMode.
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
                - message: 'coolAt must be less than hotAt, or nodes flap between hot and cool: write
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
                  cacheMode: lease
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
                description: The nodes' image; defaults to the operator's setting. A change is rolled
                  out one node at a time.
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
              snapshot:
                description: When a node puts what it holds into snapshots and drops the log before them.
                properties:
                  logSize:
                    description: Log growth between two snapshots, from 1Mi to the default of 64Mi.
                    maxLength: 8
                    type: string
                required:
                - logSize
                type: object
                x-kubernetes-validations:
                - message: 'logSize must be a whole number of Mi from 1Mi to 64Mi: write for example logSize:
                    8Mi'
                  rule: self.logSize.matches('^([1-9]|[1-5][0-9]|6[0-4])Mi$')
              testing:
                description: For testing the lab only; makes the system unsafe.
                properties:
                  breakRule:
                    enum:
                    - finishBeforeClose
                    - serveAnything
                    - reopenUnasked
                    - partsWithoutNumbers
                    - ignoreRecall
                    type: string
                    description: 'Disables one safety rule of moves or leases. finishBeforeClose: the
                      new nodes take keys over while the old ones still serve them. serveAnything: nodes
                      do not check key ownership. reopenUnasked: a source that gets no answer serves the
                      keys again. partsWithoutNumbers: copied keys are accepted out of order. ignoreRecall:
                      a node confirms that it has given up a lease, and keeps its cached copy.'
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
            - message: 'replicas must be odd: write 1, 3, 5 or 7 (an even number adds a copy but tolerates
                no further failure)'
              rule: self.replicas % 2 == 1
            - message: 'a shard cannot have more replicas than there are nodes: write fewer replicas,
                or at least as many nodes'
              rule: self.replicas <= self.nodes
            - message: 'readReplicas are followers, and a shard has one fewer of them than replicas: write
                a smaller readReplicas, or more replicas'
              rule: self.readReplicas < self.replicas
            - message: 'there are more splitPoints than boundaries between shards: write at most one fewer
                than shards'
              rule: size(self.partitioning.splitPoints) < self.shards
            - message: 'shards and replicas are initial values and cannot be changed: delete this ShardedStore
                and create it again (the mitigator splits hot shards by itself)'
              rule: self.shards == oldSelf.shards && self.replicas == oldSelf.replicas
            - message: 'storage cannot be changed: delete this ShardedStore and create it again with the
                new storage'
              rule: self.storage == oldSelf.storage
            default:
              resources:
                requests:
                  cpu: 50m
                  memory: 64Mi
                limits:
                  memory: 256Mi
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
                cacheMode: lease
                staleReads: 500ms
                linearizableKeys: []
                subShardableKeys: []
              readReplicas: 0
              storage:
                size: 256Mi
          status:
            description: The observed state of the store. Most of it is reported by the directory's leader.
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
                description: Where each member runs.
                items:
                  description: A member and where it runs. While its pod is gone or unscheduled, that
                    is where it ran last.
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
                  required:
                  - name
                  type: object
                maxItems: 128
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
                description: The nodes that store the shard map. They are chosen once all pods are scheduled,
                  in different zones or on different machines if possible, and cannot be changed or removed.
                items:
                  maxLength: 63
                  type: string
                maxItems: 3
                type: array
              minNodes:
                minimum: 1
                type: integer
                description: The fewest nodes that include the directory; if absent, the directory's size.
                format: int64
              leader:
                maxLength: 63
                type: string
                description: The directory's leader.
              term:
                minimum: 0
                type: integer
                description: The directory's.
                format: int64
              mapVersion:
                minimum: 0
                type: integer
                description: The version of the shard map.
                format: int64
              maxToMean:
                minimum: 0
                type: number
                description: The busiest node's load divided by the mean.
              shardCount:
                minimum: 0
                type: integer
                description: The number of shards.
                format: int64
              moveCount:
                minimum: 0
                type: integer
                description: Moves, splits and merges under way.
                format: int64
              nodes:
                default: []
                description: The nodes and their loads.
                items:
                  description: 'One node. Loads are rounded to two digits: a status is no time series.'
                  properties:
                    name:
                      description: The node's pod.
                      maxLength: 63
                      type: string
                    reachable:
                      description: Whether the operator reached its admin port at the last poll.
                      type: boolean
                    ready:
                      default: false
                      description: Whether it reports that it can serve clients.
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
                      description: Its load.
                    refusedPerSecond:
                      minimum: 0
                      type: number
                      description: Operations refused for lack of capacity.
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
                description: The shards and their loads.
                items:
                  description: One shard.
                  properties:
                    id:
                      description: The shard's number.
                      minimum: 0
                      type: integer
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: The node that leads it.
                    nodes:
                      default: []
                      description: The nodes that have a copy.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                    places:
                      default: ''
                      description: The range of keys or slots.
                      maxLength: 1024
                      type: string
                    operationsPerSecond:
                      default: 0
                      description: Its load.
                      minimum: 0
                      type: number
                  required:
                  - id
                  type: object
                maxItems: 128
                type: array
              moves:
                default: []
                description: Moves, splits and merges under way.
                items:
                  description: Keys on their way from one group of nodes to another.
                  properties:
                    id:
                      description: The move's number.
                      minimum: 0
                      type: integer
                      format: int64
                    kind:
                      description: move, split or merge.
                      maxLength: 16
                      type: string
                    source:
                      description: The source shard.
                      minimum: 0
                      type: integer
                      format: int64
                    target:
                      description: The target shard.
                      minimum: 0
                      type: integer
                      format: int64
                    nodes:
                      default: []
                      description: The nodes of the target shard.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                    reason:
                      default: ''
                      description: Why the keys move.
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
                description: The most requested keys.
                items:
                  description: One of the most requested keys.
                  properties:
                    key:
                      description: The key's name.
                      maxLength: 128
                      type: string
                    share:
                      description: Its share of all operations of the store.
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
                description: The most recent decisions, oldest first.
                items:
                  description: A decision of the mitigator, applied or only observed.
                  properties:
                    at:
                      description: When it was made.
                      maxLength: 40
                      type: string
                    cure:
                      maxLength: 32
                      type: string
                      description: None if no permitted action would help.
                    what:
                      description: The decision and its reason, in one sentence.
                      maxLength: 1024
                      type: string
                    acted:
                      description: Whether it was applied.
                      type: boolean
                  required:
                  - at
                  - what
                  - acted
                  type: object
                maxItems: 20
                type: array
              rulesInForce:
                default: []
                description: The mitigations that are in force.
                items:
                  description: A cached key, a split counter, a shard with extra read replicas, or scattered
                    keys.
                  properties:
                    cure:
                      description: cache, subShard, readReplicas or scatter.
                      maxLength: 32
                      type: string
                    key:
                      maxLength: 128
                      type: string
                      description: The key; for scatter, the prefix of the keys.
                    shard:
                      minimum: 0
                      type: integer
                      description: The shard, for readReplicas.
                      format: int64
                    what:
                      description: What the rule does, in one sentence.
                      maxLength: 1024
                      type: string
                    undone:
                      description: When it is undone.
                      maxLength: 1024
                      type: string
                    notBefore:
                      maxLength: 40
                      type: string
                      description: Until then it stays even if it is unnecessary, unless a setting forbids
                        it.
                    forbiddenBy:
                      items:
                        maxLength: 32
                        type: string
                      maxItems: 8
                      type: array
                      description: The fields of spec.mitigator that forbid it now.
                  required:
                  - cure
                  - what
                  - undone
                  type: object
                maxItems: 128
                type: array
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long for node names to be derived from it: write at most 52 characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is also its Service''s name: write lowercase letters, digits and
            ''-'', beginning with a letter, such as demo or demo-2'
        - rule: '!self.metadata.name.endsWith(''-load'')'
          message: 'a name that ends in -load would collide with a LoadTest''s load: write another metadata.name'
        - rule: '!has(self.spec) || !has(self.spec.capacity) || !has(self.spec.capacity.slowNodes) ||
            self.spec.capacity.slowNodes.all(node, node.startsWith(self.metadata.name + ''-''))'
          message: 'capacity.slowNodes names a node of another store: nodes are called metadata.name,
            ''-'' and a number from 0 on'
        - rule: '!has(self.status) || !has(self.status.directory) || !has(self.spec) || !has(self.spec.nodes)
            || self.spec.nodes >= (has(self.status.minNodes) ? self.status.minNodes : size(self.status.directory))'
          message: 'the nodes in status.directory keep the store''s map and cannot be removed: write more
            nodes than the highest number in their names'
        - rule: '!has(oldSelf.status) || !has(oldSelf.status.directory) || size(oldSelf.status.directory)
            == 0 || has(self.status) && has(self.status.directory) && self.status.directory == oldSelf.status.directory'
          message: 'status.directory cannot be changed, or other nodes would begin a second map: leave
            it as it is'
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
      description: Ready nodes out of the desired number.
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
    - name: Overloaded
      type: string
      jsonPath: .status.conditions[?(@.type=="Overloaded")].status
      description: A node refuses operations for lack of capacity.
    - name: Mitigator
      type: string
      jsonPath: .spec.mitigator.mode
      description: The hot spot mitigation mode.
    - name: Partitioning
      type: string
      jsonPath: .spec.partitioning.type
      priority: 1
    - name: Directory
      type: string
      jsonPath: .status.leader
      description: The directory's leader.
      priority: 1
    - name: Map
      type: integer
      jsonPath: .status.mapVersion
      description: The map's version.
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
