# Scenarios that an API server stores, because it knows too little of them, and what it says when the operator tries
# what they would create.
- name: an even cluster inside a scenario
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 4}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable}]
  says: [replicas must be odd]
- name: an unknown role inside a scenario
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline:
        - at: 1s
          fault: {kind: NetworkPartition, spec: {topology: {type: isolate, with: {role: king}}, duration: 5s}}
      expect: [{check: linearizable}]
  says: ["spec.topology.with.role", leader]
- name: a field of a system that is not known
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {replica: 3}}]
      load: {system: {kind: RaftCluster, name: demo}}
      expect: [{check: linearizable}]
  says: [unknown field, spec.replica]
- name: a fault without an end
  resource:
    kind: Scenario
    metadata: {name: bad}
    spec:
      systems: [{kind: RaftCluster, metadata: {name: demo}}]
      load: {system: {kind: RaftCluster, name: demo}}
      timeline: [{at: 1s, fault: {kind: NetworkPartition, spec: {topology: {type: halves}}}}]
      expect: [{check: linearizable}]
  says: [spec.duration, Required]
