# Each entry is a kind of object, and the fields of the lab's resources that name one. The paths through `systems/spec`
# and `timeline/fault/spec` lead into the manifests that a Scenario contains.
nameReference:
  - group: faultlab.dev
    kind: RaftCluster
    fieldSpecs: &system
      - {group: faultlab.dev, path: spec/system/name}
      - {group: faultlab.dev, path: spec/selector/system/name}
      - {group: faultlab.dev, path: spec/load/system/name}
      - {group: faultlab.dev, path: spec/timeline/fault/spec/selector/system/name}
  - {group: faultlab.dev, kind: LockComparison, fieldSpecs: *system}
  - {group: faultlab.dev, kind: ShardedStore, fieldSpecs: *system}
  - {group: faultlab.dev, kind: ByzantineGroup, fieldSpecs: *system}
  - {group: faultlab.dev, kind: ExistingSystem, fieldSpecs: *system}
  - {group: faultlab.dev, kind: MultiLeaderStore, fieldSpecs: *system}
  - {group: faultlab.dev, kind: OrderProcessing, fieldSpecs: *system}
  - {group: faultlab.dev, kind: PaxosGroup, fieldSpecs: *system}
  - {group: faultlab.dev, kind: QuorumStore, fieldSpecs: *system}
  - {group: faultlab.dev, kind: ReplicatedStore, fieldSpecs: *system}
  - group: faultlab.dev
    kind: LoadTest
    fieldSpecs:
      - {group: faultlab.dev, path: spec/topology/loads}
      - {group: faultlab.dev, path: spec/timeline/fault/spec/topology/loads}
  - version: v1
    kind: Secret
    fieldSpecs:
      - {group: faultlab.dev, path: spec/clientAuth/secretName}
      - {group: faultlab.dev, path: spec/credentials/secretName}
      - {group: faultlab.dev, path: spec/tls/caSecret/name}
      - {group: faultlab.dev, path: spec/client/secrets/name}
      - {group: faultlab.dev, path: spec/locustfile/secrets/name}
      - {group: faultlab.dev, path: spec/load/clientAuth/secretName}
      - {group: faultlab.dev, path: spec/load/client/secrets/name}
      - {group: faultlab.dev, path: spec/load/locustfile/secrets/name}
      - {group: faultlab.dev, path: spec/systems/spec/clientAuth/secretName}
      - {group: faultlab.dev, path: spec/systems/spec/credentials/secretName}
      - {group: faultlab.dev, path: spec/systems/spec/tls/caSecret/name}
      - {group: faultlab.dev, path: spec/changes/spec/clientAuth/secretName}
      - {group: faultlab.dev, path: spec/changes/spec/credentials/secretName}
      - {group: faultlab.dev, path: spec/changes/spec/tls/caSecret/name}
  - version: v1
    kind: ConfigMap
    fieldSpecs:
      - {group: faultlab.dev, path: spec/backends/lockClass/configMap/name}
      - {group: faultlab.dev, path: spec/systems/spec/backends/lockClass/configMap/name}
      - {group: faultlab.dev, path: spec/changes/spec/backends/lockClass/configMap/name}
      - {group: faultlab.dev, path: spec/client/configMap/name}
      - {group: faultlab.dev, path: spec/locustfile/configMap/name}
      - {group: faultlab.dev, path: spec/load/client/configMap/name}
      - {group: faultlab.dev, path: spec/load/locustfile/configMap/name}
  - version: v1
    kind: Service
    fieldSpecs:
      - {group: faultlab.dev, path: spec/service/name}
      - {group: faultlab.dev, path: spec/systems/spec/service/name}
      - {group: faultlab.dev, path: spec/changes/spec/service/name}
  - group: storage.k8s.io
    kind: StorageClass
    fieldSpecs:
      - {group: faultlab.dev, path: spec/storage/storageClassName}
      - {group: faultlab.dev, path: spec/systems/spec/storage/storageClassName}
      - {group: faultlab.dev, path: spec/changes/spec/storage/storageClassName}
