# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: lockcomparisons.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: LockComparison
    listKind: LockComparisonList
    plural: lockcomparisons
    singular: lockcomparison
    shortNames:
    - locks
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: One critical section, guarded by several locks side by side.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The same clients on every backend. The scheduling fields are the servers'.
            properties:
              backends:
                default:
                - type: redis
                  persistence: none
                  restarts: atOnce
                - type: redlock
                  persistence: none
                  restarts: atOnce
                - type: etcd
                  persistence: none
                  restarts: atOnce
                - type: raft
                  persistence: none
                  restarts: atOnce
                description: The locks to compare; each gets its own servers and clients.
                items:
                  description: One way to have a lock.
                  properties:
                    type:
                      description: 'redis: a key on one server. redlock: the same key on a majority of
                        independent servers. etcd: a place in its queue. raft: a key in a RaftCluster.'
                      enum:
                      - redis
                      - redlock
                      - etcd
                      - raft
                      type: string
                    client:
                      enum:
                      - redis-py
                      - etcd3
                      type: string
                      description: 'A library whose Lock is judged in place of the lab''s own client:
                        redis-py on redis, etcd3 on etcd. It gets its own servers, and tables, pods and
                        expectations use its name.'
                    lockClass:
                      description: 'Your own lock: a Python file whose class `Lock` has `acquire` and
                        `release`. It gets the addresses of

                        the backend''s servers. `faultlab run --client FILE` adds such a backend.'
                      properties:
                        inline:
                          maxLength: 131072
                          minLength: 1
                          type: string
                          description: The file's text.
                        configMap:
                          description: One key of a ConfigMap. Its other keys lie beside the file, as
                            modules and as data.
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
                          description: Binary and large files by path, each as `gzip < FILE | base64`
                            prints it.
                        path:
                          maxLength: 255
                          type: string
                          x-kubernetes-validations:
                          - message: write a path within the load's folder, such as load/shop.py
                            rule: self.matches('^[^/\\n][^\\n]*$')
                          description: The client's path among the files; client.py when left out. Its
                            text is inline, or else one of them.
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
                        name:
                          description: The lock's name in tables, pods, faults and expectations.
                          maxLength: 20
                          type: string
                          x-kubernetes-validations:
                          - message: write lowercase letters, digits and '-', such as my-lock
                            rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'a client has one source: use `faultlab run --client FILE`, or write
                          either inline or configMap: {name: NAME}, or put it among the files'
                        rule: 'has(self.inline) ? !has(self.configMap) : (has(self.configMap) || has(self.files)
                          || has(self.packedFiles))'
                      - message: 'the names redis, redlock, etcd, raft, redis-py, etcd3, guard, locust
                          are the lab''s: write another, such as my-lock'
                        rule: '!(self.name in [''redis'', ''redlock'', ''etcd'', ''raft'', ''redis-py'',
                          ''etcd3'', ''guard'', ''locust''])'
                    servers:
                      maximum: 9
                      minimum: 1
                      type: integer
                      description: 'For redlock: the number of servers; 5 by default.'
                      format: int64
                    members:
                      maximum: 9
                      minimum: 1
                      type: integer
                      description: 'For etcd and raft: the number of members; 3 by default.'
                      format: int64
                    persistence:
                      description: 'For redis and redlock: what a server retains after it was killed.
                        none, the default: nothing. everysec or always: everything. A power failure takes
                        the last second from everysec.'
                      enum:
                      - none
                      - everysec
                      - always
                      type: string
                    restarts:
                      description: 'For redlock: when a restarted server takes part again; atOnce by default.
                        delayed: after one lease, when every lock that it may have forgotten has expired.'
                      enum:
                      - atOnce
                      - delayed
                      type: string
                  required:
                  - type
                  type: object
                  x-kubernetes-validations:
                  - message: 'servers and members must be odd: write 3, 5, 7 or 9 (an even number adds
                      one but tolerates no further failure)'
                    rule: (!has(self.servers) || self.servers % 2 == 1) && (!has(self.members) || self.members
                      % 2 == 1)
                  - message: 'servers belong to redlock: redis is one server, and etcd and raft have members'
                    rule: '!has(self.servers) || self.type == ''redlock'''
                  - message: 'members belong to etcd and raft: redis is one server, and redlock has servers'
                    rule: '!has(self.members) || self.type in [''etcd'', ''raft'']'
                  - message: 'persistence belongs to redis and redlock: etcd and raft keep everything;
                      leave it out'
                    rule: self.type in ['redis', 'redlock'] || !has(self.persistence) || self.persistence
                      == 'none'
                  - message: 'restarts: delayed belongs to redlock, whose other servers go on meanwhile:
                      leave it out'
                    rule: self.type == 'redlock' || !has(self.restarts) || self.restarts == 'atOnce'
                  - message: 'client: redis-py needs type: redis, and client: etcd3 needs type: etcd'
                    rule: '!has(self.client) || self.type == (self.client == ''etcd3'' ? ''etcd'' : ''redis'')'
                  - message: 'a lockClass is the backend''s client, and decides which servers count: leave
                      client and restarts out'
                    rule: '!has(self.lockClass) || !has(self.client) && (!has(self.restarts) || self.restarts
                      == ''atOnce'')'
                maxItems: 8
                minItems: 1
                type: array
              lease:
                default: 3s
                description: How long a lock lasts without renewal; at least 2s. A client renews it for
                  at most its expected work time plus one lease, so a hung client cannot keep the lock.
                  If a renewal fails, the client leaves while a twentieth of the lease is left.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              clients:
                default: 5
                description: Clients per backend, in addition to the holder.
                maximum: 200
                minimum: 1
                type: integer
                format: int64
              steps:
                description: More and more clients, in place of `clients`; a run reports how each lock
                  performed at each step.
                properties:
                  clients:
                    description: The number of clients at each step, such as [1, 10, 50]. Backends take
                      turns going through the steps.
                    items:
                      maximum: 200
                      minimum: 1
                      type: integer
                      format: int64
                    maxItems: 6
                    minItems: 1
                    type: array
                  every:
                    default: 10s
                    description: The duration of a step.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                required:
                - clients
                type: object
                x-kubernetes-validations:
                - message: 'steps.clients must grow from step to step: write them in ascending order and
                    each once, such as [1, 10, 50]'
                  rule: '[0, 1, 2, 3, 4].all(i, i + 1 >= size(self.clients) || self.clients[i] < self.clients[i
                    + 1])'
              workPerHold:
                default: 50ms
                description: How long a client holds the lock.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              rest:
                default: 200ms
                description: The pause between a client's holds. With 0s one client may keep winning a
                  Redis lock, which has no queue.
                maxLength: 16
                type: string
                x-kubernetes-validations:
                - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                  rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
              holder:
                description: The client that faults aim at, in a pod of its own for each backend.
                properties:
                  after:
                    default: 0s
                    description: How long after its start it first takes the lock.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  workPerHold:
                    default: 50ms
                    description: How long it holds the lock.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  rest:
                    default: 200ms
                    description: Between two holds.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration that is not negative, such as 250ms, 10s, 1.5s or 1m30s
                      rule: self.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                  extend:
                    default: true
                    description: Whether it renews its lease while it holds the lock.
                    type: boolean
                type: object
                default:
                  after: 0s
                  workPerHold: 50ms
                  rest: 200ms
                  extend: true
              record:
                type: boolean
                description: 'Keep every operation in the history that a Scenario checks. On unless it
                  is false. Turn it off for a comparison that runs for hours: the clients then keep only
                  their counts, come back after a restart and can be edited, and etcd compacts its old
                  revisions.'
              load:
                description: Where the clients, the guard and the dashboard run, and their resources.
                properties:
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
            type: object
            x-kubernetes-validations:
            - message: 'backends and record cannot be changed: delete this resource and apply it again'
              rule: 'self.backends.map(b, [b.type, (has(b.lockClass) ? b.lockClass.name : has(b.client)
                ? b.client : b.type), has(b.persistence) ? b.persistence : ''none'', has(b.restarts) ?
                b.restarts : ''atOnce'']) == oldSelf.backends.map(b, [b.type, (has(b.lockClass) ? b.lockClass.name
                : has(b.client) ? b.client : b.type), has(b.persistence) ? b.persistence : ''none'', has(b.restarts)
                ? b.restarts : ''atOnce'']) && self.backends.map(b, [has(b.servers) ? b.servers : 0, has(b.members)
                ? b.members : 0]) == oldSelf.backends.map(b, [has(b.servers) ? b.servers : 0, has(b.members)
                ? b.members : 0]) && (has(self.record) && !self.record) == (has(oldSelf.record) && !oldSelf.record)'
            - message: 'a comparison that records a history is made once: delete this resource and apply
                it again, with record: false if you want to edit it later'
              rule: '(has(self.record) && !self.record) || (self.lease == oldSelf.lease && self.clients
                == oldSelf.clients && self.workPerHold == oldSelf.workPerHold && self.rest == oldSelf.rest
                && self.holder == oldSelf.holder && self.backends.filter(b, has(b.lockClass)).map(b, b.lockClass)
                == oldSelf.backends.filter(b, has(b.lockClass)).map(b, b.lockClass) && (has(self.steps)
                ? has(oldSelf.steps) && self.steps == oldSelf.steps : !has(oldSelf.steps)) && (has(self.load)
                ? has(oldSelf.load) && self.load == oldSelf.load : !has(oldSelf.load)) && (has(self.nodeSelector)
                ? has(oldSelf.nodeSelector) && self.nodeSelector == oldSelf.nodeSelector : !has(oldSelf.nodeSelector))
                && (has(self.tolerations) ? has(oldSelf.tolerations) && self.tolerations == oldSelf.tolerations
                : !has(oldSelf.tolerations)) && (has(self.affinity) ? has(oldSelf.affinity) && self.affinity
                == oldSelf.affinity : !has(oldSelf.affinity)) && (has(self.topologySpreadConstraints)
                ? has(oldSelf.topologySpreadConstraints) && self.topologySpreadConstraints == oldSelf.topologySpreadConstraints
                : !has(oldSelf.topologySpreadConstraints)) && (has(self.resources) ? has(oldSelf.resources)
                && self.resources == oldSelf.resources : !has(oldSelf.resources)))'
            - message: 'a backend is there twice: write each type once for each client, and give each
                lockClass a name of its own'
              rule: 'self.backends.all(b, self.backends.exists_one(o, (has(o.lockClass) ? o.lockClass.name
                : has(o.client) ? o.client : o.type) == (has(b.lockClass) ? b.lockClass.name : has(b.client)
                ? b.client : b.type)))'
            - message: lease must be at least 2s, which is the least that etcd grants, and at most 5m
              rule: '!self.lease.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || (duration(self.lease)
                >= duration(''2s'') && duration(self.lease) <= duration(''5m''))'
            - message: workPerHold must be at most 1h
              rule: '!self.lease.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'') || !self.workPerHold.matches(''^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$'')
                || duration(self.workPerHold) <= duration(''1h'')'
            - message: 'the holder''s lease is over before its work is: write holder.extend: true, or
                a lease that is longer than holder.workPerHold'
              rule: self.holder.extend || !self.lease.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$')
                || !self.holder.workPerHold.matches('^([0-9]{1,7}(\\.[0-9]{1,3})?(ms|s|m|h))+$') || duration(self.holder.workPerHold)
                < duration(self.lease)
            default:
              backends:
              - type: redis
                persistence: none
                restarts: atOnce
              - type: redlock
                persistence: none
                restarts: atOnce
              - type: etcd
                persistence: none
                restarts: atOnce
              - type: raft
                persistence: none
                restarts: atOnce
              lease: 3s
              clients: 5
              workPerHold: 50ms
              rest: 200ms
              holder:
                after: 0s
                workPerHold: 50ms
                rest: 200ms
                extend: true
          status:
            description: The locks side by side.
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
              backends:
                default: []
                description: What was seen of each lock.
                items:
                  description: What was seen of one lock.
                  properties:
                    holds:
                      minimum: 0
                      type: integer
                      description: How often the lock was acquired.
                      format: int64
                    overlaps:
                      minimum: 0
                      type: integer
                      description: Tenures that began while another could still rely on its lease.
                      format: int64
                    staleWrites:
                      minimum: 0
                      type: integer
                      description: Writes that arrived after a later holder had entered.
                      format: int64
                    staleRefused:
                      minimum: 0
                      type: integer
                      description: Of these, how many a register that compares tokens refused.
                      format: int64
                    type:
                      description: The name of the backend's class or client, or else its type.
                      maxLength: 20
                      type: string
                    beforeRestart:
                      description: The part of the counters that dates from before the guard's last start.
                      properties:
                        holds:
                          minimum: 0
                          type: integer
                          description: How often the lock was acquired.
                          format: int64
                        overlaps:
                          minimum: 0
                          type: integer
                          description: Tenures that began while another could still rely on its lease.
                          format: int64
                        staleWrites:
                          minimum: 0
                          type: integer
                          description: Writes that arrived after a later holder had entered.
                          format: int64
                        staleRefused:
                          minimum: 0
                          type: integer
                          description: Of these, how many a register that compares tokens refused.
                          format: int64
                      type: object
                    acquireP50Ms:
                      minimum: 0
                      type: number
                      description: The median time to acquire it, in ms.
                    acquireP99Ms:
                      minimum: 0
                      type: number
                      description: The 99th percentile of that time, in ms.
                    availablePercent:
                      maximum: 100
                      minimum: 0
                      type: number
                      description: The share of the time in which the lock was available, since the first
                        hold after the guard's last start. It is unavailable whenever a client waits and
                        nobody gets it for more than a second, even if somebody holds it.
                    longestOutageMs:
                      minimum: 0
                      type: integer
                      description: The longest time that it was unavailable, in ms. Only a standing comparison
                        has it.
                      format: int64
                  required:
                  - type
                  type: object
                maxItems: 8
                type: array
              readyMembers:
                maxLength: 16
                type: string
                description: Ready members out of all, as `kubectl get` shows it.
              startedClients:
                default: []
                description: The client pods that have been created. Those that record a history are created
                  once.
                items:
                  maxLength: 63
                  type: string
                maxItems: 16
                type: array
              etcdVolumes:
                additionalProperties:
                  items:
                    maxLength: 63
                    type: string
                  maxItems: 9
                  type: array
                default: {}
                description: The uids of the volume claims of etcd's members, by backend.
                maxProperties: 8
                type: object
              guardStartedAt:
                maxLength: 40
                type: string
                description: When the guard last started; RFC 3339.
              overlaps:
                maxLength: 320
                type: string
                description: By backend, for `kubectl get`.
              staleWrites:
                maxLength: 320
                type: string
                description: Late writes that a register without fencing accepted, by backend.
              staleAccepted:
                maxLength: 320
                type: string
                description: Late writes that even a register with fencing accepted, by backend.
              staleRefused:
                maxLength: 320
                type: string
                description: Late writes that a register with fencing refused, by backend.
              holds:
                maxLength: 320
                type: string
                description: By backend.
              acquireP50:
                maxLength: 320
                type: string
                description: In ms, by backend.
              acquireP99:
                maxLength: 320
                type: string
                description: In ms, by backend.
              available:
                maxLength: 320
                type: string
                description: The percentage of the time in which the lock was available, by backend.
            type: object
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 40
          message: 'metadata.name is too long for member names to be derived from it: write at most 40
            characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is also its Service''s name: write lowercase letters, digits and
            ''-'', beginning with a letter, such as demo or demo-2'
        - rule: '!has(self.spec) || self.spec.backends.all(b, !has(b.lockClass) || size(self.metadata.name)
            + size(b.lockClass.name) < 52)'
          message: 'metadata.name and a lockClass''s name are too long for pod names to be derived from
            them: write at most 51 characters together'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Members
      type: string
      jsonPath: .status.readyMembers
    - name: Overlaps
      type: string
      jsonPath: .status.overlaps
      description: Times that two held the lock at once.
    - name: StaleAccepted
      type: string
      jsonPath: .status.staleAccepted
      description: Late writes that were accepted.
    - name: StaleRefused
      type: string
      jsonPath: .status.staleRefused
      description: Late writes refused for their token.
    - name: StaleWrites
      type: string
      jsonPath: .status.staleWrites
      description: All late writes.
      priority: 1
    - name: Holds
      type: string
      jsonPath: .status.holds
      priority: 1
    - name: P50(ms)
      type: string
      jsonPath: .status.acquireP50
      description: To acquire the lock.
      priority: 1
    - name: P99(ms)
      type: string
      jsonPath: .status.acquireP99
      description: To acquire the lock.
      priority: 1
    - name: Available(%)
      type: string
      jsonPath: .status.available
      description: Of the time.
      priority: 1
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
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
