# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: scenarios.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: Scenario
    listKind: ScenarioList
    plural: scenarios
    singular: scenario
    shortNames:
    - scn
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Systems under load and faults, run once to a verdict.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: 'One experiment. Immutable: a scenario runs once.'
            properties:
              title:
                default: ''
                description: One line about what happens.
                maxLength: 200
                type: string
              description:
                default: ''
                description: What the scenario shows, at more length than the title.
                maxLength: 4096
                type: string
              systems:
                default: []
                description: Whole manifests; created, owned and removed by the scenario. Load and faults
                  may also name existing systems, which are used and left running.
                items:
                  description: 'A whole manifest, which the scenario creates and owns: of a system, or
                    of what a system consists of.'
                  properties:
                    apiVersion:
                      default: faultlab.dev/v1alpha1
                      description: Needed only for Kubernetes' own kinds, such as apps/v1 for a Deployment.
                      enum:
                      - faultlab.dev/v1alpha1
                      - apps/v1
                      - v1
                      - policy/v1
                      type: string
                    kind:
                      description: One of the lab's systems, or one of Kubernetes' own kinds that a system
                        consists of.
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
                      - StatefulSet
                      - Deployment
                      - Service
                      - ConfigMap
                      - PodDisruptionBudget
                      type: string
                    metadata:
                      description: Metadata of a manifest inside a scenario; the namespace is the scenario's.
                      properties:
                        name:
                          description: The resource's name, by which `load` and faults refer to it.
                          maxLength: 52
                          type: string
                          x-kubernetes-validations:
                          - message: 'a system''s name is also its Service''s name: write lowercase letters,
                              digits and ''-'', beginning with a letter, such as demo or demo-2'
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                        labels:
                          additionalProperties:
                            maxLength: 63
                            type: string
                          maxProperties: 16
                          type: object
                          description: Labels of the resource.
                        annotations:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          maxProperties: 16
                          type: object
                          description: Annotations of the resource.
                      required:
                      - name
                      type: object
                    spec:
                      description: The spec of the manifest's kind, with all fields of that kind; validated
                        before the run begins.
                      properties:
                        replicas:
                          type: integer
                          description: The number of members or pods, for kinds that have this field.
                          format: int64
                        reads:
                          maxLength: 32
                          type: string
                          description: The read mode, for kinds that have this field.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      default: {}
                    data:
                      additionalProperties:
                        maxLength: 65536
                        type: string
                      maxProperties: 16
                      type: object
                      description: 'For a ConfigMap: its files or values, by key.'
                  required:
                  - kind
                  - metadata
                  type: object
                  x-kubernetes-validations:
                  - message: 'apiVersion and kind do not belong together: write apps/v1 for StatefulSet
                      and Deployment, v1 for Service and ConfigMap, policy/v1 for PodDisruptionBudget,
                      and for the lab''s own kinds faultlab.dev/v1alpha1'
                    rule: 'self.apiVersion == (self.kind in {''StatefulSet'': ''apps/v1'', ''Deployment'':
                      ''apps/v1'', ''Service'': ''v1'', ''ConfigMap'': ''v1'', ''PodDisruptionBudget'':
                      ''policy/v1''} ? {''StatefulSet'': ''apps/v1'', ''Deployment'': ''apps/v1'', ''Service'':
                      ''v1'', ''ConfigMap'': ''v1'', ''PodDisruptionBudget'': ''policy/v1''}[self.kind]
                      : ''faultlab.dev/v1alpha1'')'
                maxItems: 8
                type: array
              load:
                description: 'The clients: which system they use, how many they are and what they send.
                  Needed unless a system''s members write a history by themselves, as clients of locks
                  do.'
                properties:
                  system:
                    description: A system in the same namespace.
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
                  locustfile:
                    description: Your own Locust file, for a system that speaks http or tcp, or a store
                      of the lab's that redis-py can use. Without one, each user of a service asks for
                      /, or connects and hangs up.
                    properties:
                      inline:
                        maxLength: 131072
                        minLength: 1
                        type: string
                        description: The file's text.
                      configMap:
                        description: One key of a ConfigMap. Its other keys lie beside the file, as modules
                          and as data.
                        properties:
                          name:
                            description: A ConfigMap in this namespace.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: write the name of a ConfigMap in this namespace, such as shop-load
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          key:
                            default: locustfile.py
                            description: The key with the Locust file.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: write a key of the ConfigMap, such as locustfile.py
                              rule: self.matches('^[A-Za-z0-9_][-A-Za-z0-9_.]*$')
                        required:
                        - name
                        type: object
                      files:
                        additionalProperties:
                          maxLength: 786432
                          type: string
                        maxProperties: 1000
                        type: object
                        description: 'Text files by path, such as common/paths.py, data/users.csv or locust.conf.
                          With packedFiles: 1,000 files, 768 KiB packed and 32 MiB unpacked.'
                      packedFiles:
                        additionalProperties:
                          maxLength: 786432
                          type: string
                        maxProperties: 1000
                        type: object
                        description: Binary and large files by path, each as `gzip < FILE | base64` prints
                          it.
                      leftBehind:
                        maxLength: 49152
                        type: string
                        description: 'Written by `faultlab run --locustfile`: the names of the files around
                          the Locust file that were not sent, packed like packedFiles. If the load asks
                          for one, the run is Inconclusive.'
                      path:
                        maxLength: 255
                        type: string
                        x-kubernetes-validations:
                        - message: write a path within the load's folder, such as load/shop.py
                          rule: self.matches('^[^/\\n][^\\n]*$')
                        description: The Locust file's path among the files; locustfile.py when left out.
                          Its text is inline, or else one of them.
                      workingDirectory:
                        maxLength: 255
                        type: string
                        x-kubernetes-validations:
                        - message: write a path within the load's folder, such as load/shop.py
                          rule: self.matches('^[^/\\n][^\\n]*$')
                        description: The folder among the files in which Locust runs; their root when
                          left out.
                      settings:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        maxProperties: 64
                        type: object
                        description: 'Locust''s settings by name, as in locust.conf. These apply: tags,
                          exclude-tags, config-users, equal-weights, loglevel, profile, otel and the file''s
                          own arguments. The others, such as host and run-time, are set aside. Settings
                          come from `~/.locust.conf`, locust.conf, `[tool.locust]` in pyproject.toml,
                          this field and the `LOCUST_*` variables of env. A later one wins, and so does
                          the working directory over the Locust file''s folder.'
                      requirements:
                        items:
                          maxLength: 200
                          type: string
                          x-kubernetes-validations:
                          - message: write a package as pip names it, such as faker or faker==37.1.0
                            rule: self.matches('^[A-Za-z0-9][^@\\n]*$')
                        maxItems: 64
                        type: array
                        description: The packages that it imports. pip installs them when the load starts,
                          unless the image has them all.
                      env:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        maxProperties: 64
                        type: object
                        description: Environment variables for the file, as plain values by name.
                      secrets:
                        items:
                          description: A Secret whose keys become variables, or one of its keys.
                          properties:
                            name:
                              description: 'A Secret in this namespace with the label `faultlab.dev/load:
                                enabled`.'
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: write the name of a Secret in this namespace, such as demo-users
                                rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            key:
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: write a key of the Secret, such as token
                                rule: self.matches('^[-._a-zA-Z0-9]+$')
                              description: The key to take; all keys when left out.
                            variable:
                              maxLength: 128
                              type: string
                              x-kubernetes-validations:
                              - message: write a variable's name, such as API_TOKEN
                                rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                              description: The name of that key's variable; the key's own name when left
                                out.
                          required:
                          - name
                          type: object
                          x-kubernetes-validations:
                          - message: 'a variable takes one key of the Secret: write key too'
                            rule: has(self.key) || !has(self.variable)
                        maxItems: 32
                        type: array
                        description: Environment variables from Secrets, read once when the load starts.
                          A later entry wins over an earlier one, and all win over env. `LOCUST_API_TOKEN`
                          also sets the file's own argument `--api-token`, and `PIP_INDEX_URL` replaces
                          indexUrl.
                      indexUrl:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: write a URL such as https://pypi.example.com/simple
                          rule: self.matches('^https?://[^ \\n]+$')
                        description: The package index; PyPI when left out. For one with a login, take
                          `PIP_INDEX_URL` from secrets.
                      image:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                          rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                        description: 'The load pod''s image: one that you built FROM the lab''s, with
                          your packages.'
                    type: object
                    x-kubernetes-validations:
                    - message: 'a locustfile has one source: write either inline or configMap: {name:
                        NAME}, put it among the files, or use `faultlab run --locustfile FILE`'
                      rule: 'has(self.inline) ? !has(self.configMap) : (has(self.configMap) || has(self.files)
                        || has(self.packedFiles))'
                  client:
                    description: 'For a system that speaks client: a Python file with your class `Client`,
                      which has the methods of

                      the load''s `workload`. `faultlab run --client FILE` fills in the files.'
                    properties:
                      inline:
                        maxLength: 131072
                        minLength: 1
                        type: string
                        description: The file's text.
                      configMap:
                        description: One key of a ConfigMap. Its other keys lie beside the file, as modules
                          and as data.
                        properties:
                          name:
                            description: A ConfigMap in this namespace.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: write the name of a ConfigMap in this namespace, such as shop-load
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          key:
                            default: client.py
                            description: The key with your class.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: write a key of the ConfigMap, such as locustfile.py
                              rule: self.matches('^[A-Za-z0-9_][-A-Za-z0-9_.]*$')
                        required:
                        - name
                        type: object
                      files:
                        additionalProperties:
                          maxLength: 786432
                          type: string
                        maxProperties: 1000
                        type: object
                        description: 'Text files by path, such as modules. With packedFiles: 1,000 files,
                          768 KiB packed and 32 MiB unpacked.'
                      packedFiles:
                        additionalProperties:
                          maxLength: 786432
                          type: string
                        maxProperties: 1000
                        type: object
                        description: Binary and large files by path, each as `gzip < FILE | base64` prints
                          it.
                      path:
                        maxLength: 255
                        type: string
                        x-kubernetes-validations:
                        - message: write a path within the load's folder, such as load/shop.py
                          rule: self.matches('^[^/\\n][^\\n]*$')
                        description: The client's path among the files; client.py when left out. Its text
                          is inline, or else one of them.
                      workingDirectory:
                        maxLength: 255
                        type: string
                        x-kubernetes-validations:
                        - message: write a path within the load's folder, such as load/shop.py
                          rule: self.matches('^[^/\\n][^\\n]*$')
                        description: The folder among the files in which it runs; their root when left
                          out.
                      requirements:
                        items:
                          maxLength: 200
                          type: string
                          x-kubernetes-validations:
                          - message: write a package as pip names it, such as faker or faker==37.1.0
                            rule: self.matches('^[A-Za-z0-9][^@\\n]*$')
                        maxItems: 64
                        type: array
                        description: The packages that it imports, such as the store's driver. pip installs
                          them before the clients start, unless the image has them all.
                      env:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        maxProperties: 64
                        type: object
                        description: Environment variables, as plain values by name.
                      indexUrl:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: write a URL such as https://pypi.example.com/simple
                          rule: self.matches('^https?://[^ \\n]+$')
                        description: The package index; PyPI when left out.
                      image:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                          rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                        description: 'The pod''s image: one that you built FROM the lab''s, with your
                          packages.'
                      secrets:
                        items:
                          description: A Secret whose keys become variables, or one of its keys.
                          properties:
                            name:
                              description: 'A Secret in this namespace with the label `faultlab.dev/load:
                                enabled`.'
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: write the name of a Secret in this namespace, such as demo-users
                                rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            key:
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: write a key of the Secret, such as token
                                rule: self.matches('^[-._a-zA-Z0-9]+$')
                              description: The key to take; all keys when left out.
                            variable:
                              maxLength: 128
                              type: string
                              x-kubernetes-validations:
                              - message: write a variable's name, such as API_TOKEN
                                rule: self.matches('^[A-Za-z_][A-Za-z0-9_]*$')
                              description: The name of that key's variable; the key's own name when left
                                out.
                          required:
                          - name
                          type: object
                          x-kubernetes-validations:
                          - message: 'a variable takes one key of the Secret: write key too'
                            rule: has(self.key) || !has(self.variable)
                        maxItems: 32
                        type: array
                        description: Environment variables from Secrets, read once when the load starts.
                          They win over env, and `PIP_INDEX_URL` replaces indexUrl.
                      setupTimeout:
                        default: 1m
                        description: How long `setup` and a first write and read are repeated before the
                          load fails.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      finalReadTimeout:
                        default: 30s
                        description: How long the final reads are repeated while an acknowledged write
                          is missing.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    type: object
                    x-kubernetes-validations:
                    - message: 'a client has one source: use `faultlab run --client FILE`, or write either
                        inline or configMap: {name: NAME}, or put it among the files'
                      rule: 'has(self.inline) ? !has(self.configMap) : (has(self.configMap) || has(self.files)
                        || has(self.packedFiles))'
                    - message: 'setupTimeout must be at least 1s and at most 10m: write for example setupTimeout:
                        1m'
                      rule: '!self.setupTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || (duration(self.setupTimeout) >= duration(''1s'') && duration(self.setupTimeout)
                        <= duration(''10m''))'
                    - message: 'finalReadTimeout must be at least 1s and at most 10m: write for example
                        finalReadTimeout: 1m'
                      rule: '!self.finalReadTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || (duration(self.finalReadTimeout) >= duration(''1s'') && duration(self.finalReadTimeout)
                        <= duration(''10m''))'
                  workload:
                    enum:
                    - set
                    - register
                    - queue
                    - log
                    - list-append
                    type: string
                    description: 'For your own client: its operations and their checks. Without a `mix`,
                      the workload''s own applies.'
                  users:
                    default: 20
                    description: Concurrent clients, at most 2000 for each process. User i is pinned to
                      member i modulo their number, so that every side of a partition has clients.
                    maximum: 200000
                    minimum: 1
                    type: integer
                    format: int64
                  workers:
                    default: 1
                    description: Processes in each pod. All share the users and the rate evenly.
                    maximum: 16
                    minimum: 1
                    type: integer
                    format: int64
                  workerPods:
                    minimum: 1
                    type: integer
                    description: Pods that run the users, with at most 100 processes together. The load's
                      first pod is then only Locust's master. `kubectl scale` sets this. When left out,
                      one pod does all.
                    format: int64
                  arrival:
                    description: When operations start.
                    properties:
                      mode:
                        default: closedLoop
                        description: 'closedLoop: each user sends its next operation when the last was
                          answered. constantRate: operations start on a schedule that slow replies do
                          not delay, and latency counts from there.'
                        enum:
                        - closedLoop
                        - constantRate
                        type: string
                      operationsPerSecond:
                        maximum: 100000
                        minimum: 1
                        type: number
                        description: The rate of all users together; for constantRate.
                    type: object
                    x-kubernetes-validations:
                    - message: 'constantRate needs a rate: write for example arrival: {mode: constantRate,
                        operationsPerSecond: 400}'
                      rule: self.mode != 'constantRate' || has(self.operationsPerSecond)
                    - message: 'closedLoop has no rate of its own: write mode: constantRate, or leave
                        operationsPerSecond out'
                      rule: self.mode != 'closedLoop' || !has(self.operationsPerSecond)
                    default:
                      mode: closedLoop
                  mix:
                    description: Relative weights of the operations. When left out, half are reads. The
                      others are appends, which overwrite nothing, if the store has lists, the load is
                      recorded, and `keys` sets no more than `count`. Otherwise, and with `findLimit`,
                      they are writes.
                    properties:
                      read:
                        default: 50
                        description: Reads a key.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      write:
                        default: 50
                        description: Writes a value to a register.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      cas:
                        default: 0
                        description: Compare and set.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      append:
                        default: 0
                        description: Appends a value to a list.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      incr:
                        default: 0
                        description: Adds one to a counter.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      propose:
                        default: 0
                        description: Proposes a value for the one decision.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      delete:
                        default: 0
                        description: Deletes a register.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      update:
                        default: 0
                        description: Writes a key with siblings, replacing the values last read.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      txn:
                        default: 0
                        description: A transaction that reads and writes several keys.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      order:
                        default: 0
                        description: A shop's customer places an order.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      cancel:
                        default: 0
                        description: She cancels one of her orders.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int64
                      add:
                        maximum: 1000
                        minimum: 0
                        type: integer
                        description: 'For the workload set: adds a value. 98 when left out.'
                        format: int64
                      enqueue:
                        maximum: 1000
                        minimum: 0
                        type: integer
                        description: 'For the workload queue: publishes a message. 55 when left out.'
                        format: int64
                      dequeue:
                        maximum: 1000
                        minimum: 0
                        type: integer
                        description: 'For the workload queue: takes a message. 45 when left out.'
                        format: int64
                      send:
                        maximum: 1000
                        minimum: 0
                        type: integer
                        description: 'For the workload log: appends a message. 70 when left out.'
                        format: int64
                      poll:
                        maximum: 1000
                        minimum: 0
                        type: integer
                        description: 'For the workload log: reads from an offset on. 30 when left out.'
                        format: int64
                    type: object
                    x-kubernetes-validations:
                    - message: 'a mix of nothing is no load: write for example mix: {read: 50, write:
                        35, cas: 15}'
                      rule: self.read + self.write + self.cas + self.append + self.incr + self.propose
                        + self.delete + self.update + self.txn + self.order + self.cancel > 0 || has(self.add)
                        || has(self.enqueue) || has(self.send)
                  keys:
                    description: Which keys are used, and how often each. Each load has keys of its own.
                    properties:
                      count:
                        default: 50
                        description: 'The number of keys. For sequential: the sequence wraps around after
                          this many.'
                        maximum: 100000
                        minimum: 1
                        type: integer
                        format: int64
                      distribution:
                        default: uniform
                        description: 'uniform: all keys alike. zipfian: a few often, most of them rarely,
                          as words in a text. hotspot: hotKeys get a part of all operations, or one key
                          does, as a celebrity. moving: a hotspot that goes to other keys after a while.
                          latest: all are written alike, and reads favour what was written last, as in
                          a news feed. sequential: each write takes the next new key, as a database gives
                          ids, and reads go to any of those before it.'
                        enum:
                        - uniform
                        - zipfian
                        - hotspot
                        - moving
                        - latest
                        - sequential
                        type: string
                      exponent:
                        default: 0.99
                        description: 'For zipfian and latest: the higher, the more skewed.'
                        maximum: 5
                        minimum: 0.01
                        type: number
                      hotKeys:
                        maximum: 100000
                        minimum: 1
                        type: integer
                        description: 'For hotspot and moving: how many keys are hot at a time, neighbours
                          in their order. 1 when left out.'
                        format: int64
                      firstHotKey:
                        maximum: 100000
                        minimum: 0
                        type: integer
                        description: 'For hotspot and moving: the number of the first hot key. Change
                          it to move the hot spot. 0 when left out.'
                        format: int64
                      hotReads:
                        maximum: 1
                        minimum: 0
                        type: number
                        description: 'For hotspot and moving: the share of reads that goes to the hot
                          keys. The rest is spread evenly over all keys. 0.5 when left out.'
                      hotWrites:
                        maximum: 1
                        minimum: 0
                        type: number
                        description: 'For hotspot and moving: the share of writes, and of whatever else
                          changes keys, that goes to the hot keys. The rest is spread evenly over all
                          keys. 0.5 when left out.'
                      moveEvery:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: 'For moving: how long the same keys are hot. 10s when left out.'
                      valueBytes:
                        maximum: 1000000
                        minimum: 1
                        type: integer
                        description: Pads the values of write and cas to this size. The history omits
                          the padding.
                        format: int64
                      hotItems:
                        maximum: 9
                        minimum: 1
                        type: integer
                        description: 'For a shop: customers order only so many of its nine items.'
                        format: int64
                      ordered:
                        type: boolean
                        description: Name the keys so that they sort in the order of their numbers (k000007-ID,
                          not ID-k7), for stores that keep neighbours together. hotspot, moving and latest
                          always do, and sequential with the number at the end (ID-k000007).
                      prefix:
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: write lower-case letters, digits and -, as in shop
                          rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                        description: The ID in the keys' names, so that you know them beforehand. The
                          load overwrites keys of these names. A Scenario takes it only for one of the
                          lab's systems that it creates itself.
                    type: object
                    x-kubernetes-validations:
                    - message: 'there are more hot keys than keys: write hotKeys no greater than count'
                      rule: '!has(self.hotKeys) || self.hotKeys <= self.count'
                    - message: 'keys are numbered from 0: write a firstHotKey less than count'
                      rule: '!has(self.firstHotKey) || self.firstHotKey < self.count'
                    - message: 'sequential makes a new key with each write, and all are read again in
                        the end: write for how many there is room, from 1000 to 20000, for example count:
                        20000'
                      rule: self.distribution != 'sequential' || (self.count >= 1000 && self.count <=
                        20000)
                    - message: 'the hot spot moves too fast to be followed: write at least moveEvery:
                        100ms'
                      rule: '!has(self.moveEvery) || !self.moveEvery.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.moveEvery) >= duration(''100ms'')'
                    default:
                      count: 50
                      distribution: uniform
                      exponent: 0.99
                  transactions:
                    description: 'For PostgreSQL: makes `txn` and `read` of the mix transactions that
                      read lists and append to them.'
                    properties:
                      isolation:
                        default: readCommitted
                        description: PostgreSQL's isolation level.
                        enum:
                        - readCommitted
                        - repeatableRead
                        - serializable
                        type: string
                      pattern:
                        default: random
                        description: 'random: two to four reads and appends. deposits: read an account,
                          and write it back with one more entry. transfers: append a debit and a credit,
                          while reads audit both. onCall: a doctor goes off call if the other one has
                          not. independent: append to one of eight lists, while reads take all eight in
                          one statement.'
                        enum:
                        - random
                        - deposits
                        - transfers
                        - onCall
                        - independent
                        type: string
                      pause:
                        default: 0s
                        description: The client waits this long before a transaction's last statement,
                          so that others overlap with it.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      forUpdate:
                        default: false
                        description: A transaction that may write reads with SELECT ... FOR UPDATE.
                        type: boolean
                      readEverywhere:
                        default: false
                        description: Each client sends every second read-only transaction to a replica.
                        type: boolean
                      mixedDurability:
                        default: false
                        description: Each client commits every second writing transaction with synchronous_commit
                          = off, so without waiting for the disk or a replica. A crash or a failover can
                          lose those.
                        type: boolean
                    type: object
                  roam:
                    default: false
                    description: Each user sends each operation to the next member, as behind a load balancer.
                      This exposes violations of session guarantees that a pinned user never sees.
                    type: boolean
                  fixedMap:
                    type: boolean
                    description: 'For a sharded store: clients route by their first slot map, and neither
                      follow redirects nor retry. Keys that move become unavailable to them.'
                  operationTimeout:
                    default: 1s
                    description: How long to wait for an answer, each time that an operation is sent.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  reconnectEvery:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: 'For a service: the users replace a connection before it gets older than
                      this, between two requests, as a stream of new users would. With 0s each request
                      has its own. It applies to the default users, HttpUser, FastHttpUser and `requests`,
                      and not to other clients, such as gRPC''s or a WebSocket. By default, connections
                      are kept.'
                  connectionProbe:
                    type: boolean
                    description: 'For a service, in a Scenario: five times a second, open a connection
                      to the Service and close it, to see whether a new user could get in. By default
                      it is on only for HTTP, because other servers may ban a host for that, as MySQL
                      does.'
                  retries:
                    default: true
                    description: Send a write whose outcome is unknown again, at other members too, for
                      up to three seconds. Otherwise its outcome counts as unknown at once.
                    type: boolean
                  sessions:
                    default: true
                    description: 'Send writes within a session and under a number, so that one sent again
                      is applied once. Without sessions retries apply some writes twice, which the checks
                      of a Scenario find. Stores that the lab did not make have none: there no write is
                      sent again.'
                    type: boolean
                  reads:
                    default: linearizable
                    description: 'The read mode for etcd and PostgreSQL, yours or the lab''s. linearizable:
                      reads see every write that was acknowledged before them. serializable: any member
                      answers from its local state. The lab''s other systems set their read mode in their
                      own spec.'
                    enum:
                    - linearizable
                    - serializable
                    type: string
                  clientAuth:
                    description: The clients' login, if the system requires one; defaults to the user
                      that the system names, if any. A locustfile or a client gets it as `FAULTLAB_USERNAME`
                      and `FAULTLAB_PASSWORD`.
                    properties:
                      secretName:
                        description: 'A Secret in this namespace with the keys `username` and `password`,
                          and the label `faultlab.dev/load: enabled`.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: write the name of a Secret in this namespace, such as demo-users
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    required:
                    - secretName
                    type: object
                  shape:
                    description: 'Steps, spikes or waves instead of an even load. They multiply the rate
                      if it is constant, otherwise the

                      users; a simulation needs a constant rate. In a Scenario they begin with its timeline.'
                    properties:
                      steps:
                        items:
                          description: One step.
                          properties:
                            times:
                              description: The load's multiplier.
                              maximum: 50
                              minimum: 0
                              type: number
                            duration:
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                              - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                  or 1m30s
                                rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                              description: Until the next step; only the last step may omit it.
                          required:
                          - times
                          type: object
                          x-kubernetes-validations:
                          - message: 'a load of nothing proves nothing: write times of at least 0.05'
                            rule: self.times >= 0.05
                          - message: 'a load cannot follow so fast: write at least duration: 1s'
                            rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                              || duration(self.duration) >= duration(''1s'')'
                        maxItems: 32
                        minItems: 1
                        type: array
                        description: Steps, applied in order.
                      spikes:
                        description: Short, repeated bursts of load.
                        properties:
                          times:
                            description: The load's multiplier during a spike.
                            maximum: 50
                            minimum: 0
                            type: number
                          every:
                            description: From one spike's start to the next; also the delay of the first.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                          duration:
                            description: How long a spike lasts.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        required:
                        - times
                        - every
                        - duration
                        type: object
                        x-kubernetes-validations:
                        - message: 'a load of nothing proves nothing: write times of at least 0.05'
                          rule: self.times >= 0.05
                        - message: 'a load cannot follow so fast: write at least duration: 1s'
                          rule: '!has(self.duration) || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                            || duration(self.duration) >= duration(''1s'')'
                        - message: 'a spike must end before the next one begins: write a duration shorter
                            than every'
                          rule: '!self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                            !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.duration)
                            < duration(self.every)'
                      waves:
                        description: Load that rises and falls smoothly, like day and night.
                        properties:
                          times:
                            description: The load's multiplier at the crest; below 1 it is a trough.
                            maximum: 50
                            minimum: 0
                            type: number
                          every:
                            description: The period of one wave.
                            maxLength: 16
                            type: string
                            x-kubernetes-validations:
                            - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                or 1m30s
                              rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        required:
                        - times
                        - every
                        type: object
                        x-kubernetes-validations:
                        - message: 'a load of nothing proves nothing: write times of at least 0.05'
                          rule: self.times >= 0.05
                        - message: 'a load cannot follow so fast: write at least every: 4s'
                          rule: '!has(self.every) || !self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                            || duration(self.every) >= duration(''4s'')'
                    type: object
                    x-kubernetes-validations:
                    - message: 'a load has one shape: write one of steps, spikes and waves, for example
                        spikes: {times: 5, every: 30s, duration: 3s}'
                      rule: '(has(self.steps) ? 1 : 0) + (has(self.spikes) ? 1 : 0) + (has(self.waves)
                        ? 1 : 0) == 1'
                    - message: 'no step can follow an endless one: write a duration for each step but
                        the last'
                      rule: '!has(self.steps) || self.steps.filter(s, !has(s.duration)).size() == 0 ||
                        (self.steps.filter(s, !has(s.duration)).size() == 1 && !has(self.steps[self.steps.size()
                        - 1].duration))'
                  stop:
                    description: 'The load ends at the first of these that is met; else it goes on until
                      it is deleted. In a Scenario

                      this counts from the end of the warm-up. Active faults are then healed, the rest
                      are skipped, and the run

                      is judged. It is Inconclusive if no fault had begun.'
                    properties:
                      after:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: This long after its first answer.
                      operations:
                        maximum: 1000000000
                        minimum: 1
                        type: integer
                        description: This many operations have completed, whatever their outcome.
                        format: int64
                      errorRate:
                        maximum: 1
                        minimum: 0.001
                        type: number
                        description: This share of the operations of the last three seconds failed, or
                          had an unknown outcome.
                      p99:
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                        description: One in a hundred operations of the last three seconds took at least
                          this long.
                      longFork:
                        type: boolean
                        description: Two reads saw two commits in opposite orders.
                    type: object
                    x-kubernetes-validations:
                    - message: 'nothing would ever end this load: write for example stop: {after: 5m,
                        errorRate: 0.2}'
                      rule: has(self.after) || has(self.operations) || has(self.errorRate) || has(self.p99)
                        || (has(self.longFork) && self.longFork)
                    - message: 'the load would be over before it began: write at least after: 1s'
                      rule: '!has(self.after) || !self.after.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.after) >= duration(''1s'')'
                    - message: 'every load would end at once: write at least p99: 1ms'
                      rule: '!has(self.p99) || !self.p99.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.p99) >= duration(''1ms'')'
                  findLimit:
                    description: 'Searches for the highest rate that keeps a bound on latency and errors,
                      and then ends the load. The

                      search begins at the rate of `arrival`, or else at 100 operations per second. In
                      a Scenario it begins with

                      the timeline, and its time does not count against `timeout`.'
                    properties:
                      p99:
                        description: 99 of 100 operations must be answered within this time, counted from
                          when each was due.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      errorRate:
                        default: 0.01
                        description: At most this share of the operations may fail, have an unknown outcome
                          or be missed.
                        maximum: 1
                        minimum: 0
                        type: number
                      stepDuration:
                        default: 3s
                        description: How long each rate is measured.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      maxRate:
                        default: 100000
                        description: The search offers no more operations per second than this.
                        maximum: 100000
                        minimum: 1
                        type: integer
                        format: int64
                    required:
                    - p99
                    type: object
                    x-kubernetes-validations:
                    - message: 'p99 is out of range: write at least 1ms and at most 10s'
                      rule: '!self.p99.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.p99)
                        >= duration(''1ms'') && duration(self.p99) <= duration(''10s''))'
                    - message: 'stepDuration is out of range: write at least 2s and at most 5m'
                      rule: '!self.stepDuration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || (duration(self.stepDuration) >= duration(''2s'') && duration(self.stepDuration)
                        <= duration(''5m''))'
                  convergeFor:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: After the load, wait this long and then read every key at every member.
                      A Scenario that checks eventual consistency defaults to 2s.
                  record:
                    default: true
                    description: Keep every operation in the history that is checked. Such a load runs
                      once. With false, a LoadTest is a standing load, which gets a new pod when it loses
                      one.
                    type: boolean
                  seed:
                    maximum: 9007199254740991
                    minimum: 0
                    type: integer
                    description: Seeds keys, values and the order of operations.
                    format: int64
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
                    description: 'Requests and limits of one container, as in a pod''s spec. Either one
                      that is left out keeps the lab''s

                      own, which depends on the container.'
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
                    type: object
                required:
                - system
                type: object
                x-kubernetes-validations:
                - message: 'this kind of system brings its own Locust users, and takes no other load:
                    leave this load out, and write their number in the system''s spec.clients'
                  rule: '!(self.system.kind in [''LockComparison''])'
                - message: 'one master can serve at most 100 processes, and this load has workers times
                    workerPods: write fewer of either'
                  rule: 'self.workers * (has(self.workerPods) ? self.workerPods : 1) <= 100'
                - message: 'a worker without a user does nothing: write more users, or fewer workers or
                    workerPods'
                  rule: 'self.workers * (has(self.workerPods) ? self.workerPods : 1) <= self.users'
                - message: 'a process runs at most 2000 users: write fewer users, or more workers or workerPods'
                  rule: 'self.users <= 2000 * self.workers * (has(self.workerPods) ? self.workerPods :
                    1)'
                - message: 'operationTimeout must be at least 10ms and at most 10s: write for example
                    operationTimeout: 1s'
                  rule: '!self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.operationTimeout) >= duration(''10ms'') && duration(self.operationTimeout)
                    <= duration(''10s''))'
                - message: 'convergeFor must be at least 1s and at most 15s: write for example convergeFor:
                    2s'
                  rule: '!has(self.convergeFor) || !self.convergeFor.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || (duration(self.convergeFor) >= duration(''1s'') && duration(self.convergeFor) <=
                    duration(''15s''))'
                - message: 'the shape would need more than 2000 users in a process: write fewer users,
                    lower times, or more workers'
                  rule: '!has(self.shape) || self.arrival.mode == ''constantRate'' || ((!has(self.shape.spikes)
                    || self.shape.spikes.times * double(self.users) <= 2000.0 * double(self.workers *
                    (has(self.workerPods) ? self.workerPods : 1))) && (!has(self.shape.waves) || self.shape.waves.times
                    * double(self.users) <= 2000.0 * double(self.workers * (has(self.workerPods) ? self.workerPods
                    : 1))) && (!has(self.shape.steps) || self.shape.steps.all(s, s.times * double(self.users)
                    <= 2000.0 * double(self.workers * (has(self.workerPods) ? self.workerPods : 1)))))'
                - message: 'findLimit chooses the rate by itself: leave shape out'
                  rule: '!has(self.findLimit) || !has(self.shape)'
                - message: 'findLimit chooses the rate, and a locustfile sets its own pace: leave one
                    of them out'
                  rule: '!has(self.findLimit) || !has(self.locustfile)'
                - message: 'a shop refuses the ids of an earlier load''s orders: leave keys.prefix out'
                  rule: '!has(self.keys.prefix) || !has(self.mix) || self.mix.order == 0'
                - message: 'a locustfile sets its own pace, for example by wait_time = constant_throughput(5):
                    leave arrival out'
                  rule: '!has(self.locustfile) || (self.arrival.mode == ''closedLoop'')'
                - message: 'the weights of a locustfile''s tasks are its mix: leave mix out'
                  rule: '!has(self.locustfile) || (!has(self.mix) || self.mix.read == 50 && self.mix.write
                    == 50 && self.mix.cas + self.mix.append + self.mix.incr + self.mix.propose + self.mix.delete
                    + self.mix.update + self.mix.txn == 0)'
                - message: 'a locustfile chooses what it asks for: leave keys out'
                  rule: '!has(self.locustfile) || (self.keys.count == 50 && self.keys.distribution ==
                    ''uniform'' && !has(self.keys.hotKeys) && !has(self.keys.hotReads) && !has(self.keys.hotWrites)
                    && !has(self.keys.moveEvery) && !has(self.keys.valueBytes) && !has(self.keys.hotItems)
                    && !has(self.keys.ordered) && !has(self.keys.firstHotKey) && !has(self.keys.prefix))'
                - message: 'a locustfile sets its own timeouts, for example by self.client.get(path, timeout=2):
                    leave operationTimeout out'
                  rule: '!has(self.locustfile) || (self.operationTimeout == ''1s'')'
                - message: 'a locustfile brings its own clients, so the settings of the lab''s do not
                    apply: leave roam, fixedMap, retries, sessions, reads and convergeFor out'
                  rule: '!has(self.locustfile) || (!self.roam && !has(self.fixedMap) && self.retries &&
                    self.sessions && self.reads == ''linearizable'' && !has(self.convergeFor))'
                - message: 'a load of transactions has only read and txn: write for example mix: {read:
                    20, write: 0, txn: 80}'
                  rule: '!has(self.transactions) || (has(self.mix) && self.mix.txn > 0 && self.mix.write
                    + self.mix.cas + self.mix.append + self.mix.incr + self.mix.propose + self.mix.delete
                    + self.mix.update + self.mix.order + self.mix.cancel == 0)'
                - message: 'PostgreSQL has no serializable transactions at replicas: leave reads and readEverywhere
                    out, or write isolation: repeatableRead'
                  rule: '!has(self.transactions) || self.transactions.isolation != ''serializable'' ||
                    (self.reads != ''serializable'' && !self.transactions.readEverywhere)'
                - message: 'this load cannot see a long fork: write transactions: {pattern: independent}'
                  rule: '!has(self.stop) || !has(self.stop.longFork) || !self.stop.longFork || (has(self.transactions)
                    && self.transactions.pattern == ''independent'')'
                - message: 'every transaction would time out: write a pause shorter than operationTimeout'
                  rule: '!has(self.transactions) || !self.transactions.pause.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || !self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                    duration(self.transactions.pause) < duration(self.operationTimeout)'
                - message: 'a workload needs a client: use `faultlab run --client FILE`, or write client:
                    {inline: CODE}'
                  rule: '!has(self.workload) || has(self.client)'
                - message: 'a client needs a workload: write workload: with one of set, register, queue,
                    log, list-append'
                  rule: '!has(self.client) || has(self.workload)'
                - message: 'locustfile, transactions, fixedMap, keys.valueBytes, retries and sessions
                    do not apply to your own client: leave them out'
                  rule: '!has(self.client) || !(has(self.locustfile) || has(self.transactions) || has(self.fixedMap)
                    || has(self.keys.valueBytes) || !self.retries || !self.sessions)'
                - message: 'the mix has an operation of another workload: write add, read for set; read,
                    write, cas for register; enqueue, dequeue for queue; send, poll for log; txn, read
                    for list-append'
                  rule: '!has(self.mix) || (!has(self.mix.add) || (has(self.workload) && self.workload
                    == ''set'')) && (!has(self.mix.enqueue) || (has(self.workload) && self.workload ==
                    ''queue'')) && (!has(self.mix.dequeue) || (has(self.workload) && self.workload ==
                    ''queue'')) && (!has(self.mix.send) || (has(self.workload) && self.workload == ''log''))
                    && (!has(self.mix.poll) || (has(self.workload) && self.workload == ''log'')) && (!has(self.workload)
                    || (self.mix.append + self.mix.incr + self.mix.propose + self.mix.delete + self.mix.update
                    + self.mix.order + self.mix.cancel == 0 && (self.mix.cas == 0 || self.workload ==
                    ''register'') && (self.mix.txn == 0 || self.workload == ''list-append'')))'
              warmUp:
                description: The load before the first fault; a run that never came up to speed does not
                  count.
                properties:
                  duration:
                    default: 5s
                    description: How long the load runs before the timeline begins.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  minimumOperationsPerSecond:
                    default: 0
                    description: Less than this over the warm-up ends the run Inconclusive.
                    maximum: 100000
                    minimum: 0
                    type: number
                  skipIdlePeriod:
                    type: boolean
                    description: 'For a service: start the load at once, without first measuring the pods''
                      background traffic for 2s. Use it if an earlier run has shown that the load reaches
                      the faults'' targets.'
                type: object
                default:
                  duration: 5s
                  minimumOperationsPerSecond: 0.0
              timeline:
                default: []
                description: The faults, each with the time at which it begins. `expect` calls them timeline.0,
                  timeline.1 and so on.
                items:
                  description: One fault and when it begins.
                  properties:
                    at:
                      description: Counted from the end of the warm-up. A fault that takes effect late
                        delays those after it, so that they stay as far apart.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    fault:
                      description: A fault inline; it becomes a resource of its own, named after the scenario.
                      properties:
                        kind:
                          description: 'The kind of fault; it decides which fields `spec` has. OutsideFault
                            is no resource: it reserves a window of `duration` in which you or another
                            tool inject a fault.'
                          enum:
                          - NetworkPartition
                          - ProcessFault
                          - ClockFault
                          - NetworkFault
                          - DiskFault
                          - StressFault
                          - LieFault
                          - PodFault
                          - HttpFault
                          - NodeFault
                          - OutsideFault
                          type: string
                        spec:
                          description: The spec of the fault's kind, with all fields of that kind; validated
                            before the run begins.
                          properties:
                            selector:
                              description: The fault's possible targets; defaults to the system under
                                load, or else the only system.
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
                                      - message: 'a system''s name is also its Service''s name: write
                                          lowercase letters, digits and ''-'', beginning with a letter,
                                          such as demo or demo-2'
                                        rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                                  required:
                                  - kind
                                  - name
                                  type: object
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            topology:
                              description: 'For a partition: how the members are divided.'
                              properties:
                                size:
                                  type: integer
                                  description: The number of members in a minority; less than half of
                                    all.
                                  format: int64
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            duration:
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                              - message: write a duration that is not negative, such as 250ms, 10s, 1.5s
                                  or 1m30s
                                rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                              description: How long the fault lasts; every kind requires it. `at` plus
                                this must be less than the scenario's `timeout`.
                            repeat:
                              description: Several rounds of the same fault. Each chooses its targets
                                again.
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
                                  - message: write a duration that is not negative, such as 250ms, 10s,
                                      1.5s or 1m30s
                                    rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                              required:
                              - times
                              type: object
                            instruction:
                              maxLength: 400
                              type: string
                              description: 'For an OutsideFault: what to do when its window opens. It
                                is only shown, never run.'
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - kind
                      - spec
                      type: object
                    title:
                      maxLength: 80
                      minLength: 1
                      type: string
                      description: 'In a comparison of locks: begins a row of the run''s table, which
                        also covers the following entries without a title. The run counts only if all
                        of a row''s faults were active at one time. If no entry has a title, each group
                        of overlapping faults is a row.'
                    idleTarget:
                      type: boolean
                      description: True if the fault's target is idle on purpose, as a standby is. Otherwise
                        a run cannot pass if the fault met no traffic.
                    drawn:
                      type: boolean
                      description: True if a nemesis drew the fault, as in replay.yaml. Its operations
                        and traffic then count together with those of the other drawn faults, as they
                        did in the nemesis's run.
                    extendUpTo:
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      description: Lets the fault go on after its `duration` until it has met `minimumOperationsPerFault`,
                        up to this long in all (at most 1h). Later faults and the scenario's `timeout`
                        move by the added time. It never shortens a fault. It has no effect on a fault
                        that replaces pods, or on a single pause or kill with `restartAfter`. It also
                        has none with `load.shape`, `load.stop` or `load.findLimit`, or if one of the
                        `changes` is due at or after the fault's `at` plus `duration`.
                  required:
                  - at
                  - fault
                  type: object
                  x-kubernetes-validations:
                  - message: 'extendUpTo must be at most 1h: write for example extendUpTo: 1m'
                    rule: '!has(self.extendUpTo) || !self.extendUpTo.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                      || duration(self.extendUpTo) <= duration(''1h'')'
                maxItems: 500
                type: array
              nemesis:
                description: 'Random faults on the system under load, after the timeline. By default they
                  come one at a time, each on

                  a minority, and only once all members have caught up after the one before.'
                properties:
                  faults:
                    description: The faults to draw from; list one twice to double its share. All of them
                      come once, in random order, before any comes again.
                    items:
                      enum:
                      - partition
                      - oneWay
                      - flapping
                      - pause
                      - kill
                      - killAndRestart
                      - powerFailure
                      - killDuringPartition
                      - killAfterPartition
                      - clock
                      - cpu
                      - delay
                      - reset
                      - loss
                      - rate
                      - slowDisk
                      - fullDisk
                      - fsyncError
                      - flipBits
                      type: string
                    maxItems: 32
                    minItems: 1
                    type: array
                  targets:
                    items:
                      enum:
                      - one
                      - minority
                      - majority
                      - all
                      type: string
                    maxItems: 8
                    minItems: 1
                    type: array
                    description: How many members a fault hits; each fault draws one entry. By default
                      [minority]. Faults that corrupt data always stay within one minority.
                  overlap:
                    type: boolean
                    description: Lets a second fault begin and end during the first, which then lasts
                      three intervals. Two network faults never overlap, and neither do two faults in
                      one container.
                  interval:
                    default: 5s-15s
                    description: The length of each fault, and of the quiet time before it.
                    maxLength: 33
                    type: string
                    x-kubernetes-validations:
                    - message: write a range such as 5s-15s, or one duration
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+(-([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+)?$')
                  duration:
                    default: 1m
                    description: Faults are drawn until they and their quiet times fill this. Slow recoveries
                      add to it. A run has at most 500 faults.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  seed:
                    maximum: 9007199254740991
                    minimum: 0
                    type: integer
                    description: Decides the faults, their times, targets and parameters; the run's seed
                      when left out.
                    format: int64
                required:
                - faults
                type: object
              minimumOperationsPerFault:
                maximum: 10000000
                minimum: 10
                type: integer
                description: A run of a store is Inconclusive if fewer operations are invoked during a
                  fault. The faults that a nemesis draws count together by kind, such as all kills. By
                  default 500, or less for systems with slow operations. The verdict mentions a lowered
                  value.
                format: int64
              changes:
                default: []
                description: Changes to running systems' specs, such as their number of nodes, to a workload's
                  replicas or image, or to the load. The run continues once all are rolled out.
                items:
                  description: What somebody does to a system or the load while it runs, as `kubectl scale`
                    or `kubectl patch` do.
                  properties:
                    at:
                      description: Counted from the end of the warm-up.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    name:
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: write a lower-case letter, and then letters, digits and -, as in rush-hour
                        rule: self.matches('^[a-z][a-zA-Z0-9-]*$')
                      description: Names the phase from this change to the next later one, or to the load's
                        end. A check chooses it by `during`.
                    system:
                      description: One of `systems`; the one under load when left out.
                      properties:
                        kind:
                          description: One of the lab's systems, a Deployment or StatefulSet, or LoadTest
                            for the `load`.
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
                          - StatefulSet
                          - Deployment
                          - LoadTest
                          type: string
                        name:
                          maxLength: 52
                          type: string
                          x-kubernetes-validations:
                          - message: 'a system''s name is also its Service''s name: write lowercase letters,
                              digits and ''-'', beginning with a letter, such as demo or demo-2'
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                          description: Its name in `systems`. The load needs none, and may be called like
                            its system or like the scenario.
                      required:
                      - kind
                      type: object
                    spec:
                      description: 'The fields of its spec to change; the rest stays. For a Deployment
                        or StatefulSet only `replicas`, and images as in `template: {spec: {containers:
                        [{name: web, image: shop:2}]}}`. For the load only `users`, `arrival`, `mix` and
                        `keys`. Without it, the change only begins a phase.'
                      properties:
                        replicas:
                          type: integer
                          description: The number of members or pods, for kinds that have this field.
                          format: int64
                        reads:
                          maxLength: 32
                          type: string
                          description: The read mode, for kinds that have this field.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      default: {}
                  required:
                  - at
                  type: object
                  x-kubernetes-validations:
                  - message: 'every run has a period of this name: write another name'
                    rule: '!has(self.name) || !self.name.matches(''^(before|fault|change|after|warmUp|settle|timeline[.][0-9]{1,3})$'')'
                maxItems: 16
                type: array
              settle:
                default: 5s
                description: Load continues for this long after the last heal, and at least until 5s after
                  the bound of `recovered`. It goes on for up to 30s more while a bound on this period
                  lacks requests.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              endWhenRecovered:
                type: boolean
                description: 'For a service: stop waiting for the bound of `recovered` once all pods are
                  ready, and requests have been normal for the time of `settle`, at least 3s. The run
                  misses damage that appears later. It has no effect beside a bound on `after` or `settle`.'
              expect:
                items:
                  description: 'One thing that must hold for the run to be a Pass: a check, or an anomaly
                    that must occur.'
                  properties:
                    check:
                      enum:
                      - linearizable
                      - promisedReads
                      - acknowledgedWritesKept
                      - freshReads
                      - leaderChanged
                      - leaderUnchanged
                      - failover
                      - unavailability
                      - sequential
                      - causalConvergence
                      - causalMemory
                      - causal
                      - session
                      - readYourWrites
                      - monotonicReads
                      - monotonicWrites
                      - writesFollowReads
                      - eventual
                      - readAtomic
                      - readCommitted
                      - snapshotIsolation
                      - serializable
                      - strictSerializable
                      - readUncommitted
                      - strongSessionReadUncommitted
                      - strongSessionReadCommitted
                      - strongSessionSnapshotIsolation
                      - strongSessionSerializable
                      - strongReadUncommitted
                      - strongReadCommitted
                      - strongSnapshotIsolation
                      - noLostUpdate
                      - noReadSkew
                      - noWriteSkew
                      - noLongFork
                      - noUnexpectedValues
                      - noDuplicates
                      - oneValuePerOffset
                      - logInOrder
                      - wallClockOrder
                      - countedOnce
                      - noForeignWrites
                      - readsNeverGoBack
                      - deletesKept
                      - singleLeader
                      - observedWritesKept
                      - writesNeverStall
                      - noConflicts
                      - booksBalance
                      - moneyConserved
                      - stockConserved
                      - shippedIfPaid
                      - ordersFinished
                      - effectsOnce
                      - effectsHaveOrders
                      - answersKept
                      - ordersIsolated
                      - progressKnown
                      - noLockTimeouts
                      - ownOrdersSeen
                      - readModelsAgree
                      - mailsOnce
                      - replaysAgree
                      - throughput
                      - latencyMs
                      - errorRate
                      - followerLag
                      - voters
                      - bytesPerWrite
                      - cpuMsPerWrite
                      - p99
                      - availability
                      - recovered
                      - readyEndpoints
                      - restarts
                      - amplification
                      - retryAfterHonored
                      - noLeaks
                      - highestRate
                      - noWrongResponses
                      - noFalseRejections
                      - workResumes
                      - errorsStop
                      - audit
                      - electionSafety
                      - logMatching
                      - memberInvariants
                      - singleValueChosen
                      - honestMembersAgree
                      - mutualExclusion
                      - staleWritesRefused
                      - contentsAgree
                      - singleOwner
                      - lossesHeardLate
                      - balanced
                      - refused
                      - keysMoved
                      - invariants
                      type: string
                      description: The check that must hold, such as linearizable, failover, errorRate,
                        p99 or recovered. `faultlab explain checks` lists them, and `faultlab explain
                        NAME` says which other fields one takes.
                    anomaly:
                      enum:
                      - nonLinearizable
                      - acknowledgedWritesLost
                      - staleRead
                      - leaderDisrupted
                      - sequentialViolated
                      - causalConvergenceViolated
                      - causalMemoryViolated
                      - causalViolated
                      - sessionViolated
                      - readYourWritesViolated
                      - monotonicReadsViolated
                      - monotonicWritesViolated
                      - writesFollowReadsViolated
                      - eventualViolated
                      - readAtomicViolated
                      - readCommittedViolated
                      - snapshotIsolationViolated
                      - serializableViolated
                      - strictSerializableViolated
                      - readUncommittedViolated
                      - strongSessionReadUncommittedViolated
                      - strongSessionReadCommittedViolated
                      - strongSessionSnapshotIsolationViolated
                      - strongSessionSerializableViolated
                      - strongReadUncommittedViolated
                      - strongReadCommittedViolated
                      - strongSnapshotIsolationViolated
                      - lostUpdate
                      - readSkew
                      - writeSkew
                      - longFork
                      - unexpectedValues
                      - duplicatedValues
                      - offsetReused
                      - logOutOfOrder
                      - timestampsMisordered
                      - countedTwice
                      - foreignWrite
                      - readWentBack
                      - deletedValueReturned
                      - splitBrain
                      - observedWritesLost
                      - writesStalled
                      - writesConflicted
                      - booksUnbalanced
                      - moneyMismatch
                      - stockMismatch
                      - onlyPaidOrShipped
                      - orderStuck
                      - effectRepeated
                      - effectWithoutOrder
                      - answerBroken
                      - halfDoneSeen
                      - progressUnknown
                      - blocked
                      - ownOrderMissing
                      - readModelWrong
                      - mailRepeated
                      - replayDiffers
                      - throughputTooLow
                      - errorRateTooHigh
                      - p99TooHigh
                      - availabilityTooLow
                      - notRecovered
                      - amplificationTooHigh
                      - resourceLeak
                      - auditFailed
                      - electionSafety
                      - logMatching
                      - invariantViolated
                      - twoValuesChosen
                      - fork
                      - mutualExclusionViolated
                      - staleWriteAccepted
                      - placeOwnedTwice
                      type: string
                      description: The anomaly that must occur, such as acknowledgedWritesLost; if it
                        does not, the run is not a Pass. It takes the same fields as the check that finds
                        it.
                    of:
                      maxLength: 63
                      minLength: 1
                      type: string
                      description: The part of the system to check, such as one backend of a comparison;
                        all by default. For noLeaks, the name of a workload, pod or container.
                    atMost:
                      maxLength: 16
                      type: string
                      description: 'The upper bound: a duration (1500ms) for failover, unavailability,
                        recovered and p99; a quoted number ("1.25") for other checks, and with relativeTo.
                        A share is between "0" and "1".'
                    atLeast:
                      maxLength: 16
                      type: string
                      description: The lower bound of a figure or of highestRate, written like atMost.
                    during:
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: 'write before, fault, change or after; or warmUp, settle or one fault:
                          timeline.0; or the name of one of changes'
                        rule: self.matches('^([a-z][a-zA-Z0-9-]*|timeline[.][0-9]{1,3})$')
                      description: 'The period over which a figure (throughput, latencyMs, errorRate,
                        followerLag, voters, bytesPerWrite, cpuMsPerWrite, p99, availability, readyEndpoints,
                        restarts, amplification) is measured: before, fault (all of them), change (the
                        rollouts of workloads in `changes`), after; or warmUp, settle, or one fault such
                        as timeline.0, until it heals or the next one begins; or a phase, by the `name`
                        of the change that begins it. balanced and refused take only a phase, and measure
                        its last seconds.'
                    relativeTo:
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: 'write before, fault, change or after; or warmUp, settle or one fault:
                          timeline.0; or the name of one of changes'
                        rule: self.matches('^([a-z][a-zA-Z0-9-]*|timeline[.][0-9]{1,3})$')
                      description: Makes the bounds multiples of the same figure in this other period.
                    endpoint:
                      maxLength: 200
                      minLength: 1
                      type: string
                      description: Bounds one endpoint of a service, as the verdict lists it (GET /cart),
                        or by Locust's name alone (/cart) for all methods. By default all requests count
                        together.
                    ignoreKeepAliveRaces:
                      type: boolean
                      description: 'For errorRate: leaves out requests on a reused connection that the
                        server closed before it read them. Even a graceful shutdown causes a few. By default
                        they count as failed.'
                    tolerance:
                      description: 'For noLeaks: how far each container may stay above its level before
                        the faults.'
                      properties:
                        memory:
                          maxLength: 8
                          type: string
                          x-kubernetes-validations:
                          - message: write a size such as 256Mi or 1Gi
                            rule: self.matches('^[1-9][0-9]{0,5}[MG]i?$')
                          description: A size such as 64Mi. By default 25% of that level, and at least
                            32Mi.
                        fileDescriptors:
                          maximum: 1000000
                          minimum: 0
                          type: integer
                          description: By default 10, plus 2 for each user of the load.
                          format: int64
                        threads:
                          maximum: 1000000
                          minimum: 0
                          type: integer
                          description: By default 10, plus 1 for each user of the load.
                          format: int64
                      type: object
                    drainTimeout:
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      description: 'For noLeaks: the load goes on for up to this long after the last heal
                        while a container is above its tolerance. By default 30s. For workResumes and
                        errorsStop: while they would fail. By default 65s. It counts towards the scenario''s
                        `timeout`.'
                    baseline:
                      items:
                        description: 'For workResumes: a link that must work again.'
                        properties:
                          caller:
                            description: The workload that opens the connections.
                            maxLength: 253
                            minLength: 1
                            type: string
                          callee:
                            description: The workload that accepts them.
                            maxLength: 253
                            minLength: 1
                            type: string
                          messagesPerSecond:
                            description: The link's usual rate under this load. A request and its response
                              are two.
                            minimum: 0
                            type: number
                        required:
                        - caller
                        - callee
                        - messagesPerSecond
                        type: object
                      maxItems: 32
                      type: array
                      description: 'For workResumes: the links that must work again. By default, all that
                        worked steadily before the first fault. `faultlab find` fills this in from its
                        run without faults.'
                    preventedBy:
                      maxLength: 256
                      minLength: 1
                      type: string
                      description: Settings that may prevent the anomaly, such as lease=8s. If it does
                        not occur, it is reported as prevented by them and the run can pass. An alternative's
                        `set` fills this in.
                    forbidden:
                      type: boolean
                      description: 'The anomaly must not occur: the run fails if it does. An alternative''s
                        `prevents` sets this.'
                  type: object
                  x-kubernetes-validations:
                  - message: 'write either check: NAME (such as linearizable) or anomaly: NAME (such as
                      nonLinearizable), one of the two'
                    rule: has(self.check) != has(self.anomaly)
                  - message: 'preventedBy belongs to an anomaly: leave it out here'
                    rule: '!has(self.preventedBy) || has(self.anomaly)'
                  - message: 'forbidden belongs to an anomaly: leave it out here'
                    rule: '!has(self.forbidden) || has(self.anomaly)'
                  - message: 'this check needs a bound: write for example {check: failover, atMost: 1500ms}
                      or {check: recovered, atMost: 5s}'
                    rule: '!(has(self.check) ? self.check in [''failover'', ''unavailability'', ''recovered'']
                      : has(self.anomaly) && self.anomaly in [''notRecovered'']) || has(self.atMost)'
                  - message: 'this check needs a bound: write for example {check: balanced, atMost: "1.25"}'
                    rule: '!has(self.check) || !(self.check in [''balanced'', ''keysMoved'', ''lossesHeardLate'',
                      ''refused'']) || has(self.atMost)'
                  - message: 'atMost belongs to check: failover and check: unavailability and check: recovered
                      and check: balanced and check: keysMoved and check: lossesHeardLate and check: refused,
                      and to figures: leave it out here'
                    rule: '!has(self.atMost) || (has(self.check) ? self.check in [''failover'', ''unavailability'',
                      ''recovered'', ''balanced'', ''keysMoved'', ''lossesHeardLate'', ''refused'', ''throughput'',
                      ''latencyMs'', ''errorRate'', ''followerLag'', ''voters'', ''bytesPerWrite'', ''cpuMsPerWrite'',
                      ''p99'', ''availability'', ''readyEndpoints'', ''restarts'', ''amplification'']
                      : has(self.anomaly) && self.anomaly in [''errorRateTooHigh'', ''p99TooHigh'', ''throughputTooLow'',
                      ''availabilityTooLow'', ''notRecovered'', ''amplificationTooHigh''])'
                  - message: 'atMost is a time here: write a duration that is not negative, such as 250ms,
                      10s, 1.5s or 1m30s'
                    rule: '!has(self.atMost) || !((has(self.check) ? self.check in [''failover'', ''unavailability'',
                      ''recovered''] : has(self.anomaly) && self.anomaly in [''notRecovered'']) || ((has(self.check)
                      ? self.check in [''p99''] : has(self.anomaly) && self.anomaly in [''p99TooHigh''])
                      && !has(self.relativeTo))) || self.atMost.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')'
                  - message: 'atLeast is a time here: write a duration that is not negative, such as 250ms,
                      10s, 1.5s or 1m30s'
                    rule: '!has(self.atLeast) || !((has(self.check) ? self.check in [''failover'', ''unavailability'',
                      ''recovered''] : has(self.anomaly) && self.anomaly in [''notRecovered'']) || ((has(self.check)
                      ? self.check in [''p99''] : has(self.anomaly) && self.anomaly in [''p99TooHigh''])
                      && !has(self.relativeTo))) || self.atLeast.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')'
                  - message: atLeast is a number here, from 0 to 999999 and without a unit, such as "2"
                      or "0.99"
                    rule: '!has(self.atLeast) || ((has(self.check) ? self.check in [''failover'', ''unavailability'',
                      ''recovered''] : has(self.anomaly) && self.anomaly in [''notRecovered'']) || ((has(self.check)
                      ? self.check in [''p99''] : has(self.anomaly) && self.anomaly in [''p99TooHigh''])
                      && !has(self.relativeTo))) || self.atLeast.matches(''^[0-9]{1,6}([.][0-9]{1,6})?$'')'
                  - message: atMost is a number here, from 0 to 999999 and without a unit, such as "0"
                      or "1.25"
                    rule: '!has(self.atMost) || ((has(self.check) ? self.check in [''failover'', ''unavailability'',
                      ''recovered''] : has(self.anomaly) && self.anomaly in [''notRecovered'']) || ((has(self.check)
                      ? self.check in [''p99''] : has(self.anomaly) && self.anomaly in [''p99TooHigh''])
                      && !has(self.relativeTo))) || !(has(self.check) ? self.check in [''balanced'', ''keysMoved'',
                      ''lossesHeardLate'', ''refused'', ''throughput'', ''latencyMs'', ''errorRate'',
                      ''followerLag'', ''voters'', ''bytesPerWrite'', ''cpuMsPerWrite'', ''p99'', ''availability'',
                      ''readyEndpoints'', ''restarts'', ''amplification''] : has(self.anomaly) && self.anomaly
                      in [''errorRateTooHigh'', ''p99TooHigh'', ''throughputTooLow'', ''availabilityTooLow'',
                      ''amplificationTooHigh'']) || self.atMost.matches(''^[0-9]{1,6}([.][0-9]{1,6})?$'')'
                  - message: 'this check needs a period and a bound: write for example {check: errorRate,
                      during: fault, atMost: "0.01"}'
                    rule: '!(has(self.check) ? self.check in [''throughput'', ''latencyMs'', ''errorRate'',
                      ''followerLag'', ''voters'', ''bytesPerWrite'', ''cpuMsPerWrite'', ''p99'', ''availability'']
                      : has(self.anomaly) && self.anomaly in [''errorRateTooHigh'', ''p99TooHigh'', ''throughputTooLow'',
                      ''availabilityTooLow'']) || (has(self.during) && (has(self.atLeast) || has(self.atMost)))'
                  - message: 'this anomaly needs the bound that is broken: write atMost for what is too
                      high, and atLeast for what is too low'
                    rule: (!has(self.anomaly) || self.anomaly != 'errorRateTooHigh' || has(self.atMost))
                      && (!has(self.anomaly) || self.anomaly != 'p99TooHigh' || has(self.atMost)) && (!has(self.anomaly)
                      || self.anomaly != 'throughputTooLow' || has(self.atLeast)) && (!has(self.anomaly)
                      || self.anomaly != 'availabilityTooLow' || has(self.atLeast)) && (!has(self.anomaly)
                      || self.anomaly != 'notRecovered' || has(self.atMost)) && (!has(self.anomaly) ||
                      self.anomaly != 'amplificationTooHigh' || has(self.atMost))
                  - message: 'this check takes a lower bound only: write for example {check: readyEndpoints,
                      atLeast: "2"}'
                    rule: '!(has(self.check) ? self.check in [''readyEndpoints''] : has(self.anomaly)
                      && self.anomaly in []) || (has(self.atLeast) && !has(self.atMost) && !has(self.relativeTo))'
                  - message: 'this check takes an upper bound only: write for example {check: restarts,
                      atMost: "0"}'
                    rule: '!(has(self.check) ? self.check in [''restarts''] : has(self.anomaly) && self.anomaly
                      in []) || (has(self.atMost) && !has(self.atLeast) && !has(self.relativeTo))'
                  - message: 'this check takes an upper bound only: write for example {check: amplification,
                      atMost: "1.5"}'
                    rule: '!(has(self.check) ? self.check in [''amplification''] : has(self.anomaly) &&
                      self.anomaly in [''amplificationTooHigh'']) || (has(self.atMost) && !has(self.atLeast))'
                  - message: 'during, relativeTo and atLeast belong to the checks throughput, latencyMs,
                      errorRate, followerLag, voters, bytesPerWrite, cpuMsPerWrite, p99, availability,
                      readyEndpoints, restarts, amplification: leave them out here'
                    rule: '!((has(self.during) && !(has(self.check) ? self.check in [''balanced'', ''refused'']
                      : has(self.anomaly) && self.anomaly in [])) || has(self.relativeTo) || (has(self.atLeast)
                      && !(has(self.check) && self.check == ''highestRate''))) || (has(self.check) ? self.check
                      in [''throughput'', ''latencyMs'', ''errorRate'', ''followerLag'', ''voters'', ''bytesPerWrite'',
                      ''cpuMsPerWrite'', ''p99'', ''availability'', ''readyEndpoints'', ''restarts'',
                      ''amplification''] : has(self.anomaly) && self.anomaly in [''errorRateTooHigh'',
                      ''p99TooHigh'', ''throughputTooLow'', ''availabilityTooLow'', ''amplificationTooHigh''])'
                  - message: 'this check measures the last seconds of the load or of a phase: leave during
                      out, or write the name of one of changes'
                    rule: '!has(self.during) || !(has(self.check) ? self.check in [''balanced'', ''refused'']
                      : has(self.anomaly) && self.anomaly in []) || !self.during.matches(''^(before|fault|change|after|warmUp|settle|timeline[.][0-9]{1,3})$'')'
                  - message: 'endpoint belongs to the checks errorRate, p99, latencyMs, throughput, availability,
                      recovered: leave it out here'
                    rule: '!has(self.endpoint) || (has(self.check) ? self.check in [''errorRate'', ''p99'',
                      ''latencyMs'', ''throughput'', ''availability'', ''recovered''] : has(self.anomaly)
                      && self.anomaly in [''errorRateTooHigh'', ''p99TooHigh'', ''throughputTooLow'',
                      ''availabilityTooLow'', ''notRecovered''])'
                  - message: 'ignoreKeepAliveRaces belongs to check: errorRate: leave it out here'
                    rule: '!has(self.ignoreKeepAliveRaces) || (has(self.check) ? self.check in [''errorRate'']
                      : has(self.anomaly) && self.anomaly in [''errorRateTooHigh''])'
                  - message: 'tolerance belongs to check: noLeaks: leave it out here'
                    rule: '!has(self.tolerance) || (has(self.check) ? self.check in [''noLeaks''] : has(self.anomaly)
                      && self.anomaly in [''resourceLeak''])'
                  - message: 'drainTimeout belongs to check: noLeaks or workResumes or errorsStop: leave
                      it out here'
                    rule: '!has(self.drainTimeout) || (has(self.check) ? self.check in [''noLeaks'', ''workResumes'',
                      ''errorsStop''] : has(self.anomaly) && self.anomaly in [''resourceLeak''])'
                  - message: 'baseline belongs to check: workResumes: leave it out here'
                    rule: '!has(self.baseline) || (has(self.check) ? self.check in [''workResumes''] :
                      has(self.anomaly) && self.anomaly in [])'
                maxItems: 16
                minItems: 1
                type: array
                description: 'What must hold for a Pass. Required, except for your own client, whose workload
                  has default checks, and for a service: by default at most 5% of its requests may fail
                  during the faults, none if they only replace pods gracefully, and it must recover within
                  10s. `load.findLimit` adds highestRate, and then no other check is required.'
              alternatives:
                items:
                  description: 'A variant of the scenario. A verdict recommends it for the anomalies that
                    it prevents, and

                    `faultlab run --alternatives` runs it.'
                  properties:
                    title:
                      description: 'What it changes: Wait for a quorum of replicas.'
                      maxLength: 100
                      minLength: 1
                      type: string
                    set:
                      items:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: write FIELD=VALUE as for --set, such as replication=quorum
                          rule: self.matches('^[^=. ]+([.][^=. ]+)*=')
                      maxItems: 8
                      minItems: 1
                      type: array
                      description: Changes to this scenario, each as for `faultlab run --set`. An expectation
                        about a part (`of`) that they remove is dropped.
                    scenario:
                      maxLength: 45
                      type: string
                      x-kubernetes-validations:
                      - message: write a scenario's name, such as postgres-fenced, without a folder or
                          .yaml
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      description: 'Another scenario: in the same file, in the same folder, or in the
                        library.'
                    prevents:
                      default: []
                      description: Anomalies that must not occur with it.
                      items:
                        enum:
                        - nonLinearizable
                        - acknowledgedWritesLost
                        - staleRead
                        - leaderDisrupted
                        - sequentialViolated
                        - causalConvergenceViolated
                        - causalMemoryViolated
                        - causalViolated
                        - sessionViolated
                        - readYourWritesViolated
                        - monotonicReadsViolated
                        - monotonicWritesViolated
                        - writesFollowReadsViolated
                        - eventualViolated
                        - readAtomicViolated
                        - readCommittedViolated
                        - snapshotIsolationViolated
                        - serializableViolated
                        - strictSerializableViolated
                        - readUncommittedViolated
                        - strongSessionReadUncommittedViolated
                        - strongSessionReadCommittedViolated
                        - strongSessionSnapshotIsolationViolated
                        - strongSessionSerializableViolated
                        - strongReadUncommittedViolated
                        - strongReadCommittedViolated
                        - strongSnapshotIsolationViolated
                        - lostUpdate
                        - readSkew
                        - writeSkew
                        - longFork
                        - unexpectedValues
                        - duplicatedValues
                        - offsetReused
                        - logOutOfOrder
                        - timestampsMisordered
                        - countedTwice
                        - foreignWrite
                        - readWentBack
                        - deletedValueReturned
                        - splitBrain
                        - observedWritesLost
                        - writesStalled
                        - writesConflicted
                        - booksUnbalanced
                        - moneyMismatch
                        - stockMismatch
                        - onlyPaidOrShipped
                        - orderStuck
                        - effectRepeated
                        - effectWithoutOrder
                        - answerBroken
                        - halfDoneSeen
                        - progressUnknown
                        - blocked
                        - ownOrderMissing
                        - readModelWrong
                        - mailRepeated
                        - replayDiffers
                        - throughputTooLow
                        - errorRateTooHigh
                        - p99TooHigh
                        - availabilityTooLow
                        - notRecovered
                        - amplificationTooHigh
                        - resourceLeak
                        - auditFailed
                        - electionSafety
                        - logMatching
                        - invariantViolated
                        - twoValuesChosen
                        - fork
                        - mutualExclusionViolated
                        - staleWriteAccepted
                        - placeOwnedTwice
                        type: string
                      maxItems: 8
                      type: array
                    shows:
                      default: []
                      description: Anomalies that must occur with it. Each replaces the check that it
                        violates.
                      items:
                        enum:
                        - nonLinearizable
                        - acknowledgedWritesLost
                        - staleRead
                        - leaderDisrupted
                        - sequentialViolated
                        - causalConvergenceViolated
                        - causalMemoryViolated
                        - causalViolated
                        - sessionViolated
                        - readYourWritesViolated
                        - monotonicReadsViolated
                        - monotonicWritesViolated
                        - writesFollowReadsViolated
                        - eventualViolated
                        - readAtomicViolated
                        - readCommittedViolated
                        - snapshotIsolationViolated
                        - serializableViolated
                        - strictSerializableViolated
                        - readUncommittedViolated
                        - strongSessionReadUncommittedViolated
                        - strongSessionReadCommittedViolated
                        - strongSessionSnapshotIsolationViolated
                        - strongSessionSerializableViolated
                        - strongReadUncommittedViolated
                        - strongReadCommittedViolated
                        - strongSnapshotIsolationViolated
                        - lostUpdate
                        - readSkew
                        - writeSkew
                        - longFork
                        - unexpectedValues
                        - duplicatedValues
                        - offsetReused
                        - logOutOfOrder
                        - timestampsMisordered
                        - countedTwice
                        - foreignWrite
                        - readWentBack
                        - deletedValueReturned
                        - splitBrain
                        - observedWritesLost
                        - writesStalled
                        - writesConflicted
                        - booksUnbalanced
                        - moneyMismatch
                        - stockMismatch
                        - onlyPaidOrShipped
                        - orderStuck
                        - effectRepeated
                        - effectWithoutOrder
                        - answerBroken
                        - halfDoneSeen
                        - progressUnknown
                        - blocked
                        - ownOrderMissing
                        - readModelWrong
                        - mailRepeated
                        - replayDiffers
                        - throughputTooLow
                        - errorRateTooHigh
                        - p99TooHigh
                        - availabilityTooLow
                        - notRecovered
                        - amplificationTooHigh
                        - resourceLeak
                        - auditFailed
                        - electionSafety
                        - logMatching
                        - invariantViolated
                        - twoValuesChosen
                        - fork
                        - mutualExclusionViolated
                        - staleWriteAccepted
                        - placeOwnedTwice
                        type: string
                      maxItems: 8
                      type: array
                    waives:
                      default: []
                      description: Checks of `expect` that do not apply to it.
                      items:
                        enum:
                        - linearizable
                        - promisedReads
                        - acknowledgedWritesKept
                        - freshReads
                        - leaderChanged
                        - leaderUnchanged
                        - failover
                        - unavailability
                        - sequential
                        - causalConvergence
                        - causalMemory
                        - causal
                        - session
                        - readYourWrites
                        - monotonicReads
                        - monotonicWrites
                        - writesFollowReads
                        - eventual
                        - readAtomic
                        - readCommitted
                        - snapshotIsolation
                        - serializable
                        - strictSerializable
                        - readUncommitted
                        - strongSessionReadUncommitted
                        - strongSessionReadCommitted
                        - strongSessionSnapshotIsolation
                        - strongSessionSerializable
                        - strongReadUncommitted
                        - strongReadCommitted
                        - strongSnapshotIsolation
                        - noLostUpdate
                        - noReadSkew
                        - noWriteSkew
                        - noLongFork
                        - noUnexpectedValues
                        - noDuplicates
                        - oneValuePerOffset
                        - logInOrder
                        - wallClockOrder
                        - countedOnce
                        - noForeignWrites
                        - readsNeverGoBack
                        - deletesKept
                        - singleLeader
                        - observedWritesKept
                        - writesNeverStall
                        - noConflicts
                        - booksBalance
                        - moneyConserved
                        - stockConserved
                        - shippedIfPaid
                        - ordersFinished
                        - effectsOnce
                        - effectsHaveOrders
                        - answersKept
                        - ordersIsolated
                        - progressKnown
                        - noLockTimeouts
                        - ownOrdersSeen
                        - readModelsAgree
                        - mailsOnce
                        - replaysAgree
                        - throughput
                        - latencyMs
                        - errorRate
                        - followerLag
                        - voters
                        - bytesPerWrite
                        - cpuMsPerWrite
                        - p99
                        - availability
                        - recovered
                        - readyEndpoints
                        - restarts
                        - amplification
                        - retryAfterHonored
                        - noLeaks
                        - highestRate
                        - noWrongResponses
                        - noFalseRejections
                        - workResumes
                        - errorsStop
                        - audit
                        - electionSafety
                        - logMatching
                        - memberInvariants
                        - singleValueChosen
                        - honestMembersAgree
                        - mutualExclusion
                        - staleWritesRefused
                        - contentsAgree
                        - singleOwner
                        - lossesHeardLate
                        - balanced
                        - refused
                        - keysMoved
                        - invariants
                        type: string
                      maxItems: 8
                      type: array
                  required:
                  - title
                  type: object
                  x-kubernetes-validations:
                  - message: 'write either set: ["FIELD=VALUE"] or scenario: NAME, one of the two'
                    rule: has(self.set) != has(self.scenario)
                  - message: 'an alternative says what comes of it: write prevents: [ANOMALY], shows:
                      [ANOMALY], or both'
                    rule: size(self.prevents) + size(self.shows) > 0
                  - message: 'an anomaly cannot both occur and not occur: write it in prevents or in shows,
                      not in both'
                    rule: self.prevents.all(anomaly, !(anomaly in self.shows))
                maxItems: 8
                type: array
                description: Variants of this scenario that prevent its anomalies, or show others.
              unpreventable:
                maxLength: 400
                minLength: 1
                type: string
                description: A sentence that says why no alternative prevents an expected anomaly.
              invocation:
                description: 'How `faultlab run` was called, which it fills in itself. The commands of
                  a verdict and a report

                  are made from this.'
                properties:
                  source:
                    default: []
                    description: The arguments that named the scenario, such as a file and --only.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    type: array
                  options:
                    default: []
                    description: Those that chose the world, the namespace and a Compose file.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    type: array
                  files:
                    default: []
                    description: Those that gave the load its files, such as --locustfile.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    type: array
                  directory:
                    maxLength: 4096
                    type: string
                    description: The working directory, if an argument names a file.
                  search:
                    maxLength: 100
                    type: string
                    description: The name of the search that this run belongs to.
                  set:
                    default: []
                    description: The values of --set, without the alternative's own.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    type: array
                  sources:
                    additionalProperties:
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      type: array
                    default: {}
                    description: The arguments that name an alternative's scenario, where its name alone
                      would not do.
                    maxProperties: 8
                    type: object
                  alternative:
                    maxLength: 100
                    type: string
                    description: The title of the alternative that this run is.
                  sideEffects:
                    default: []
                    description: What that alternative shows and the scenario as written does not.
                    items:
                      enum:
                      - nonLinearizable
                      - acknowledgedWritesLost
                      - staleRead
                      - leaderDisrupted
                      - sequentialViolated
                      - causalConvergenceViolated
                      - causalMemoryViolated
                      - causalViolated
                      - sessionViolated
                      - readYourWritesViolated
                      - monotonicReadsViolated
                      - monotonicWritesViolated
                      - writesFollowReadsViolated
                      - eventualViolated
                      - readAtomicViolated
                      - readCommittedViolated
                      - snapshotIsolationViolated
                      - serializableViolated
                      - strictSerializableViolated
                      - readUncommittedViolated
                      - strongSessionReadUncommittedViolated
                      - strongSessionReadCommittedViolated
                      - strongSessionSnapshotIsolationViolated
                      - strongSessionSerializableViolated
                      - strongReadUncommittedViolated
                      - strongReadCommittedViolated
                      - strongSnapshotIsolationViolated
                      - lostUpdate
                      - readSkew
                      - writeSkew
                      - longFork
                      - unexpectedValues
                      - duplicatedValues
                      - offsetReused
                      - logOutOfOrder
                      - timestampsMisordered
                      - countedTwice
                      - foreignWrite
                      - readWentBack
                      - deletedValueReturned
                      - splitBrain
                      - observedWritesLost
                      - writesStalled
                      - writesConflicted
                      - booksUnbalanced
                      - moneyMismatch
                      - stockMismatch
                      - onlyPaidOrShipped
                      - orderStuck
                      - effectRepeated
                      - effectWithoutOrder
                      - answerBroken
                      - halfDoneSeen
                      - progressUnknown
                      - blocked
                      - ownOrderMissing
                      - readModelWrong
                      - mailRepeated
                      - replayDiffers
                      - throughputTooLow
                      - errorRateTooHigh
                      - p99TooHigh
                      - availabilityTooLow
                      - notRecovered
                      - amplificationTooHigh
                      - resourceLeak
                      - auditFailed
                      - electionSafety
                      - logMatching
                      - invariantViolated
                      - twoValuesChosen
                      - fork
                      - mutualExclusionViolated
                      - staleWriteAccepted
                      - placeOwnedTwice
                      type: string
                    maxItems: 8
                    type: array
                  ruledOut:
                    default: []
                    description: The side effects that the scenario as written checks for.
                    items:
                      enum:
                      - nonLinearizable
                      - acknowledgedWritesLost
                      - staleRead
                      - leaderDisrupted
                      - sequentialViolated
                      - causalConvergenceViolated
                      - causalMemoryViolated
                      - causalViolated
                      - sessionViolated
                      - readYourWritesViolated
                      - monotonicReadsViolated
                      - monotonicWritesViolated
                      - writesFollowReadsViolated
                      - eventualViolated
                      - readAtomicViolated
                      - readCommittedViolated
                      - snapshotIsolationViolated
                      - serializableViolated
                      - strictSerializableViolated
                      - readUncommittedViolated
                      - strongSessionReadUncommittedViolated
                      - strongSessionReadCommittedViolated
                      - strongSessionSnapshotIsolationViolated
                      - strongSessionSerializableViolated
                      - strongReadUncommittedViolated
                      - strongReadCommittedViolated
                      - strongSnapshotIsolationViolated
                      - lostUpdate
                      - readSkew
                      - writeSkew
                      - longFork
                      - unexpectedValues
                      - duplicatedValues
                      - offsetReused
                      - logOutOfOrder
                      - timestampsMisordered
                      - countedTwice
                      - foreignWrite
                      - readWentBack
                      - deletedValueReturned
                      - splitBrain
                      - observedWritesLost
                      - writesStalled
                      - writesConflicted
                      - booksUnbalanced
                      - moneyMismatch
                      - stockMismatch
                      - onlyPaidOrShipped
                      - orderStuck
                      - effectRepeated
                      - effectWithoutOrder
                      - answerBroken
                      - halfDoneSeen
                      - progressUnknown
                      - blocked
                      - ownOrderMissing
                      - readModelWrong
                      - mailRepeated
                      - replayDiffers
                      - throughputTooLow
                      - errorRateTooHigh
                      - p99TooHigh
                      - availabilityTooLow
                      - notRecovered
                      - amplificationTooHigh
                      - resourceLeak
                      - auditFailed
                      - electionSafety
                      - logMatching
                      - invariantViolated
                      - twoValuesChosen
                      - fork
                      - mutualExclusionViolated
                      - staleWriteAccepted
                      - placeOwnedTwice
                      type: string
                    maxItems: 8
                    type: array
                type: object
              failures:
                items:
                  maxLength: 16
                  type: string
                  x-kubernetes-validations:
                  - message: write a status code in quotes, such as "503" or "5..", or one of status,
                      timeout, connection and rejected
                    rule: self.matches('^([1-5][0-9.x]{2}|status|timeout|connection|rejected)$')
                maxItems: 16
                minItems: 1
                type: array
                description: 'What counts as a failed request. "503", "5..": that status, whatever Locust
                  made of it. status: any that Locust counts as an error, which is 4xx and 5xx unless
                  the Locust file accepts it. timeout: it timed out in its client, or had no answer within
                  requestTimeout. connection: it was refused or reset, or its host was not found. rejected:
                  the Locust file failed it, by `response.failure()` or an exception, or its error is
                  of no known kind. By default the last four.'
              requestTimeout:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: A request without an answer after this long counts as a timeout, even if
                  its client goes on waiting. By default 2s.
              auditTimeout:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: How long the audits of the Locust file may wait, for example for a queue
                  to drain; by default 30s, in addition to timeout. They find the seconds that are left
                  in `FAULTLAB_AUDIT_TIMEOUT`, and are cut off 10s later. Before they begin, the load
                  goes on until the service has recovered, for at most this long or 30s, whichever is
                  longer.
              endpointTimeouts:
                items:
                  description: How long one endpoint may take to answer.
                  properties:
                    endpoint:
                      description: As the verdict lists it (GET /changes), or Locust's name alone. Without
                        a query it covers all queries, and {id} stands for a number, UUID or hash in the
                        path.
                      maxLength: 200
                      minLength: 1
                      type: string
                    timeout:
                      description: A request without an answer after this long counts as a timeout.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                        rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  required:
                  - endpoint
                  - timeout
                  type: object
                  x-kubernetes-validations:
                  - message: 'every request for this endpoint would time out: write for example timeout:
                      30s'
                    rule: '!self.timeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.timeout)
                      >= duration(''1ms'')'
                maxItems: 32
                type: array
                description: Replaces requestTimeout for single endpoints of a service, such as a long
                  poll.
              abortWhen:
                description: 'Heals all faults and ends the run once the load''s last three seconds were
                  this bad, or all its

                  requests hang. An aborted run is a Fail if its requests had broken a bound by then,
                  and otherwise

                  Inconclusive.'
                properties:
                  errorRate:
                    maximum: 1
                    minimum: 0.001
                    type: number
                    description: 'At least this share of the requests failed: 0.5 is half. At least three
                      must have failed. It uses Locust''s counts, not `failures`.'
                  p99:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: One in a hundred requests took at least this long. With it, requests
                      that hang abort the run only once they have waited that long. Requests within a
                      longer timeout of endpointTimeouts are left out.
                type: object
                x-kubernetes-validations:
                - message: 'nothing would ever abort this run: write for example abortWhen: {errorRate:
                    0.5, p99: 2s}'
                  rule: has(self.errorRate) || has(self.p99)
                - message: 'every run would be aborted at once: write at least p99: 1ms'
                  rule: '!has(self.p99) || !self.p99.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || duration(self.p99) >= duration(''1ms'')'
              diagnostics:
                description: 'What a run keeps to explain a failure. On a cluster, pods that the scenario
                  did not create also need

                  the label `faultlab.dev/diagnostics=enabled` on their namespace.'
                properties:
                  logs:
                    default: true
                    description: Keep the logs of the systems' containers.
                    type: boolean
                  responseBodies:
                    default: true
                    description: Keep the beginning of one response body for each kind of failed request.
                    type: boolean
                  resourceUsage:
                    default: true
                    description: Record the memory, file descriptors and threads of the systems' containers.
                      The check noLeaks needs them. They need no label on the namespace.
                    type: boolean
                type: object
              cleanup:
                default: always
                description: When to remove systems and load after the verdict.
                enum:
                - always
                - onPass
                - never
                type: string
              timeout:
                default: 3m
                description: A run that takes longer is healed and ends Inconclusive. Up to 10m of waiting
                  for nodes to pull images do not count.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              checkTimeout:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: The time for judging, in addition to timeout. By default one minute, and
                  two seconds for each MiB of history. A search that has not finished after 80% of it
                  is unknown, and the operator kills a judge that overruns it by 15s.
              seed:
                maximum: 9007199254740991
                minimum: 0
                type: integer
                description: Seeds all random choices of the run; generated and reported if omitted.
                format: int64
            type: object
            x-kubernetes-validations:
            - message: 'a scenario runs once and its spec cannot be changed: delete it and apply it again,
                or use `faultlab run`, which replaces a finished one'
              rule: self == oldSelf
            - message: 'a scenario is judged by what clients saw, and here are none: write load: {system:
                {kind: KIND, name: NAME}}'
              rule: has(self.load) || self.systems.exists(s, s.kind in ['LockComparison']) || self.timeline.exists(e,
                has(e.fault.spec.selector) && has(e.fault.spec.selector.system) && e.fault.spec.selector.system.kind
                in ['LockComparison'])
            - message: 'spec.expect: Required, except for a service: write for example expect: [{check:
                linearizable}]'
              rule: has(self.expect) || (has(self.load) && has(self.load.findLimit)) || (has(self.load)
                && self.load.system.kind in ['ExistingSystem'])
            - message: 'highestRate judges a search: write for example load.findLimit: {p99: 50ms}'
              rule: (has(self.load) && has(self.load.findLimit)) || !has(self.expect) || !self.expect.exists(e,
                has(e.check) && e.check == 'highestRate')
            - message: 'load.findLimit needs a system and a load that stay the same: leave nemesis and
                changes out'
              rule: '!(has(self.load) && has(self.load.findLimit)) || (!has(self.nemesis) && size(self.changes)
                == 0)'
            - message: 'two alternatives have the same title: write a different title in each of alternatives'
              rule: '!has(self.alternatives) || self.alternatives.all(a, self.alternatives.exists_one(other,
                other.title == a.title))'
            - message: 'a scenario is judged by the history of its load: leave load.record out, or write
                record: true'
              rule: '!has(self.load) || !has(self.load.record) || self.load.record'
            - message: 'a change is for a system that the scenario makes itself: write its manifest in
                systems, and system: {kind: KIND, name: NAME} in the change; or for its load: write system:
                {kind: LoadTest}'
              rule: 'self.changes.all(c, has(c.system) && c.system.kind == ''LoadTest'' ? has(self.load)
                : (has(c.system) ? has(c.system.name) : has(self.load)) && self.systems.exists(s, s.kind
                == (has(c.system) ? c.system.kind : self.load.system.kind) && s.metadata.name == (has(c.system)
                ? c.system.name : self.load.system.name)))'
            - message: 'two changes have the same name: write a different name in each of changes'
              rule: self.changes.all(c, !has(c.name) || self.changes.exists_one(o, has(c.name) && has(o.name)
                && o.name == c.name))
            - message: 'during in expect names no period and no phase: write before, fault, change or
                after; or warmUp, settle or one fault: timeline.0; or the name of one of changes'
              rule: '!has(self.expect) || self.expect.all(e, !has(e.during) || e.during.matches(''^(before|fault|change|after|warmUp|settle|timeline[.][0-9]{1,3})$'')
                || self.changes.exists(c, has(e.during) && has(c.name) && c.name == e.during))'
            - message: 'relativeTo in expect names no period and no phase: write before, fault, change
                or after; or warmUp, settle or one fault: timeline.0; or the name of one of changes'
              rule: '!has(self.expect) || self.expect.all(e, !has(e.relativeTo) || e.relativeTo.matches(''^(before|fault|change|after|warmUp|settle|timeline[.][0-9]{1,3})$'')
                || self.changes.exists(c, has(e.relativeTo) && has(c.name) && c.name == e.relativeTo))'
            - message: 'two systems have the same kind and name: write a different metadata.name in each
                of systems'
              rule: self.systems.all(s, self.systems.filter(o, o.kind == s.kind && o.metadata.name ==
                s.metadata.name).size() == 1)
            - message: 'timeout must be at least 10s and at most 24h: write for example timeout: 3m'
              rule: '!self.timeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.timeout)
                >= duration(''10s'') && duration(self.timeout) <= duration(''24h''))'
            - message: 'checkTimeout must be at least 10s and at most 24h: write for example checkTimeout:
                10m'
              rule: '!has(self.checkTimeout) || !self.checkTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.checkTimeout) >= duration(''10s'') && duration(self.checkTimeout) <=
                duration(''24h''))'
            - message: 'every request would time out: write for example requestTimeout: 2s'
              rule: '!has(self.requestTimeout) || !self.requestTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || duration(self.requestTimeout) >= duration(''1ms'')'
            - message: 'auditTimeout must be at least 1s and at most 1h: write for example auditTimeout:
                2m'
              rule: '!has(self.auditTimeout) || !self.auditTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.auditTimeout) >= duration(''1s'') && duration(self.auditTimeout) <=
                duration(''1h''))'
            - message: 'topology.size is not a minority of the members: write a size of less than half
                of replicas, such as 2 of 5'
              rule: 'self.timeline.all(e, !has(e.fault.spec.topology) || !has(e.fault.spec.topology.size)
                || !self.systems.exists(s, (has(e.fault.spec.selector) && has(e.fault.spec.selector.system)
                ? s.kind == e.fault.spec.selector.system.kind && s.metadata.name == e.fault.spec.selector.system.name
                : has(self.load) && s.kind == self.load.system.kind && s.metadata.name == self.load.system.name)
                && e.fault.spec.topology.size * 2 >= (s.kind in {''RaftCluster'': 3} ? (has(s.spec.replicas)
                ? s.spec.replicas : {''RaftCluster'': 3}[s.kind]) : 99)))'
            - message: 'the timeline is longer than timeout: write a longer timeout, or faults that begin
                sooner or end earlier'
              rule: '!self.timeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || self.timeline.all(e,
                !e.at.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !has(e.fault.spec.duration)
                || !e.fault.spec.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(e.at)
                + duration(e.fault.spec.duration) < duration(self.timeout))'
            - message: 'a system with reads: stale does not promise linearizable reads: write check: promisedReads
                (or anomaly: nonLinearizable, to show that they are not)'
              rule: '!has(self.expect) || !has(self.load) || !self.expect.exists(e, has(e.check) && e.check
                == ''linearizable'') || !self.systems.exists(s, s.kind == self.load.system.kind && s.metadata.name
                == self.load.system.name && has(s.spec.reads) && s.spec.reads == ''stale'')'
            - message: 'load.reads: serializable asks for reads that may be stale: write check: promisedReads
                (or anomaly: staleRead, to show that they are)'
              rule: '!has(self.load) || !has(self.load.reads) || self.load.reads != ''serializable'' ||
                !has(self.expect) || !self.expect.exists(e, has(e.check) && e.check == ''linearizable'')'
          status:
            description: How far the run is, and what came out.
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
              phase:
                enum:
                - Pending
                - Deploy
                - Healthy
                - Setup
                - WarmUp
                - Fault
                - Heal
                - Settle
                - FinalRead
                - Check
                - Done
                type: string
                description: The current phase.
              phases:
                default: []
                description: The phases so far, with their times.
                items:
                  description: A phase that began, and ended or goes on.
                  properties:
                    name:
                      description: Which phase.
                      enum:
                      - Pending
                      - Deploy
                      - Healthy
                      - Setup
                      - WarmUp
                      - Fault
                      - Heal
                      - Settle
                      - FinalRead
                      - Check
                      - Done
                      type: string
                    startedAt:
                      description: When it began.
                      maxLength: 40
                      type: string
                    endedAt:
                      maxLength: 40
                      type: string
                      description: When it ended.
                  required:
                  - name
                  - startedAt
                  type: object
                maxItems: 16
                type: array
              verdict:
                enum:
                - Pass
                - Fail
                - Inconclusive
                type: string
                description: 'Pass: every expectation was met. Fail: one was not, or an invariant was
                  violated. Inconclusive: the run proves neither.'
              reasons:
                default: []
                description: Why the run is not a Pass.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 32
                type: array
              warnings:
                items:
                  maxLength: 1024
                  type: string
                maxItems: 16
                type: array
                description: Which faults were extended, or are likely to meet too few operations.
              brokenOff:
                type: boolean
                description: Something went wrong; the rest is only healed, collected and judged.
              earlyEnd:
                description: Set if abortWhen or a refused fault broke the run off.
                properties:
                  cause:
                    description: 'aborted: a condition of abortWhen was met. faultRefused: a fault could
                      not be injected. clientMistake: your own lock class has a mistake.'
                    enum:
                    - aborted
                    - faultRefused
                    - clientMistake
                    type: string
                  message:
                    description: The entry of `reasons` that says so.
                    maxLength: 1024
                    type: string
                  fault:
                    maxLength: 253
                    type: string
                    description: The fault that was refused.
                required:
                - cause
                - message
                type: object
              seed:
                type: integer
                description: The seed that was used; write it into spec.seed to repeat the random choices.
                format: int64
              loadName:
                maxLength: 63
                type: string
                description: The run's LoadTest. It has its system's name or, if that is taken, SCENARIO-run.
              runId:
                maxLength: 63
                type: string
                description: Identifies the operator process that runs it.
              startedAt:
                maxLength: 40
                type: string
                description: When the run began.
              endedAt:
                maxLength: 40
                type: string
                description: When the run ended.
              pullSeconds:
                minimum: 0
                type: number
                description: The finished waits for images, which do not count against timeout.
              pullingSince:
                maxLength: 40
                type: string
                description: When the current wait for an image began.
              failoverMs:
                minimum: 0
                type: number
                description: From the old leader's last successful write to a new leader's first, in ms.
              failover:
                maxLength: 16
                type: string
                description: "As `kubectl get` shows it: 812ms. If writes were too sparse for `failoverMs`,\
                  \ an upper bound: \u2264830ms."
              unavailabilityMs:
                minimum: 0
                type: number
                description: The longest time around a fault without a successful write, in ms.
              leaderBefore:
                maxLength: 63
                type: string
                description: The leader before the first fault.
              leaderAfter:
                maxLength: 63
                type: string
                description: The leader at the end of the run.
              operations:
                additionalProperties:
                  type: integer
                  format: int64
                maxProperties: 8
                type: object
                description: ok, fail and info.
              faults:
                default: []
                description: The run's faults so far.
                items:
                  description: One fault of the timeline and the resource that it became.
                  properties:
                    name:
                      description: The name of the fault's resource.
                      maxLength: 63
                      type: string
                    kind:
                      description: The fault's kind.
                      maxLength: 63
                      type: string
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
                    cutOff:
                      default: []
                      description: Members on the cut-off side.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 250
                      type: array
                  required:
                  - name
                  - kind
                  type: object
                maxItems: 500
                type: array
              checks:
                default: []
                description: The result of each expectation and invariant.
                items:
                  description: One check's result in short; verdict.json has the evidence.
                  properties:
                    name:
                      description: The check or anomaly, with its endpoint and period.
                      maxLength: 63
                      type: string
                    result:
                      description: Whether the expectation was met.
                      enum:
                      - pass
                      - fail
                      - unknown
                      type: string
                    message:
                      default: ''
                      description: What was found, in words.
                      maxLength: 1024
                      type: string
                    operations:
                      minimum: 0
                      type: integer
                      description: How many operations or events it checked.
                      format: int64
                    timeMs:
                      minimum: 0
                      type: number
                      description: How long checking took, in ms.
                  required:
                  - name
                  - result
                  type: object
                maxItems: 32
                type: array
              artifacts:
                default: []
                description: The names of the run's files.
                items:
                  maxLength: 128
                  type: string
                maxItems: 16
                type: array
              reportURL:
                maxLength: 1024
                type: string
                description: The URL of the finished run's report.
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 45
          message: 'metadata.name is too long for the faults'' names to be derived from it: write at most
            45 characters'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Verdict
      type: string
      jsonPath: .status.verdict
    - name: Failover
      type: string
      jsonPath: .status.failover
      description: From the last write of the old leader to the next.
    - name: Title
      type: string
      jsonPath: .spec.title
      priority: 1
    - name: Report
      type: string
      jsonPath: .status.reportURL
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
