# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: loadtests.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: LoadTest
    listKind: LoadTestList
    plural: loadtests
    singular: loadtest
    shortNames:
    - load
    - loads
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Clients that load a system and record every operation.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: 'What load is wanted. Users, arrival, mix and keys are followed while it runs,
              and a standing load also

              follows workerPods. Other changes restart a standing load, and are refused for one that
              records a history.'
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
                description: Your own Locust file, for a system that speaks http or tcp, or a store of
                  the lab's that redis-py can use. Without one, each user of a service asks for /, or
                  connects and hangs up.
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
                      the Locust file that were not sent, packed like packedFiles. If the load asks for
                      one, the run is Inconclusive.'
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
                    description: The folder among the files in which Locust runs; their root when left
                      out.
                  settings:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    maxProperties: 64
                    type: object
                    description: 'Locust''s settings by name, as in locust.conf. These apply: tags, exclude-tags,
                      config-users, equal-weights, loglevel, profile, otel and the file''s own arguments.
                      The others, such as host and run-time, are set aside. Settings come from `~/.locust.conf`,
                      locust.conf, `[tool.locust]` in pyproject.toml, this field and the `LOCUST_*` variables
                      of env. A later one wins, and so does the working directory over the Locust file''s
                      folder.'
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
                          description: The name of that key's variable; the key's own name when left out.
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'a variable takes one key of the Secret: write key too'
                        rule: has(self.key) || !has(self.variable)
                    maxItems: 32
                    type: array
                    description: Environment variables from Secrets, read once when the load starts. A
                      later entry wins over an earlier one, and all win over env. `LOCUST_API_TOKEN` also
                      sets the file's own argument `--api-token`, and `PIP_INDEX_URL` replaces indexUrl.
                  indexUrl:
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: write a URL such as https://pypi.example.com/simple
                      rule: self.matches('^https?://[^ \\n]+$')
                    description: The package index; PyPI when left out. For one with a login, take `PIP_INDEX_URL`
                      from secrets.
                  image:
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: 'write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0'
                      rule: self.matches('^([a-zA-Z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$')
                    description: 'The load pod''s image: one that you built FROM the lab''s, with your
                      packages.'
                type: object
                x-kubernetes-validations:
                - message: 'a locustfile has one source: write either inline or configMap: {name: NAME},
                    put it among the files, or use `faultlab run --locustfile FILE`'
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
                    description: The folder among the files in which it runs; their root when left out.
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
                    description: 'The pod''s image: one that you built FROM the lab''s, with your packages.'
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
                          description: The name of that key's variable; the key's own name when left out.
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'a variable takes one key of the Secret: write key too'
                        rule: has(self.key) || !has(self.variable)
                    maxItems: 32
                    type: array
                    description: Environment variables from Secrets, read once when the load starts. They
                      win over env, and `PIP_INDEX_URL` replaces indexUrl.
                  setupTimeout:
                    default: 1m
                    description: How long `setup` and a first write and read are repeated before the load
                      fails.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  finalReadTimeout:
                    default: 30s
                    description: How long the final reads are repeated while an acknowledged write is
                      missing.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                type: object
                x-kubernetes-validations:
                - message: 'a client has one source: use `faultlab run --client FILE`, or write either
                    inline or configMap: {name: NAME}, or put it among the files'
                  rule: 'has(self.inline) ? !has(self.configMap) : (has(self.configMap) || has(self.files)
                    || has(self.packedFiles))'
                - message: 'setupTimeout must be at least 1s and at most 10m: write for example setupTimeout:
                    1m'
                  rule: '!self.setupTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                    (duration(self.setupTimeout) >= duration(''1s'') && duration(self.setupTimeout) <=
                    duration(''10m''))'
                - message: 'finalReadTimeout must be at least 1s and at most 10m: write for example finalReadTimeout:
                    1m'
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
                description: 'For your own client: its operations and their checks. Without a `mix`, the
                  workload''s own applies.'
              users:
                default: 20
                description: Concurrent clients, at most 2000 for each process. User i is pinned to member
                  i modulo their number, so that every side of a partition has clients.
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
                  first pod is then only Locust's master. `kubectl scale` sets this. When left out, one
                  pod does all.
                format: int64
              arrival:
                description: When operations start.
                properties:
                  mode:
                    default: closedLoop
                    description: 'closedLoop: each user sends its next operation when the last was answered.
                      constantRate: operations start on a schedule that slow replies do not delay, and
                      latency counts from there.'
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
                - message: 'closedLoop has no rate of its own: write mode: constantRate, or leave operationsPerSecond
                    out'
                  rule: self.mode != 'closedLoop' || !has(self.operationsPerSecond)
                default:
                  mode: closedLoop
              mix:
                description: Relative weights of the operations. When left out, half are reads. The others
                  are appends, which overwrite nothing, if the store has lists, the load is recorded,
                  and `keys` sets no more than `count`. Otherwise, and with `findLimit`, they are writes.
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
                - message: 'a mix of nothing is no load: write for example mix: {read: 50, write: 35,
                    cas: 15}'
                  rule: self.read + self.write + self.cas + self.append + self.incr + self.propose + self.delete
                    + self.update + self.txn + self.order + self.cancel > 0 || has(self.add) || has(self.enqueue)
                    || has(self.send)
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
                      as words in a text. hotspot: hotKeys get a part of all operations, or one key does,
                      as a celebrity. moving: a hotspot that goes to other keys after a while. latest:
                      all are written alike, and reads favour what was written last, as in a news feed.
                      sequential: each write takes the next new key, as a database gives ids, and reads
                      go to any of those before it.'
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
                    description: 'For hotspot and moving: the number of the first hot key. Change it to
                      move the hot spot. 0 when left out.'
                    format: int64
                  hotReads:
                    maximum: 1
                    minimum: 0
                    type: number
                    description: 'For hotspot and moving: the share of reads that goes to the hot keys.
                      The rest is spread evenly over all keys. 0.5 when left out.'
                  hotWrites:
                    maximum: 1
                    minimum: 0
                    type: number
                    description: 'For hotspot and moving: the share of writes, and of whatever else changes
                      keys, that goes to the hot keys. The rest is spread evenly over all keys. 0.5 when
                      left out.'
                  moveEvery:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: 'For moving: how long the same keys are hot. 10s when left out.'
                  valueBytes:
                    maximum: 1000000
                    minimum: 1
                    type: integer
                    description: Pads the values of write and cas to this size. The history omits the
                      padding.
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
                    description: The ID in the keys' names, so that you know them beforehand. The load
                      overwrites keys of these names. A Scenario takes it only for one of the lab's systems
                      that it creates itself.
                type: object
                x-kubernetes-validations:
                - message: 'there are more hot keys than keys: write hotKeys no greater than count'
                  rule: '!has(self.hotKeys) || self.hotKeys <= self.count'
                - message: 'keys are numbered from 0: write a firstHotKey less than count'
                  rule: '!has(self.firstHotKey) || self.firstHotKey < self.count'
                - message: 'sequential makes a new key with each write, and all are read again in the
                    end: write for how many there is room, from 1000 to 20000, for example count: 20000'
                  rule: self.distribution != 'sequential' || (self.count >= 1000 && self.count <= 20000)
                - message: 'the hot spot moves too fast to be followed: write at least moveEvery: 100ms'
                  rule: '!has(self.moveEvery) || !self.moveEvery.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                    || duration(self.moveEvery) >= duration(''100ms'')'
                default:
                  count: 50
                  distribution: uniform
                  exponent: 0.99
              transactions:
                description: 'For PostgreSQL: makes `txn` and `read` of the mix transactions that read
                  lists and append to them.'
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
                    description: 'random: two to four reads and appends. deposits: read an account, and
                      write it back with one more entry. transfers: append a debit and a credit, while
                      reads audit both. onCall: a doctor goes off call if the other one has not. independent:
                      append to one of eight lists, while reads take all eight in one statement.'
                    enum:
                    - random
                    - deposits
                    - transfers
                    - onCall
                    - independent
                    type: string
                  pause:
                    default: 0s
                    description: The client waits this long before a transaction's last statement, so
                      that others overlap with it.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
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
                      = off, so without waiting for the disk or a replica. A crash or a failover can lose
                      those.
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
                  this, between two requests, as a stream of new users would. With 0s each request has
                  its own. It applies to the default users, HttpUser, FastHttpUser and `requests`, and
                  not to other clients, such as gRPC''s or a WebSocket. By default, connections are kept.'
              connectionProbe:
                type: boolean
                description: 'For a service, in a Scenario: five times a second, open a connection to
                  the Service and close it, to see whether a new user could get in. By default it is on
                  only for HTTP, because other servers may ban a host for that, as MySQL does.'
              retries:
                default: true
                description: Send a write whose outcome is unknown again, at other members too, for up
                  to three seconds. Otherwise its outcome counts as unknown at once.
                type: boolean
              sessions:
                default: true
                description: 'Send writes within a session and under a number, so that one sent again
                  is applied once. Without sessions retries apply some writes twice, which the checks
                  of a Scenario find. Stores that the lab did not make have none: there no write is sent
                  again.'
                type: boolean
              reads:
                default: linearizable
                description: 'The read mode for etcd and PostgreSQL, yours or the lab''s. linearizable:
                  reads see every write that was acknowledged before them. serializable: any member answers
                  from its local state. The lab''s other systems set their read mode in their own spec.'
                enum:
                - linearizable
                - serializable
                type: string
              clientAuth:
                description: The clients' login, if the system requires one; defaults to the user that
                  the system names, if any. A locustfile or a client gets it as `FAULTLAB_USERNAME` and
                  `FAULTLAB_PASSWORD`.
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
                description: 'Steps, spikes or waves instead of an even load. They multiply the rate if
                  it is constant, otherwise the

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
                          - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                              1m30s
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
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
                          rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                      duration:
                        description: How long a spike lasts.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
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
                      rule: '!self.every.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !self.duration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                        || duration(self.duration) < duration(self.every)'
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
                        - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or
                            1m30s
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
                - message: 'a load has one shape: write one of steps, spikes and waves, for example spikes:
                    {times: 5, every: 30s, duration: 3s}'
                  rule: '(has(self.steps) ? 1 : 0) + (has(self.spikes) ? 1 : 0) + (has(self.waves) ? 1
                    : 0) == 1'
                - message: 'no step can follow an endless one: write a duration for each step but the
                    last'
                  rule: '!has(self.steps) || self.steps.filter(s, !has(s.duration)).size() == 0 || (self.steps.filter(s,
                    !has(s.duration)).size() == 1 && !has(self.steps[self.steps.size() - 1].duration))'
              stop:
                description: 'The load ends at the first of these that is met; else it goes on until it
                  is deleted. In a Scenario

                  this counts from the end of the warm-up. Active faults are then healed, the rest are
                  skipped, and the run

                  is judged. It is Inconclusive if no fault had begun.'
                properties:
                  after:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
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
                    description: This share of the operations of the last three seconds failed, or had
                      an unknown outcome.
                  p99:
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                    description: One in a hundred operations of the last three seconds took at least this
                      long.
                  longFork:
                    type: boolean
                    description: Two reads saw two commits in opposite orders.
                type: object
                x-kubernetes-validations:
                - message: 'nothing would ever end this load: write for example stop: {after: 5m, errorRate:
                    0.2}'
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

                  search begins at the rate of `arrival`, or else at 100 operations per second. In a Scenario
                  it begins with

                  the timeline, and its time does not count against `timeout`.'
                properties:
                  p99:
                    description: 99 of 100 operations must be answered within this time, counted from
                      when each was due.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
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
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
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
                  rule: '!self.stepDuration.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                    (duration(self.stepDuration) >= duration(''2s'') && duration(self.stepDuration) <=
                    duration(''5m''))'
              convergeFor:
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                description: After the load, wait this long and then read every key at every member. A
                  Scenario that checks eventual consistency defaults to 2s.
              record:
                default: true
                description: Keep every operation in the history that is checked. Such a load runs once.
                  With false, a LoadTest is a standing load, which gets a new pod when it loses one.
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
                description: 'Requests and limits of one container, as in a pod''s spec. Either one that
                  is left out keeps the lab''s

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
            - message: 'this kind of system brings its own Locust users, and takes no other load: leave
                this load out, and write their number in the system''s spec.clients'
              rule: '!(self.system.kind in [''LockComparison''])'
            - message: 'one master can serve at most 100 processes, and this load has workers times workerPods:
                write fewer of either'
              rule: 'self.workers * (has(self.workerPods) ? self.workerPods : 1) <= 100'
            - message: 'a worker without a user does nothing: write more users, or fewer workers or workerPods'
              rule: 'self.workers * (has(self.workerPods) ? self.workerPods : 1) <= self.users'
            - message: 'a process runs at most 2000 users: write fewer users, or more workers or workerPods'
              rule: 'self.users <= 2000 * self.workers * (has(self.workerPods) ? self.workerPods : 1)'
            - message: 'operationTimeout must be at least 10ms and at most 10s: write for example operationTimeout:
                1s'
              rule: '!self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') ||
                (duration(self.operationTimeout) >= duration(''10ms'') && duration(self.operationTimeout)
                <= duration(''10s''))'
            - message: 'convergeFor must be at least 1s and at most 15s: write for example convergeFor:
                2s'
              rule: '!has(self.convergeFor) || !self.convergeFor.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || (duration(self.convergeFor) >= duration(''1s'') && duration(self.convergeFor) <= duration(''15s''))'
            - message: 'the shape would need more than 2000 users in a process: write fewer users, lower
                times, or more workers'
              rule: '!has(self.shape) || self.arrival.mode == ''constantRate'' || ((!has(self.shape.spikes)
                || self.shape.spikes.times * double(self.users) <= 2000.0 * double(self.workers * (has(self.workerPods)
                ? self.workerPods : 1))) && (!has(self.shape.waves) || self.shape.waves.times * double(self.users)
                <= 2000.0 * double(self.workers * (has(self.workerPods) ? self.workerPods : 1))) && (!has(self.shape.steps)
                || self.shape.steps.all(s, s.times * double(self.users) <= 2000.0 * double(self.workers
                * (has(self.workerPods) ? self.workerPods : 1)))))'
            - message: 'findLimit chooses the rate by itself: leave shape out'
              rule: '!has(self.findLimit) || !has(self.shape)'
            - message: 'findLimit chooses the rate, and a locustfile sets its own pace: leave one of them
                out'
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
              rule: '!has(self.locustfile) || (self.keys.count == 50 && self.keys.distribution == ''uniform''
                && !has(self.keys.hotKeys) && !has(self.keys.hotReads) && !has(self.keys.hotWrites) &&
                !has(self.keys.moveEvery) && !has(self.keys.valueBytes) && !has(self.keys.hotItems) &&
                !has(self.keys.ordered) && !has(self.keys.firstHotKey) && !has(self.keys.prefix))'
            - message: 'a locustfile sets its own timeouts, for example by self.client.get(path, timeout=2):
                leave operationTimeout out'
              rule: '!has(self.locustfile) || (self.operationTimeout == ''1s'')'
            - message: 'a locustfile brings its own clients, so the settings of the lab''s do not apply:
                leave roam, fixedMap, retries, sessions, reads and convergeFor out'
              rule: '!has(self.locustfile) || (!self.roam && !has(self.fixedMap) && self.retries && self.sessions
                && self.reads == ''linearizable'' && !has(self.convergeFor))'
            - message: 'a load of transactions has only read and txn: write for example mix: {read: 20,
                write: 0, txn: 80}'
              rule: '!has(self.transactions) || (has(self.mix) && self.mix.txn > 0 && self.mix.write +
                self.mix.cas + self.mix.append + self.mix.incr + self.mix.propose + self.mix.delete +
                self.mix.update + self.mix.order + self.mix.cancel == 0)'
            - message: 'PostgreSQL has no serializable transactions at replicas: leave reads and readEverywhere
                out, or write isolation: repeatableRead'
              rule: '!has(self.transactions) || self.transactions.isolation != ''serializable'' || (self.reads
                != ''serializable'' && !self.transactions.readEverywhere)'
            - message: 'this load cannot see a long fork: write transactions: {pattern: independent}'
              rule: '!has(self.stop) || !has(self.stop.longFork) || !self.stop.longFork || (has(self.transactions)
                && self.transactions.pattern == ''independent'')'
            - message: 'every transaction would time out: write a pause shorter than operationTimeout'
              rule: '!has(self.transactions) || !self.transactions.pause.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || !self.operationTimeout.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || duration(self.transactions.pause)
                < duration(self.operationTimeout)'
            - message: 'a workload needs a client: use `faultlab run --client FILE`, or write client:
                {inline: CODE}'
              rule: '!has(self.workload) || has(self.client)'
            - message: 'a client needs a workload: write workload: with one of set, register, queue, log,
                list-append'
              rule: '!has(self.client) || has(self.workload)'
            - message: 'locustfile, transactions, fixedMap, keys.valueBytes, retries and sessions do not
                apply to your own client: leave them out'
              rule: '!has(self.client) || !(has(self.locustfile) || has(self.transactions) || has(self.fixedMap)
                || has(self.keys.valueBytes) || !self.retries || !self.sessions)'
            - message: 'the mix has an operation of another workload: write add, read for set; read, write,
                cas for register; enqueue, dequeue for queue; send, poll for log; txn, read for list-append'
              rule: '!has(self.mix) || (!has(self.mix.add) || (has(self.workload) && self.workload ==
                ''set'')) && (!has(self.mix.enqueue) || (has(self.workload) && self.workload == ''queue''))
                && (!has(self.mix.dequeue) || (has(self.workload) && self.workload == ''queue'')) && (!has(self.mix.send)
                || (has(self.workload) && self.workload == ''log'')) && (!has(self.mix.poll) || (has(self.workload)
                && self.workload == ''log'')) && (!has(self.workload) || (self.mix.append + self.mix.incr
                + self.mix.propose + self.mix.delete + self.mix.update + self.mix.order + self.mix.cancel
                == 0 && (self.mix.cas == 0 || self.workload == ''register'') && (self.mix.txn == 0 ||
                self.workload == ''list-append'')))'
          status:
            description: What the load pod reports.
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
                - Waiting
                - Starting
                - Running
                - Unknown
                - Stopped
                - Finishing
                - Finished
                - Failed
                type: string
                description: 'Waiting: the system is not Ready yet. Unknown: a standing load''s pod does
                  not answer. Stopped: on Locust''s page, where it can be started again.'
              users:
                minimum: 0
                type: integer
                description: Clients that are active now.
                format: int64
              operations:
                minimum: 0
                type: integer
                description: 'Completed: ok, fail and info together.'
                format: int64
              ok:
                minimum: 0
                type: integer
                description: Operations that succeeded.
                format: int64
              fail:
                minimum: 0
                type: integer
                description: Operations that certainly did not happen.
                format: int64
              info:
                minimum: 0
                type: integer
                description: Operations with an unknown outcome.
                format: int64
              busy:
                minimum: 0
                type: integer
                description: Failed operations that were refused because the system was at its capacity.
                format: int64
              missed:
                minimum: 0
                type: integer
                description: Scheduled operations that no user was free to start in time.
                format: int64
              operationsPerSecond:
                minimum: 0
                type: number
                description: In the last second.
              offeredPerSecond:
                minimum: 0
                type: number
                description: 'For constantRate: the operations that are due each second now.'
              times:
                minimum: 0
                type: number
                description: 'For a load with a shape: the current multiplier.'
              ended:
                maxLength: 1024
                type: string
                description: Which condition of `stop` was met.
              limit:
                description: What `findLimit` has found so far.
                properties:
                  rate:
                    description: The highest operations per second that kept the bound; 0 if none did.
                    type: integer
                    format: int64
                  brokenAt:
                    type: integer
                    description: The lowest rate above that which broke it.
                    format: int64
                  limitedBy:
                    enum:
                    - system
                    - generator
                    - users
                    - maxRate
                    type: string
                    description: 'Set once the limit is found. Only with `system` is `rate` the system''s
                      limit. generator: the load lacked CPU. users: all users were busy. maxRate: that
                      rate kept the bound.'
                  steps:
                    default: []
                    description: The rates tried, in order.
                    items:
                      description: The measurements at one rate.
                      properties:
                        offeredPerSecond:
                          description: The rate that was tried.
                          type: integer
                          format: int64
                        throughput:
                          description: The operations per second that were answered without an error.
                          type: number
                        p50Ms:
                          type: number
                          description: The median latency, in ms.
                        p99Ms:
                          type: number
                          description: The 99th percentile of the latency, in ms.
                        errorRate:
                          description: The share that failed, had an unknown outcome or was missed.
                          type: number
                        missed:
                          description: Operations that no user was free to start within a second.
                          type: integer
                          format: int64
                        serviceP99Ms:
                          type: number
                          description: Like p99Ms, but counted from when a user started each operation.
                        usersBusy:
                          description: The share of the operations that were due while no user was free.
                          type: number
                        generatorBusy:
                          description: The share of the time in which the load's busiest process used
                            a CPU or waited for one.
                          type: number
                        generatorLagMs:
                          description: The 99th percentile of how late that process's event loop ran,
                            in ms.
                          type: number
                        brokenBy:
                          enum:
                          - system
                          - generator
                          - users
                          type: string
                          description: What broke the bound. Absent if the rate kept it.
                      required:
                      - offeredPerSecond
                      - throughput
                      - errorRate
                      - missed
                      - usersBusy
                      - generatorBusy
                      - generatorLagMs
                      type: object
                    maxItems: 30
                    type: array
                required:
                - rate
                type: object
              p50Ms:
                minimum: 0
                type: number
                description: The median latency in the last second, in ms.
              p99Ms:
                minimum: 0
                type: number
                description: The 99th percentile of the latency in the last second, in ms.
              startedAt:
                maxLength: 1024
                type: string
                description: When the first operation completed.
              restarts:
                minimum: 0
                type: integer
                description: 'For a standing load: how often its pod was replaced.'
                format: int64
              url:
                maxLength: 1024
                type: string
                description: The URL of Locust's page.
              pod:
                maxLength: 63
                type: string
                description: The name of the load's pod, or master.
              workerPods:
                minimum: 0
                type: integer
                description: The worker pods that are connected to the master. Set once all have been
                  created.
                format: int64
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: '!has(self.spec.workerPods) || size(self.metadata.name) <= 48'
          message: 'metadata.name is too long for the worker pods'' names to be derived from it: write
            at most 48 characters'
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long for the pod''s name to be derived from it: write at most
            52 characters'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod) && has(oldSelf.status.phase) && oldSelf.status.phase
            in [''Finished'', ''Failed'']) || self.spec == oldSelf.spec'
          message: 'this load is over, and does not start again: delete the LoadTest and apply it again'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.system == oldSelf.spec.system'
          message: 'spec.system is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.locustfile) == has(oldSelf.spec.locustfile) && (!has(self.spec.locustfile)
            || self.spec.locustfile == oldSelf.spec.locustfile))'
          message: 'spec.locustfile is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.client) == has(oldSelf.spec.client) && (!has(self.spec.client) || self.spec.client
            == oldSelf.spec.client))'
          message: 'spec.client is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.workload) == has(oldSelf.spec.workload) && (!has(self.spec.workload) || self.spec.workload
            == oldSelf.spec.workload))'
          message: 'spec.workload is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.workers == oldSelf.spec.workers'
          message: 'spec.workers is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.workerPods) == has(oldSelf.spec.workerPods) && (!has(self.spec.workerPods)
            || self.spec.workerPods == oldSelf.spec.workerPods))'
          message: 'spec.workerPods is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (!has(self.spec.client) && !has(self.spec.locustfile) && !has(self.spec.findLimit)) || (has(self.spec.mix)
            == has(oldSelf.spec.mix) && (!has(self.spec.mix) || self.spec.mix == oldSelf.spec.mix))'
          message: 'spec.mix is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (!has(self.spec.client) && !has(self.spec.locustfile) && !has(self.spec.findLimit)) || self.spec.keys
            == oldSelf.spec.keys'
          message: 'spec.keys is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.keys.prefix) == has(oldSelf.spec.keys.prefix) && (!has(self.spec.keys.prefix)
            || self.spec.keys.prefix == oldSelf.spec.keys.prefix))'
          message: 'spec.keys.prefix is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.keys.ordered) == has(oldSelf.spec.keys.ordered) && (!has(self.spec.keys.ordered)
            || self.spec.keys.ordered == oldSelf.spec.keys.ordered))'
          message: 'spec.keys.ordered is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.keys.valueBytes) == has(oldSelf.spec.keys.valueBytes) && (!has(self.spec.keys.valueBytes)
            || self.spec.keys.valueBytes == oldSelf.spec.keys.valueBytes))'
          message: 'spec.keys.valueBytes is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.keys.hotItems) == has(oldSelf.spec.keys.hotItems) && (!has(self.spec.keys.hotItems)
            || self.spec.keys.hotItems == oldSelf.spec.keys.hotItems))'
          message: 'spec.keys.hotItems is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.transactions) == has(oldSelf.spec.transactions) && (!has(self.spec.transactions)
            || self.spec.transactions == oldSelf.spec.transactions))'
          message: 'spec.transactions is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.roam == oldSelf.spec.roam'
          message: 'spec.roam is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.fixedMap) == has(oldSelf.spec.fixedMap) && (!has(self.spec.fixedMap) || self.spec.fixedMap
            == oldSelf.spec.fixedMap))'
          message: 'spec.fixedMap is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.convergeFor) == has(oldSelf.spec.convergeFor) && (!has(self.spec.convergeFor)
            || self.spec.convergeFor == oldSelf.spec.convergeFor))'
          message: 'spec.convergeFor is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.operationTimeout == oldSelf.spec.operationTimeout'
          message: 'spec.operationTimeout is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.reconnectEvery) == has(oldSelf.spec.reconnectEvery) && (!has(self.spec.reconnectEvery)
            || self.spec.reconnectEvery == oldSelf.spec.reconnectEvery))'
          message: 'spec.reconnectEvery is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.connectionProbe) == has(oldSelf.spec.connectionProbe) && (!has(self.spec.connectionProbe)
            || self.spec.connectionProbe == oldSelf.spec.connectionProbe))'
          message: 'spec.connectionProbe is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.retries == oldSelf.spec.retries'
          message: 'spec.retries is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.sessions == oldSelf.spec.sessions'
          message: 'spec.sessions is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.clientAuth) == has(oldSelf.spec.clientAuth) && (!has(self.spec.clientAuth)
            || self.spec.clientAuth == oldSelf.spec.clientAuth))'
          message: 'spec.clientAuth is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || self.spec.record == oldSelf.spec.record'
          message: 'spec.record is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            self.spec.reads == oldSelf.spec.reads'
          message: 'spec.reads is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.seed) == has(oldSelf.spec.seed) && (!has(self.spec.seed) || self.spec.seed
            == oldSelf.spec.seed))'
          message: 'spec.seed is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.shape) == has(oldSelf.spec.shape) && (!has(self.spec.shape) || self.spec.shape
            == oldSelf.spec.shape))'
          message: 'spec.shape is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.stop) == has(oldSelf.spec.stop) && (!has(self.spec.stop) || self.spec.stop
            == oldSelf.spec.stop))'
          message: 'spec.stop is fixed once the load has begun: write it as it was, or delete the LoadTest
            and apply it again; users and arrival can be changed while it runs, and the lab''s own clients
            also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.findLimit) == has(oldSelf.spec.findLimit) && (!has(self.spec.findLimit) ||
            self.spec.findLimit == oldSelf.spec.findLimit))'
          message: 'spec.findLimit is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.nodeSelector) == has(oldSelf.spec.nodeSelector) && (!has(self.spec.nodeSelector)
            || self.spec.nodeSelector == oldSelf.spec.nodeSelector))'
          message: 'spec.nodeSelector is fixed once the load has begun: write it as it was, or delete
            the LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.tolerations) == has(oldSelf.spec.tolerations) && (!has(self.spec.tolerations)
            || self.spec.tolerations == oldSelf.spec.tolerations))'
          message: 'spec.tolerations is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.affinity) == has(oldSelf.spec.affinity) && (!has(self.spec.affinity) || self.spec.affinity
            == oldSelf.spec.affinity))'
          message: 'spec.affinity is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.topologySpreadConstraints) == has(oldSelf.spec.topologySpreadConstraints) &&
            (!has(self.spec.topologySpreadConstraints) || self.spec.topologySpreadConstraints == oldSelf.spec.topologySpreadConstraints))'
          message: 'spec.topologySpreadConstraints is fixed once the load has begun: write it as it was,
            or delete the LoadTest and apply it again; users and arrival can be changed while it runs,
            and the lab''s own clients also follow mix and most of keys'
        - rule: '!(has(oldSelf.status) && has(oldSelf.status.pod)) || has(oldSelf.status.restarts) ||
            (has(self.spec.resources) == has(oldSelf.spec.resources) && (!has(self.spec.resources) ||
            self.spec.resources == oldSelf.spec.resources))'
          message: 'spec.resources is fixed once the load has begun: write it as it was, or delete the
            LoadTest and apply it again; users and arrival can be changed while it runs, and the lab''s
            own clients also follow mix and most of keys'
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.workerPods
        statusReplicasPath: .status.workerPods
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Users
      type: integer
      jsonPath: .status.users
      description: Clients that are active now.
      priority: 1
    - name: Workers
      type: integer
      jsonPath: .status.workerPods
      description: Worker pods that are connected to the master.
    - name: Ops
      type: integer
      jsonPath: .status.operations
      description: Operations completed.
    - name: Rate
      type: number
      jsonPath: .status.operationsPerSecond
      description: Operations per second just now.
    - name: Limit
      type: integer
      jsonPath: .status.limit.rate
      description: The highest rate that findLimit found.
      priority: 1
    - name: Restarts
      type: integer
      jsonPath: .status.restarts
      description: Pods that were replaced.
      priority: 1
    - name: URL
      type: string
      jsonPath: .status.url
      description: Locust's own page.
    - name: System
      type: string
      jsonPath: .spec.system.name
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
