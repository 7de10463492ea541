# Resources that every API server must take. `name`: what is special about each.
- name: a cluster of nothing but a name
  resource: {kind: RaftCluster, metadata: {name: bare}}
- name: a service of which the defaults are expected
  resource:
    kind: Scenario
    metadata: {name: steady}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
- name: a scenario that only searches for the highest rate
  resource:
    kind: Scenario
    metadata: {name: limit}
    spec:
      load: {system: {kind: RaftCluster, name: demo}, findLimit: {p99: 50ms}}
- name: a steady state with all its fields
  resource:
    kind: Scenario
    metadata: {name: steady}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      failures: ["5..", "429", timeout]
      requestTimeout: 500ms
      abortWhen: {errorRate: 0.5, p99: 2s}
      expect:
        - {check: p99, during: fault, atLeast: 1ms, atMost: 500ms}
        - {check: p99, during: after, relativeTo: before, atMost: "2"}
        - {check: availability, during: before, atLeast: "0.9999"}
        - {anomaly: errorRateTooHigh, during: timeline.0, atMost: "0.01"}
        - {anomaly: notRecovered, atMost: 5s}
- name: a cluster as the documentation has it
  resource:
    kind: RaftCluster
    metadata: {name: demo}
    spec:
      replicas: 5
      electionTimeout: 500ms
      heartbeatInterval: 50ms
      reads: linearizable
      onFollower: forward
      preVote: true
      checkQuorum: true
      storage: {size: 256Mi}
      resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
- name: images by tag, by registry with a port, and by digest
  resource:
    kind: RaftCluster
    metadata: {name: by-digest}
    spec:
      image: registry.example:5000/a/b.c/faultlab_x:v1@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
- name: an image of a short name
  resource: {kind: RaftCluster, metadata: {name: short-image}, spec: {image: faultlab}}
- name: the largest cluster, slow, broken on purpose
  resource:
    kind: RaftCluster
    metadata: {name: large}
    spec: {replicas: 9, electionTimeout: 60s, heartbeatInterval: 20s, testing: {breakRule: forgetVote}}
- name: a single member with fractions in its times
  resource:
    kind: RaftCluster
    metadata: {name: single}
    spec: {replicas: 1, electionTimeout: 1.5s, heartbeatInterval: 0.5s, reads: stale, onFollower: redirect}
- name: a cluster with every setting of its storage, its reads and its clients
  resource:
    kind: RaftCluster
    metadata: {name: tuned}
    spec:
      reads: lease
      maxClockDriftPercent: 5
      leaderPriority: {tuned-0: 10, tuned-8: 100}
      snapshot: {logSize: 16Mi}
      maxUncommitted: 32Mi
      clientAuth: {secretName: tuned.users}
- name: a minority around the leader
  resource:
    kind: NetworkPartition
    metadata: {name: cut-leader}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: minority, with: {role: leader}, size: 2, direction: both}
      clients: both
      duration: 10s
      maxAffected: 2
      dryRun: false
- name: groups that cover the members
  resource:
    kind: NetworkPartition
    metadata: {name: grouped}
    spec:
      selector: {labelSelectors: {app.kubernetes.io/instance: demo}, namespaces: [default]}
      topology: {type: groups, groups: [[demo-0, demo-1], [demo-2], [demo-3, demo-4]]}
      duration: 1h
- name: one way from the leader to a follower
  resource:
    kind: NetworkPartition
    metadata: {name: one-way}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: oneWay, with: {role: leader, follow: true}, towards: {role: followers}, direction: out}
      duration: 250ms
- name: halves without saying around whom
  resource:
    kind: NetworkPartition
    metadata: {name: halves}
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: halves}, duration: 3m}
- name: a load of nothing but its system
  resource: {kind: LoadTest, metadata: {name: bare}, spec: {system: {kind: RaftCluster, name: demo}}}
- name: a load with a locustfile
  resource:
    kind: LoadTest
    metadata: {name: shop}
    spec:
      system: {kind: ExistingSystem, name: shop}
      users: 10
      workers: 2
      locustfile: {configMap: {name: shop-load}, requirements: ["faker>=30"], image: example/shop-load:1}
      stop: {after: 1m}
- name: a load with a locustfile and Secrets
  resource:
    kind: LoadTest
    metadata: {name: secrets}
    spec:
      system: {kind: ExistingSystem, name: shop}
      clientAuth: {secretName: shop-login}
      locustfile: {inline: code, secrets: [{name: shop-load}, {name: api, key: token, variable: API_TOKEN}]}
- name: a load with a locustfile among its files
  resource:
    kind: LoadTest
    metadata: {name: folder}
    spec:
      system: {kind: ExistingSystem, name: shop}
      locustfile: {path: load/shop.py, files: {load/shop.py: code}, settings: {exclude-tags: destructive}}
- name: a load as the documentation has it
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      users: 20
      workers: 1
      arrival: {mode: constantRate, operationsPerSecond: 400}
      mix: {read: 50, write: 35, cas: 15}
      keys: {count: 50, distribution: zipfian, exponent: 0.99}
      operationTimeout: 1s
      record: true
- name: a load on a celebrity who is read and hardly written
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      keys: {count: 100, distribution: hotspot, hotKeys: 1, hotReads: 0.5, hotWrites: 0}
- name: a load whose hot spot moves
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      keys: {distribution: moving, hotKeys: 5, moveEvery: 8s}
- name: a load with ids as a database gives them
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: sequential, count: 20000}}
- name: a load in spikes that ends by itself
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      arrival: {mode: constantRate, operationsPerSecond: 2000}
      users: 1000
      shape: {spikes: {times: 5, every: 30s, duration: 3s}}
      stop: {after: 5m, operations: 1000000, errorRate: 0.2, p99: 500ms}
- name: a load in steps
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      shape: {steps: [{times: 1, duration: 10s}, {times: 2.5, duration: 1m30s}, {times: 0.5}]}
- name: a load in waves
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec: {system: {kind: RaftCluster, name: demo}, users: 400, shape: {waves: {times: 5, every: 60s}}}
- name: a load with all that there is
  resource:
    kind: LoadTest
    metadata: {name: demo}
    spec:
      system: {kind: RaftCluster, name: demo}
      mix: {read: 0, write: 0, append: 3, incr: 1}
      retries: false
      sessions: false
      clientAuth: {secretName: demo-login}
- name: a scenario as the documentation has it
  resource: &scenario
    kind: Scenario
    metadata: {name: raft-leader-partition}
    spec:
      title: The leader is cut off with a minority
      systems:
        - {apiVersion: faultlab.dev/v1alpha1, kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 5}}
      load:
        system: {kind: RaftCluster, name: demo}
        users: 20
        arrival: {mode: constantRate, operationsPerSecond: 400}
      warmUp: {duration: 5s, minimumOperationsPerSecond: 200}
      timeline:
        - at: 5s
          fault:
            kind: NetworkPartition
            spec: {topology: {type: minority, with: {role: leader}, size: 2}, duration: 10s}
      settle: 5s
      expect:
        - {check: linearizable}
        - {check: leaderChanged}
        - {check: failover, atMost: 1500ms}
      cleanup: always
      timeout: 3m
- name: a scenario that must break
  resource:
    kind: Scenario
    metadata: {name: must-break}
    spec:
      systems:
        - {kind: RaftCluster, metadata: {name: demo}, spec: {reads: stale, testing: {breakRule: staleReads}}}
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: nonLinearizable}]
- name: a scenario without a load, whose locks have clients of their own
  resource:
    kind: Scenario
    metadata: {name: locks}
    spec:
      systems: [{kind: LockComparison, metadata: {name: demo}}]
      expect: [{check: mutualExclusion}]
- name: lock classes of one type beside the lab's lock
  resource:
    kind: LockComparison
    metadata: {name: locks}
    spec:
      backends:
        - {type: redis, persistence: none, restarts: atOnce}
        - {type: redis, persistence: none, restarts: atOnce, lockClass: {name: mine, inline: x}}
        - {type: redis, persistence: none, restarts: atOnce, lockClass: {name: other, inline: x}}
- name: more and more clients of a lock
  resource: {kind: LockComparison, metadata: {name: locks}, spec: {steps: {clients: [1, 10, 50, 100, 150, 200]}}}
- name: a scenario that brings its store along
  resource:
    kind: Scenario
    metadata: {name: own-store}
    spec:
      systems:
        - {apiVersion: v1, kind: ConfigMap, metadata: {name: store}, data: {store.conf: port 6379}}
        - apiVersion: v1
          kind: Service
          metadata: {name: store}
          spec: {clusterIP: None, selector: {app: store}, ports: [{name: redis, port: 6379}]}
        - apiVersion: policy/v1
          kind: PodDisruptionBudget
          metadata: {name: store}
          spec: {maxUnavailable: 1, selector: {matchLabels: {app: store}}}
        - apiVersion: apps/v1
          kind: StatefulSet
          metadata: {name: store}
          spec:
            serviceName: store
            replicas: 3
            selector: {matchLabels: {app: store}}
            template:
              metadata: {labels: {app: store}}
              spec:
                containers:
                  - name: store
                    image: redis:7
                    envFrom: [{configMapRef: {name: store}}]
                    readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
                    volumeMounts: [{name: data, mountPath: /data}]
                volumes: [{name: data, emptyDir: {}}]
        - apiVersion: apps/v1
          kind: Deployment
          metadata: {name: proxy}
          spec:
            selector: {matchLabels: {app: proxy}}
            template:
              metadata: {labels: {app: proxy}}
              spec: {containers: [{name: proxy, image: proxy, ports: [{containerPort: 6379}]}]}
        - kind: ExistingSystem
          metadata: {name: store}
          spec: {selector: {matchLabels: {app: store}}, speaks: redis}
      load: {system: {kind: ExistingSystem, name: store}}
      expect: [{check: linearizable}]
- name: a time as kubectl prints it
  resource:
    kind: NetworkPartition
    metadata: {name: compound}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {role: leader}}
      duration: 1m30s
- name: a store that the lab did not make
  resource:
    kind: ExistingSystem
    metadata: {name: etcd}
    spec: {selector: {matchLabels: {app: etcd}}, speaks: etcd}
- name: a PostgreSQL of CloudNativePG
  resource:
    kind: ExistingSystem
    metadata: {name: db}
    spec:
      selector: {matchLabels: {cnpg.io/cluster: db, cnpg.io/podRole: instance}}
      speaks: postgres
      database: app
      credentials: {secretName: db-app}
      tls: {caSecret: {name: db-ca}, serverName: db-rw}
- name: a web service that the lab did not make
  resource:
    kind: ExistingSystem
    metadata: {name: shop}
    spec: {selector: {matchLabels: {app: shop}}, speaks: http, service: {name: shop, port: 80}}
- name: a store of others with everything that can be said of it
  resource:
    kind: ExistingSystem
    metadata: {name: cache}
    spec:
      selector:
        matchLabels: {app.kubernetes.io/name: redis, tier: ""}
        matchExpressions: [{key: role, operator: NotIn, values: [sentinel]}, {key: shard, operator: Exists}]
      speaks: redis
      port: 6380
      credentials: {secretName: cache-login}
      leader: cache-0
- name: a load of etcd whose reads may be old
  resource:
    kind: LoadTest
    metadata: {name: etcd}
    spec: {system: {kind: ExistingSystem, name: etcd}, reads: serializable}
- name: two sites that merge
  resource: {kind: MultiLeaderStore, metadata: {name: demo}, spec: {sites: 2, conflicts: merge, delivery: asItComes}}
- name: a sloppy quorum without anti-entropy
  resource: {kind: QuorumStore, metadata: {name: demo}, spec: {members: 5, sloppy: true, antiEntropy: 0s}}
- name: PostgreSQL as it comes
  resource: {kind: ReplicatedStore, metadata: {name: demo}, spec: {}}
- name: PostgreSQL with fencing
  resource: {kind: ReplicatedStore, metadata: {name: demo}, spec: {replication: quorum, failover: {mode: fenced}}}
- name: a shop as it comes
  resource: {kind: OrderProcessing, metadata: {name: shop}, spec: {}}
- name: a shop with every setting of sagas
  resource:
    kind: OrderProcessing
    metadata: {name: shop}
    spec:
      transactions: saga
      coordination: orchestration
      publishing: outbox
      messages: log
      consumers: {acknowledge: last, deduplicate: true}
      orders: eventSourced
- name: a decision as it comes
  resource: {kind: PaxosGroup, metadata: {name: decision}, spec: {}}
- name: a decision of many, broken on purpose
  resource:
    kind: PaxosGroup
    metadata: {name: decision}
    spec: {proposers: 5, acceptors: 9, learners: 5, testing: {breakRule: forgetPromise}}
- name: a load of a decision
  resource:
    kind: LoadTest
    metadata: {name: decision}
    spec: {system: {kind: PaxosGroup, name: decision}, mix: {read: 50, write: 0, propose: 50}}
- name: a clock that runs slow, and all others by their own
  resource:
    kind: ClockFault
    metadata: {name: slow}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      target: {members: [demo-0]}
      driftPpm: -200000
      clocks: [monotonic]
      duration: 10s
- name: a wall clock that is behind
  resource:
    kind: ClockFault
    metadata: {name: behind}
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, target: {role: any}, jump: -1h30m, duration: 10s}
- name: a sharded store as it comes
  resource: {kind: ShardedStore, metadata: {name: store}, spec: {}}
- name: a sharded store with everything said
  resource:
    kind: ShardedStore
    metadata: {name: store}
    spec:
      nodes: 5
      shards: 4
      replicas: 3
      partitioning: {type: range, splitPoints: [g, n, t]}
      capacity: {operationsPerSecond: 300, slowNodes: {store-2: 100}}
      mitigator:
        mode: act
        allow: [move, split, subShard, cache, readReplicas, scatter]
        hotAt: 1.5
        coolAt: 1.2
        movesPerMinute: 10
        cacheMode: ttl
        staleReads: 1s
        linearizableKeys: ["account:"]
        subShardableKeys: ["likes:"]
      readReplicas: 1
      storage: {size: 1Gi}
      testing: {breakRule: finishBeforeClose}
- name: a sharded store on a ring
  resource:
    kind: ShardedStore
    metadata: {name: store}
    spec: {nodes: 1, replicas: 1, partitioning: {type: consistentHash, virtualNodes: 128, hashFunction: blake2b}}
- name: a minority of the nodes of a store whose shards have one replica each
  resource:
    kind: Scenario
    metadata: {name: minority}
    spec:
      systems: [{kind: ShardedStore, metadata: {name: demo}, spec: {nodes: 8, replicas: 1}}]
      load: {system: {kind: ShardedStore, name: demo}}
      timeline:
        - {at: 1s, fault: {kind: NetworkPartition, spec: {topology: {type: minority, size: 3}, duration: 10s}}}
      expect: [{check: linearizable}]
- name: a scenario that expects balance
  resource:
    kind: Scenario
    metadata: {name: balance}
    spec:
      systems: [{kind: ShardedStore, metadata: {name: demo}, spec: {mitigator: {mode: act}}}]
      load: {system: {kind: ShardedStore, name: demo}}
      expect: [{check: balanced, atMost: "1.25"}, {check: singleOwner}]
- name: a client of one's own with the defaults of its workload
  resource:
    kind: Scenario
    metadata: {name: own-client}
    spec:
      systems:
        - kind: ExistingSystem
          metadata: {name: nats}
          spec: {selector: {matchLabels: {app: nats}}, speaks: client, port: 4222}
      load:
        system: {kind: ExistingSystem, name: nats}
        workload: queue
        mix: {read: 0, write: 0, enqueue: 3, dequeue: 2}
        client: {configMap: {name: mine}, requirements: [nats-py], finalReadTimeout: 2m}
- name: an HTTP fault with numbers
  resource:
    kind: HttpFault
    metadata: {name: charge}
    spec:
      selector: {labelSelectors: {app: payments}}
      mode: all
      port: 8080
      match: {method: POST, path: /charge*, headers: {X-Tenant: "a*"}}
      percent: 30
      statusCode: 429
      grpcStatus: 8
      headers: {Retry-After: "1"}
      duration: 10s
- name: an HTTP fault with names
  resource:
    kind: HttpFault
    metadata: {name: slow}
    spec:
      selector: {system: {kind: ExistingSystem, name: shop}}
      target: {labels: {app: payments}}
      port: grpc
      callers: {load: true}
      percent: 0.5
      delay: {time: 2s, jitter: 1s}
      grpcStatus: UNAVAILABLE
      duration: 10s
