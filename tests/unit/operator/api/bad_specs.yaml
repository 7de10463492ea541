# Resources that every API server must refuse. `says`: parts of the message, among them what to write instead.
- name: an even number of replicas
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {replicas: 4}}
  says: [replicas must be odd, "write 1, 3, 5, 7 or 9"]
- name: a mode without its value
  resource:
    kind: ClockFault
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, jump: 1h, mode: fixed}
  says: [need a value]
- name: a rounding without a percentage
  resource:
    kind: ClockFault
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, jump: 1h, mode: one, rounding: up}
  says: [rounding belongs to the modes]
- name: a fault with neither target nor mode
  resource:
    kind: ClockFault
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, jump: 1h}
  says: [a fault needs a target]
- name: flaps too fast to prove
  resource:
    kind: NetworkPartition
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, topology: {type: halves}, flapping: {up: 10ms}}
  says: [250ms or more]
- name: a zone in another topology
  resource:
    kind: NetworkPartition
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, topology: {type: halves, zone: a}}
  says: [zoneLabel belong to]
- name: clients cut off from nobody
  resource:
    kind: NetworkPartition
    metadata: {name: bad}
    spec: {selector: {labelSelectors: {a: b}}, duration: 5s, topology: {type: clients}}
  says: [clients needs members]
- name: too many replicas
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {replicas: 11}}
  says: [spec.replicas, "9"]
- name: no replicas
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {replicas: 0}}
  says: [spec.replicas, "1"]
- name: replicas as a word
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {replicas: five}}
  says: [spec.replicas, integer]
- name: a negative election timeout
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {electionTimeout: "-500ms"}}
  says: [spec.electionTimeout, not negative, 250ms]
- name: a time without its unit
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {heartbeatInterval: "50"}}
  says: [spec.heartbeatInterval, write a duration, 250ms]
- name: heartbeats as rare as elections
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {electionTimeout: 100ms, heartbeatInterval: 50ms}}
  says: [at most a third of electionTimeout, "electionTimeout: 500ms with heartbeatInterval: 50ms"]
- name: heartbeats that would eat the processor
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {electionTimeout: 100ms, heartbeatInterval: 1ms}}
  says: [at least 5ms, "heartbeatInterval: 50ms"]
- name: an unknown way to read
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {reads: eventual}}
  says: [spec.reads, linearizable, stale]
- name: a lease of a leader that need not notice its end
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {reads: lease, checkQuorum: false}}
  says: ["reads: lease needs checkQuorum: true"]
- name: a priority of what is no member
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {leaderPriority: {leader: 10}}}
  says: ["leaderPriority: {demo-0: 10}"]
- name: a priority of another cluster's member
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {leaderPriority: {demo-0: 10}}}
  says: [a member of another cluster]
- name: a negative priority
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {leaderPriority: {bad-0: -1}}}
  says: [spec.leaderPriority, "0"]
- name: clocks that run as they please
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {reads: lease, maxClockDriftPercent: 90}}
  says: [spec.maxClockDriftPercent, "50"]
- name: a log size without a number
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {snapshot: {logSize: plenty}}}
  says: [spec.snapshot.logSize, not negative, 256Mi]
- name: users in a file
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {clientAuth: {secretName: ./users.json}}}
  says: [spec.clientAuth.secretName, the name of a Secret]
- name: users in no Secret
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {clientAuth: {}}}
  says: [spec.clientAuth.secretName, Required]
- name: an image with a space in it
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {image: "faultlab/faultlab 0.1.0"}}
  says: [spec.image, "REPOSITORY:TAG", "example.com/lab:1.0"]
- name: an image in capitals, which no registry takes
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {image: "registry.example/Faultlab:1"}}
  says: [spec.image, "REPOSITORY:TAG"]
- name: an image of no name
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {image: ""}}
  says: [spec.image, "REPOSITORY:TAG"]
- name: an unknown rule to break
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {testing: {breakRule: everything}}}
  says: [spec.testing.breakRule, staleReads, commitWithoutMajority, forgetVote]
- name: negative storage
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {storage: {size: "-1Gi"}}}
  says: [spec.storage.size, not negative, 256Mi]
- name: a name that collides with a load's
  resource: {kind: RaftCluster, metadata: {name: demo-load}}
  says: [write another metadata.name]
- name: a name too long for its members
  resource: {kind: RaftCluster, metadata: {name: a-cluster-with-a-name-that-is-far-too-long-for-its-members}}
  says: [write at most 52 characters]
- name: an unknown role
  resource: &partition
    kind: NetworkPartition
    metadata: {name: bad}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {role: boss}}
      duration: 10s
  says: [role, leader, follower]
- name: an unknown topology
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: thirds}, duration: 10s}
  says: [topology.type, isolate, halves, minority, bridge]
- name: a partition without a topology
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, duration: 10s}
  says: [spec.topology, Required]
- name: a partition of nobody
  resource:
    <<: *partition
    spec: {topology: {type: halves}, duration: 10s}
  says: ["selector: {system: {kind: RaftCluster, name: NAME}}"]
- name: two ways to select at once
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}, labelSelectors: {a: b}}
      topology: {type: halves}
      duration: 10s
  says: [one of the two]
- name: hitBy outside a Scenario
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {hitBy: timeline.0}}
      duration: 10s
  says: ["Scenario's timeline", write members]
- name: a negative duration
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: halves}, duration: "-10s"}
  says: [spec.duration, not negative, 10s]
- name: a partition of no duration
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: halves}, duration: 0s}
  says: ["more than 0s", "duration: 10s"]
- name: a partition without end
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: halves}, duration: 61m}
  says: [at most 1h]
- name: a member cut off from itself, one way
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: oneWay, with: {members: [demo-0, demo-1]}, towards: {members: [demo-1]}}
      duration: 10s
  says: [cannot be cut off from itself, different members]
- name: the leader cut off from the leader
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: oneWay, with: {role: leader}, towards: {role: leader}}
      duration: 10s
  says: [cannot be cut off from itself, different roles]
- name: a member in two groups
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: groups, groups: [[demo-0, demo-1], [demo-1, demo-2]]}
      duration: 10s
  says: [cannot be cut off from itself, one of the groups only]
- name: a member twice in a group
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: groups, groups: [[demo-0, demo-0], [demo-1, demo-2]]}
      duration: 10s
  says: [write each member once]
- name: groups without groups
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: groups}, duration: 10s}
  says: ["groups: [[demo-0, demo-1]"]
- name: both directions of one way
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: oneWay, with: {role: leader}, direction: both}
      duration: 10s
  says: ["write direction: in"]
- name: nobody to isolate
  resource:
    <<: *partition
    spec: {selector: {system: {kind: RaftCluster, name: demo}}, topology: {type: isolate}, duration: 10s}
  says: ["with: {role: leader}"]
- name: a side by role and by name at once
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {role: leader, members: [demo-0]}}
      duration: 10s
  says: [one of the two]
- name: a size where there is none
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: halves, size: 2}
      duration: 10s
  says: ["size belongs to type: minority"]
- name: more cut off than may be
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: minority, size: 3}
      duration: 10s
      maxAffected: 2
  says: [smaller size or a larger maxAffected]
- name: a member's name that none can have
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {members: ["Demo 0"]}}
      duration: 10s
  says: ["write a member's name", demo-0]
- name: a constant rate of nothing
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, arrival: {mode: constantRate}}
  says: [needs a rate, "operationsPerSecond: 400"]
- name: a rate that nobody asked for
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, arrival: {operationsPerSecond: 400}}
  says: ["write mode: constantRate"]
- name: a locustfile without a text
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {requirements: [faker]}}
  says: [either inline or configMap]
- name: a locustfile from two places
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x, configMap: {name: load}}}
  says: [either inline or configMap]
- name: an option of pip among the requirements
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x, requirements: [-e.]}}
  says: [write a package as pip names it]
- name: a locustfile with a rate
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x}, arrival: {mode: constantRate, operationsPerSecond: 5}}
  says: [leave arrival out]
- name: a locustfile with a mix
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x}, mix: {cas: 5}}
  says: [leave mix out]
- name: a locustfile with keys
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x}, keys: {count: 5}}
  says: [leave keys out]
- name: a locustfile with a timeout
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x}, operationTimeout: 2s}
  says: [leave operationTimeout out]
- name: a variable from a Secret without its key
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x, secrets: [{name: a, variable: B}]}}
  says: [write key too]
- name: a Secret of another namespace
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x, secrets: [{name: other/a}]}}
  says: [the name of a Secret in this namespace]
- name: a locustfile with clients that roam
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, locustfile: {inline: x}, roam: true}
  says: [brings its own clients]
- name: a mix of nothing
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, mix: {read: 0, write: 0, cas: 0}}
  says: ["mix: {read: 50"]
- name: more hot keys than keys
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: hotspot, count: 10, hotKeys: 11}}
  says: [write hotKeys no greater than count]
- name: new keys without room for them
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: sequential}}
  says: ["count: 20000"]
- name: more new keys than can be read again
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: sequential, count: 50000}}
  says: ["count: 20000"]
- name: more than all of the reads
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: hotspot, hotReads: 50}}
  says: [spec.keys.hotReads, "1"]
- name: a hot spot that nobody can follow
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, keys: {distribution: moving, moveEvery: 1ms}}
  says: ["moveEvery: 100ms"]
- name: a load that logs in without saying as whom
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, clientAuth: {}}
  says: [spec.clientAuth.secretName, Required]
- name: a load that counts less than never
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, mix: {incr: -1}}
  says: [spec.mix.incr, "0"]
- name: a load without a system
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {users: 5}}
  says: [spec.system, Required]
- name: a load on an unknown kind
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {system: {kind: Postgres, name: demo}}}
  says: [spec.system.kind, RaftCluster]
- name: a load on a comparison of locks
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {system: {kind: LockComparison, name: locks}}}
  says: [brings its own Locust users, spec.clients]
- name: a sharded store whose log is too small
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {snapshot: {logSize: 64Ki}}}
  says: [from 1Mi to 64Mi]
- name: more workers than users
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, users: 1, workers: 2}
  says: [write more users, or fewer workers]
- name: no users
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {system: {kind: RaftCluster, name: demo}, users: 0}}
  says: [spec.users, "1"]
- name: a negative operation timeout
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, operationTimeout: "-1s"}
  says: [spec.operationTimeout, not negative]
- name: a scenario that expects nothing
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
  says: [spec.expect, Required]
- name: a scenario in which nobody writes a history
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      expect: [{check: linearizable}]
  says: [here are none, write load]
- name: a change of what the scenario does not make
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      changes: [{at: 1s, spec: {replicas: 5}}]
      expect: [{check: linearizable}]
  says: [a system that the scenario makes itself]
- name: an alternative that changes nothing
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, prevents: [staleRead]}]
  says: [either set, one of the two]
- name: a scenario whose audits may wait for days
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      auditTimeout: 48h
  says: [auditTimeout must be at least 1s and at most 1h]
- name: an alternative that promises nothing
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, set: [replicas=5]}]
  says: [says what comes of it]
- name: an alternative whose setting has no value
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, set: [replicas], prevents: [staleRead]}]
  says: [write FIELD=VALUE]
- name: an alternative that names a file
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, scenario: ../a.yaml, prevents: [staleRead]}]
  says: [a scenario's name]
- name: an alternative that prevents an unknown anomaly
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, scenario: a, prevents: [stale]}]
  says: ["alternatives[0].prevents[0]", staleRead]
- name: an alternative that prevents what it shows
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, scenario: a, prevents: [staleRead], shows: [staleRead]}]
  says: [not in both]
- name: two alternatives of one title
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{anomaly: staleRead}]
      alternatives: [{title: A, scenario: a, shows: [fork]}, {title: A, scenario: b, shows: [fork]}]
  says: [a different title]
- name: two systems of one name
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems:
        - {kind: RaftCluster, metadata: {name: demo}}
        - {kind: RaftCluster, metadata: {name: demo}}
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable}]
  says: [a different metadata.name]
- name: a fault before the beginning
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline:
        - {at: "-1s", fault: {kind: NetworkPartition, spec: {topology: {type: halves}, duration: 5s}}}
      expect: [{check: linearizable}]
  says: ["timeline[0].at", not negative]
- name: a majority of a cluster whose members are not counted
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline:
        - {at: 1s, fault: {kind: NetworkPartition, spec: {topology: {type: minority, size: 3}, duration: 5s}}}
      expect: [{check: linearizable}]
  says: [not a minority, less than half]
- name: a StatefulSet of the lab's own API
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: StatefulSet, metadata: {name: etcd}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable}]
  says: [write apps/v1 for StatefulSet]
- name: a majority called a minority
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 5}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline:
        - {at: 1s, fault: {kind: NetworkPartition, spec: {topology: {type: minority, size: 3}, duration: 5s}}}
      expect: [{check: linearizable}]
  says: [not a minority, less than half]
- name: a timeline longer than the timeout
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline:
        - {at: 55s, fault: {kind: NetworkPartition, spec: {topology: {type: halves}, duration: 10s}}}
      timeout: 60s
      expect: [{check: linearizable}]
  says: [longer than timeout, write a longer timeout]
- name: a failover without a bound
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: failover}]
  says: ["{check: failover, atMost: 1500ms}"]
- name: a bound where there is none
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable, atMost: 1s}]
  says: [leave it out here]
- name: a p99 without a unit
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{check: p99, during: fault, atMost: "500"}]
  says: [atMost is a time here]
- name: an availability in percent
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{check: availability, during: fault, atLeast: 99%}]
  says: [atLeast is a number here, without a unit]
- name: a negative number of endpoints
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{check: readyEndpoints, atLeast: "-1"}]
  says: [from 0 to 999999]
- name: a tolerance on another check
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{check: restarts, atMost: "0", tolerance: {threads: 1}}]
  says: [belongs to check, noLeaks]
- name: a baseline on another check
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{check: errorsStop, baseline: []}]
  says: [baseline belongs to]
- name: a recovery without a bound
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{anomaly: notRecovered}]
  says: ["{check: recovered, atMost: 5s}"]
- name: an anomaly with the wrong bound
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      expect: [{anomaly: throughputTooLow, during: fault, atMost: "5"}]
  says: [needs the bound that is broken]
- name: a failure that is not known
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      failures: [5xxx]
  says: [write a status code in quotes]
- name: an abort without a condition
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      abortWhen: {}
  says: [nothing would ever abort]
- name: an endpoint without any time to answer
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: ExistingSystem, name: shop}}
      endpointTimeouts: [{endpoint: GET /changes, timeout: 0s}]
  says: [every request for this endpoint would time out]
- name: a figure without a period
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: throughput, atLeast: "100"}]
  says: [needs a period and a bound]
- name: a period without a figure
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable, during: settle}]
  says: [leave them out here]
- name: an expectation of nothing
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{}]
  says: ["either check: NAME", one of the two]
- name: stale reads judged as linearizable
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {reads: stale}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable}]
  says: ["write check: promisedReads"]
- name: serializable reads judged as linearizable
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}, reads: serializable}
      expect: [{check: linearizable}]
  says: ["write check: promisedReads"]
- name: an unknown check
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: everything}]
  says: ["expect[0].check", linearizable]
- name: a timeout of no time
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeout: 1s
      expect: [{check: linearizable}]
  says: [at least 10s]
- name: namespaces beside a system, which has one
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}, namespaces: [elsewhere]}
      topology: {type: halves}
      duration: 10s
  says: [leave namespaces out]
- name: operations that have no time
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, operationTimeout: 0s}
  says: [at least 10ms, "operationTimeout: 1s"]
- name: a scenario without a history
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}, record: false}
      expect: [{check: linearizable}]
  says: [leave load.record out]
- name: a direction where there is no cut-off side
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: bridge, with: {role: leader}, direction: in}
      duration: 10s
  says: [leave direction out]
- name: a second side that follows by itself
  resource:
    <<: *partition
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: oneWay, with: {members: [demo-0]}, towards: {role: leader, follow: true}}
      duration: 10s
  says: ["write follow: true in with"]
- name: a time with a part that has no unit
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {electionTimeout: 1s500}}
  says: [spec.electionTimeout, write a duration]
- name: a compound time that is too long
  resource:
    kind: NetworkPartition
    metadata: {name: bad}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      topology: {type: isolate, with: {role: leader}}
      duration: 1h0m1s
  says: [more than 0s and at most 1h]
- name: a name with a dot, which no Service can have
  resource: {kind: RaftCluster, metadata: {name: store.v1}}
  says: [beginning with a letter, such as demo]
- name: a name that begins with a digit
  resource: {kind: RaftCluster, metadata: {name: 1abc}}
  says: [beginning with a letter]
- name: an amount that is negative
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {resources: {limits: {cpu: -1}}}}
  says: [limits.cpu, write an amount that is not negative]
- name: an amount of an unknown unit
  resource: {kind: RaftCluster, metadata: {name: bad}, spec: {storage: {size: 1Kb}}}
  says: [storage.size, "256Mi"]
- name: a store of every pod that there is
  resource: {kind: ExistingSystem, metadata: {name: bad}, spec: {selector: {}, speaks: etcd}}
  says: [every pod of the namespace, "selector: {matchLabels: {app: etcd}}"]
- name: a store whose language nobody knows
  resource: {kind: ExistingSystem, metadata: {name: bad}, spec: {selector: {matchLabels: {a: b}}, speaks: sql}}
  says: [spec.speaks, redis, etcd]
- name: a database in a store that has none
  resource:
    kind: ExistingSystem
    metadata: {name: bad}
    spec: {selector: {matchLabels: {a: b}}, speaks: redis, database: app}
  says: ["speaks: postgres"]
- name: a web service without its Service
  resource: {kind: ExistingSystem, metadata: {name: bad}, spec: {selector: {matchLabels: {a: b}}, speaks: http}}
  says: ["service: {name: shop, port: 80}"]
- name: a store behind a Service
  resource:
    kind: ExistingSystem
    metadata: {name: bad}
    spec: {selector: {matchLabels: {a: b}}, speaks: redis, service: {name: redis, port: 6379}}
  says: [leave service out]
- name: a web service with a store's port
  resource:
    kind: ExistingSystem
    metadata: {name: bad}
    spec: {selector: {matchLabels: {a: b}}, speaks: http, port: 8080, service: {name: shop, port: 80}}
  says: [service.port]
- name: an expression that compares with nothing
  resource:
    kind: ExistingSystem
    metadata: {name: bad}
    spec: {selector: {matchExpressions: [{key: app, operator: In}]}, speaks: etcd}
  says: ["{key: app, operator: In, values: [etcd]}"]
- name: acceptors that a failure more does not need
  resource: {kind: PaxosGroup, metadata: {name: bad}, spec: {acceptors: 4}}
  says: [acceptors must be odd, "3, 5"]
- name: a quorum that is no majority
  resource: {kind: ByzantineGroup, metadata: {name: bad}, spec: {members: 6, quorum: 3}}
  says: [quorum must be more than half, leave it out]
- name: a setting of sagas without sagas
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {transactions: twoPhaseCommit, messages: log}}
  says: [messages belongs to sagas, "transactions: saga"]
- name: an orchestrator whose messages get lost
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {consumers: {acknowledge: first}}}
  says: ["coordination: choreography"]
- name: a retention for a queue
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {messages: queue, retention: 5s}}
  says: ["messages: log"]
- name: a read model without events
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {orders: rows, readModel: {}}}
  says: ["orders: eventSourced"]
- name: two orchestrators
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {workers: {coordinator: 2}}}
  says: [at most one orchestrator]
- name: two participants for one database
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {transactions: twoPhaseCommit, workers: {orders: 2}}}
  says: [one worker per service]
- name: a rule that this shop does not have
  resource: {kind: OrderProcessing, metadata: {name: bad}, spec: {breakRule: abortInDoubt}}
  says: ["transactions: twoPhaseCommit"]
- name: one site, which is no multi-leader store
  resource: {kind: MultiLeaderStore, metadata: {name: bad}, spec: {sites: 1}}
  says: [sites, "2"]
- name: an unknown way with conflicts
  resource: {kind: MultiLeaderStore, metadata: {name: bad}, spec: {conflicts: firstWriterWins}}
  says: [keepBoth]
- name: more copies than members
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {copies: 4}}
  says: [fewer copies]
- name: synchronous replication without a replica
  resource: {kind: ReplicatedStore, metadata: {name: bad}, spec: {replicas: 1, replication: sync}}
  says: [a replica that does not exist]
- name: an election between two servers
  resource: {kind: ReplicatedStore, metadata: {name: bad}, spec: {replicas: 2, failover: {mode: quorum}}}
  says: [no majority without the leader]
- name: remote_apply without a synchronous replica
  resource: {kind: ReplicatedStore, metadata: {name: bad}, spec: {synchronousCommit: remote_apply}}
  says: [has no effect]
- name: a failover at once
  resource: {kind: ReplicatedStore, metadata: {name: bad}, spec: {failover: {after: 100ms}}}
  says: [2s to 10m]
- name: a quorum above the copies
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {readQuorum: 4}}
  says: [at most copies]
- name: a sloppy quorum without hints
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {sloppy: true, hints: false}}
  says: [needs hints]
- name: anti-entropy all the time
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {antiEntropy: 1ms}}
  says: [100ms to 1h]
- name: tombstones that expire at once
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {tombstones: 0s}}
  says: [1s to 240h]
- name: a coordinator that waits too long
  resource: {kind: QuorumStore, metadata: {name: bad}, spec: {requestTimeout: 1m}}
  says: [100ms to 2500ms]
- name: a network fault without an effect
  resource:
    kind: NetworkFault
    metadata: {name: bad}
    spec: &links {selector: {system: {kind: RaftCluster, name: demo}}, of: {role: leader}, duration: 10s}
  says: [needs an effect]
- name: a network fault with a percentage above 100
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, loss: {percent: "101"}}}
  says: [spec.loss.percent, up to 100]
- name: a network fault with a rate without a unit
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, rate: "1000"}}
  says: [spec.rate, 10Mbit]
- name: a network fault with more jitter than delay
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, delay: {time: 5ms, jitter: 6ms}}}
  says: [at most the time]
- name: a network fault with a delay of a minute
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, delay: {time: 1m}}}
  says: [between 1ms and 10s]
- name: a network fault with names and another effect
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, dns: {}, rate: 1Mbit}}
  says: [write only of and dns]
- name: a network fault on outside hosts and on members
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, rate: 1Mbit, externalHosts: [db], towards: {role: any}}}
  says: [externalHosts are the other end]
- name: a network fault that would send an outside host a reset
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, reset: {}, externalHosts: [db]}}
  says: ["write direction: in"]
- name: a network fault that would reset idle connections to an outside host
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, reset: {idle: true}, direction: in, externalHosts: [db]}}
  says: [reset.idle is for links between pods]
- name: a network fault on outside hosts with a wildcard
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, rate: 1Mbit, externalHosts: ["*.example.com"]}}
  says: [without wildcards]
- name: a network fault with three sides
  resource: {kind: NetworkFault, metadata: {name: bad}, spec: {<<: *links, reset: {}, between: [{role: any}, {role: any}]}}
  says: [leave of and towards out]
- name: a clock with nothing wrong about it
  resource:
    kind: ClockFault
    metadata: {name: bad}
    spec: &clock {selector: {system: {kind: RaftCluster, name: demo}}, target: {role: leader}, duration: 10s}
  says: ["one of jump: 1h, driftPpm: 50000 and freeze: true"]
- name: a clock that jumps and stands still
  resource: {kind: ClockFault, metadata: {name: bad}, spec: {<<: *clock, jump: 1h, freeze: true}}
  says: ["one of jump: 1h, driftPpm: 50000 and freeze: true"]
- name: a monotonic clock that is turned back
  resource: {kind: ClockFault, metadata: {name: bad}, spec: {<<: *clock, jump: -30s, clocks: [monotonic]}}
  says: [never runs back, "clocks: [wall]"]
- name: a clock that jumps by a number
  resource: {kind: ClockFault, metadata: {name: bad}, spec: {<<: *clock, jump: "30"}}
  says: [spec.jump, such as 1h, "-30s"]
- name: a clock that jumps further than a year
  resource: {kind: ClockFault, metadata: {name: bad}, spec: {<<: *clock, jump: -9000h}}
  says: ["at most 8760h", "jump: 1h"]
- name: a drift that nobody could see
  resource: {kind: ClockFault, metadata: {name: bad}, spec: {<<: *clock, driftPpm: 100}}
  says: [1000 ppm, increase it]
- name: a holder that works for longer than its lease and never extends it
  resource:
    kind: LockComparison
    metadata: {name: bad}
    spec: {holder: {workPerHold: 3s, extend: false}}
  says: ["write holder.extend: true, or a lease that is longer"]
- name: a lock on an even number of servers
  resource: {kind: LockComparison, metadata: {name: bad}, spec: {backends: [{type: redlock, servers: 4}]}}
  says: [must be odd, "write 3, 5, 7 or 9"]
- name: a lock on members that have another name
  resource: {kind: LockComparison, metadata: {name: bad}, spec: {backends: [{type: redlock, members: 3}]}}
  says: [members belong to etcd and raft, redlock has servers]
- name: a lock on one Redis that is several
  resource: {kind: LockComparison, metadata: {name: bad}, spec: {backends: [{type: redis, servers: 3}]}}
  says: [servers belong to redlock]
- name: two lock classes of one name
  resource:
    kind: LockComparison
    metadata: {name: bad}
    spec: {backends: [{type: redis, lockClass: {name: mine, inline: x}}, {type: etcd, lockClass: {name: mine, inline: x}}]}
  says: [is there twice, a name of its own]
- name: a lock class with the name of the guard
  resource:
    kind: LockComparison
    metadata: {name: bad}
    spec: {backends: [{type: redis, lockClass: {name: guard, inline: x}}]}
  says: [are the lab's]
- name: a lock class without its file
  resource:
    kind: LockComparison
    metadata: {name: bad}
    spec: {backends: [{type: redis, lockClass: {name: mine}}]}
  says: [has one source]
- name: a lock class beside a library
  resource:
    kind: LockComparison
    metadata: {name: bad}
    spec: {backends: [{type: redis, client: redis-py, lockClass: {name: mine, inline: x}}]}
  says: [leave client and restarts out]
- name: a lock class whose pods' names would be too long
  resource:
    kind: LockComparison
    metadata: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
    spec: {backends: [{type: redis, lockClass: {name: twelve-chars, inline: x}}]}
  says: [at most 51 characters together]
- name: a crowd of lock clients that shrinks
  resource: {kind: LockComparison, metadata: {name: bad}, spec: {steps: {clients: [1, 50, 10]}}}
  says: [must grow, ascending order, "[1, 10, 50]"]
- name: shards that overlap
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {partitioning: {type: range, splitPoints: [g, t, n]}}
  says: [splitPoints overlap, ascending order, "[g, n, t]"]
- name: a shard without keys
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {partitioning: {type: range, splitPoints: [g, g]}}
  says: [splitPoints overlap, each once]
- name: more borders than shards
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {shards: 2, partitioning: {type: range, splitPoints: [g, n]}}
  says: [more splitPoints than boundaries, at most one fewer than shards]
- name: borders of shards that have none
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {partitioning: {type: hash, splitPoints: [g]}}}
  says: ["splitPoints belong to type: range"]
- name: a ring without points
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {partitioning: {type: consistentHash, virtualNodes: 0}}
  says: [at least 1, "virtualNodes: 64"]
- name: points on no ring
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {partitioning: {type: hash, virtualNodes: 64}}}
  says: ["virtualNodes belong to type: consistentHash"]
- name: a hash of keys that are not hashed
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {partitioning: {type: range, hashFunction: crc32}}
  says: [leave hashFunction out]
- name: an unknown way to divide keys
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {partitioning: {type: modulo}}}
  says: [spec.partitioning.type, range, consistentHash, directory]
- name: more replicas than nodes
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {nodes: 2}}
  says: [more replicas than there are nodes, write fewer replicas]
- name: an even number of replicas of a shard
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {replicas: 2}}
  says: [replicas must be odd, "write 1, 3, 5 or 7"]
- name: more followers that answer than there are
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {readReplicas: 3}}
  says: [write a smaller readReplicas]
- name: more shards than a process can host
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {shards: 65}}
  says: [spec.shards, "64"]
- name: a slow node that is as fast as the others
  resource:
    kind: ShardedStore
    metadata: {name: bad}
    spec: {capacity: {operationsPerSecond: 300, slowNodes: {bad-1: 300}}}
  says: [write less than operationsPerSecond]
- name: a slow node of another store
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {capacity: {slowNodes: {demo-1: 100}}}}
  says: [a node of another store]
- name: a slow node without a number
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {capacity: {slowNodes: {slowest: 100}}}}
  says: ["slowNodes: {demo-2: 100}"]
- name: a mitigator that never rests
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {mitigator: {hotAt: 1.2, coolAt: 1.2}}}
  says: [less than hotAt, "hotAt: 1.25 with coolAt: 1.1"]
- name: an unknown cure
  resource: {kind: ShardedStore, metadata: {name: bad}, spec: {mitigator: {allow: [reboot]}}}
  says: ["spec.mitigator.allow[0]", subShard, readReplicas]
- name: a measure of balance without a bound
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: ShardedStore, metadata: {name: demo}}]
      load: {system: {kind: ShardedStore, name: demo}}
      expect: [{check: balanced}]
  says: ['{check: balanced, atMost: "1.25"}']
- name: a balance in milliseconds
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: ShardedStore, metadata: {name: demo}}]
      load: {system: {kind: ShardedStore, name: demo}}
      expect: [{check: balanced, atMost: 1500ms}]
  says: [a number here, '"1.25"']
- name: a fault that may be extended for hours
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline: [{at: 1s, extendUpTo: 2h, fault: {kind: ProcessFault, spec: {action: pause, duration: 5s}}}]
      expect: [{check: linearizable}]
  says: [extendUpTo must be at most 1h]
- name: a failover in numbers
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: failover, atMost: "1.25"}]
  says: [a time here, 250ms]
- name: a member that runs again after the fault's end
  resource: &kill
    kind: ProcessFault
    metadata: {name: bad}
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      target: {role: leader}
      action: kill
      restartAfter: 1m
      duration: 10s
  says: [restartAfter must be at most duration]
- name: a kill that waits for the next holder
  resource:
    <<: *kill
    spec:
      selector: {system: {kind: LockComparison, name: locks}}
      target: {role: holder}
      action: kill
      when: beforeWrite
      duration: 6s
      waitForNextHolder: 10s
  says: [waitForNextHolder belongs to a pause]
- name: a pause that waits too long for the next holder
  resource:
    <<: *kill
    spec:
      selector: {system: {kind: LockComparison, name: locks}}
      target: {role: holder}
      action: pause
      when: beforeWrite
      duration: 6s
      waitForNextHolder: 1m
  says: [waitForNextHolder must be at most 15s]
- name: a member that is killed again before it runs
  resource:
    <<: *kill
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      target: {role: leader}
      action: kill
      every: 2s
      restartAfter: 2s
      duration: 10s
  says: [restartAfter must be shorter than every]
- name: a pause of no time
  resource:
    <<: *kill
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      target: {role: leader}
      action: pause
      restartAfter: 0s
      duration: 10s
  says: [restartAfter of more than 0s]
- name: a child process that is killed wherever the leader goes
  resource:
    <<: *kill
    spec:
      selector: {system: {kind: RaftCluster, name: demo}}
      target: {role: leader, follow: true}
      action: killChild
      duration: 10s
  says: [killChild acts once]
- name: a load of two shapes
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: RaftCluster, name: demo}
      shape: {waves: {times: 2, every: 60s}, spikes: {times: 5, every: 30s, duration: 3s}}
  says: ["write one of steps, spikes and waves"]
- name: a search with a shape
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, findLimit: {p99: 50ms}, shape: {waves: {times: 2, every: 60s}}}
  says: [leave shape out]
- name: a search with a Locust file
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: shop}, findLimit: {p99: 50ms}, locustfile: {inline: pass}}
  says: [sets its own pace]
- name: a search whose steps are too short
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, findLimit: {p99: 50ms, stepDuration: 1s}}
  says: [stepDuration, at least 2s]
- name: a check of a search without a search
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec: {load: {system: {kind: RaftCluster, name: demo}}, expect: [{check: highestRate, atLeast: "5"}]}
  says: [load.findLimit]
- name: a search under a nemesis
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      load: {system: {kind: RaftCluster, name: demo}, findLimit: {p99: 50ms}}
      nemesis: {duration: 30s, faults: [kill]}
  says: [leave nemesis and changes out]
- name: a load of no shape
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {system: {kind: RaftCluster, name: demo}, shape: {}}}
  says: ["write one of steps, spikes and waves"]
- name: a spike that does not end before the next
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, shape: {spikes: {times: 5, every: 3s, duration: 3s}}}
  says: [write a duration shorter than every]
- name: steps after one without an end
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, shape: {steps: [{times: 2}, {times: 3, duration: 5s}]}}
  says: [write a duration for each step but the last]
- name: waves too fast to follow
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, shape: {waves: {times: 2, every: 1s}}}
  says: ["write at least every: 4s"]
- name: a shape of nothing
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, shape: {waves: {times: 0, every: 60s}}}
  says: [spec.shape.waves, times, "0.05"]
- name: more users than a shape may need
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, users: 500, shape: {steps: [{times: 2, duration: 5s}, {times: 5}]}}
  says: [write fewer users, lower times]
- name: a stop without a condition
  resource: {kind: LoadTest, metadata: {name: bad}, spec: {system: {kind: RaftCluster, name: demo}, stop: {}}}
  says: ["stop: {after: 5m, errorRate: 0.2}"]
- name: a stop whose only condition is turned off
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0, txn: 80}
      transactions: {pattern: independent}
      stop: {longFork: false}
  says: [nothing would ever end this load]
- name: a stop at more errors than operations
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, stop: {errorRate: 20}}
  says: [spec.stop.errorRate, "1"]
- name: a load that is over before it begins
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: RaftCluster, name: demo}, stop: {after: 10ms}}
  says: ["write at least after: 1s"]
- name: transactions without txn in the mix
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0}
      transactions: {}
  says: [only read and txn]
- name: transactions beside plain writes
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 10, txn: 80}
      transactions: {}
  says: [only read and txn]
- name: serializable transactions that read everywhere
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0, txn: 80}
      transactions: {isolation: serializable, readEverywhere: true}
  says: [no serializable transactions at replicas]
- name: serializable transactions that read at replicas
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0, txn: 80}
      reads: serializable
      transactions: {isolation: serializable}
  says: [no serializable transactions at replicas]
- name: a stop at a long fork without transactions
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      stop: {longFork: true}
  says: [cannot see a long fork]
- name: a stop at a long fork with another pattern
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0, txn: 80}
      transactions: {pattern: deposits}
      stop: {longFork: true}
  says: [cannot see a long fork]
- name: a pause in which every transaction times out
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec:
      system: {kind: ReplicatedStore, name: demo}
      mix: {write: 0, txn: 80}
      operationTimeout: 2s
      transactions: {pause: 2s}
  says: [a pause shorter than operationTimeout]
- name: a disk with two actions
  resource: {kind: DiskFault, metadata: {name: bad}, spec: {<<: *clock, action: {slow: 1s, full: true}}}
  says: ["write one of slow: 200ms"]
- name: flipped bits without a path
  resource: {kind: DiskFault, metadata: {name: bad}, spec: {<<: *clock, action: {flipBits: 1}}}
  says: [needs the files named]
- name: a path that leaves its directory
  resource: {kind: DiskFault, metadata: {name: bad}, spec: {<<: *clock, action: {full: true}, path: /data/../etc}}
  says: [write a path without]
- name: nth without a moment
  resource: {kind: StressFault, metadata: {name: bad}, spec: {<<: *clock, descriptors: true, nth: 2}}
  says: ["write when: NAME"]
- name: stress on too many cores
  resource: {kind: StressFault, metadata: {name: bad}, spec: {<<: *clock, cpu: {cores: "17"}}}
  says: [0.1 to 16 cores]
- name: a restart with a grace period
  resource: {kind: PodFault, metadata: {name: bad}, spec: {<<: *clock, action: restart, gracePeriod: 5s}}
  says: [leave gracePeriod out]
- name: a grace period of hours
  resource: {kind: PodFault, metadata: {name: bad}, spec: {<<: *clock, action: delete, gracePeriod: 2h}}
  says: [gracePeriod must be at most 1h]
- name: a deletion that follows
  resource:
    kind: PodFault
    metadata: {name: bad}
    spec: {<<: *clock, action: delete, target: {role: leader, follow: true}}
  says: [leave follow out]
- name: a node fault without an aim
  resource: {kind: NodeFault, metadata: {name: bad}, spec: {action: isolate, duration: 5s}}
  says: [write one of nodes]
- name: a node fault with two aims
  resource: {kind: NodeFault, metadata: {name: bad}, spec: {<<: *clock, action: isolate, nodes: [worker]}}
  says: [write one of nodes]
- name: the node of a member without its system
  resource: {kind: NodeFault, metadata: {name: bad}, spec: {action: drain, target: {role: leader}, duration: 5s}}
  says: [write spec.selector]
- name: a node fault with a limit on members, but no system whose members it could count
  resource: {kind: NodeFault, metadata: {name: bad}, spec: {action: drain, nodes: [a], maxAffected: 1, duration: 5s}}
  says: [maxAffected, write spec.selector]
- name: a node fault that follows
  resource:
    kind: NodeFault
    metadata: {name: bad}
    spec: {<<: *clock, action: powerOff, target: {role: leader, follow: true}}
  says: [leave follow out]
- name: the busiest node
  resource: {kind: NodeFault, metadata: {name: bad}, spec: {<<: *clock, action: isolate, mode: busiest}}
  says: [mode counts nodes]
- name: a workload without a client
  resource:
    kind: LoadTest
    metadata: {name: bad}
    spec: {system: {kind: ExistingSystem, name: nats}, workload: set}
  says: [a workload needs a client]
- name: a system that speaks client without a port
  resource:
    kind: ExistingSystem
    metadata: {name: bad}
    spec: {selector: {matchLabels: {app: nats}}, speaks: client}
  says: [needs the pods' port]
- name: an HTTP fault without an effect
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, port: 8080}}
  says: [needs an effect]
- name: a reset with an answer
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, reset: true, statusCode: 503}}
  says: [write reset alone]
- name: a patch of a body that is replaced
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, patch: '{}', body: gone}}
  says: [write only one]
- name: an HTTP fault on no request
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, percent: 0}}
  says: [a share above 0]
- name: a port number in quotes
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, port: "8080"}}
  says: [without quotes]
- name: a port beyond the last
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, port: 70000}}
  says: [1 to 65535]
- name: a gRPC status that does not exist
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, grpcStatus: Unavailable}}
  says: [14 or UNAVAILABLE]
- name: a path without its slash
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, match: {path: charge}}}
  says: [begins with /]
- name: a method in lower case
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, match: {method: post}}}
  says: [in capitals]
- name: callers that are nobody
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, statusCode: 503, callers: {}}}
  says: [callers names nobody]
- name: an answer before its request
  resource: {kind: HttpFault, metadata: {name: bad}, spec: {<<: *clock, delay: {time: 1s, jitter: 2s}}}
  says: [at most the time]
