# Generated from faultlab_operator.api by `make generate`; change the models instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: existingsystems.faultlab.dev
  labels:
    app.kubernetes.io/part-of: faultlab
spec:
  group: faultlab.dev
  scope: Namespaced
  names:
    kind: ExistingSystem
    listKind: ExistingSystemList
    plural: existingsystems
    singular: existingsystem
    shortNames:
    - existing
    categories:
    - faultlab
    - all
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Your own pods, as a system to test. The lab applies load and faults, but does not
          manage the pods.
        type: object
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Which pods are the members, and how to connect to them.
            properties:
              selector:
                description: Which pods of this namespace are the members, as in a Deployment's selector.
                properties:
                  matchLabels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: write a label's value, such as etcd
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    default: {}
                    description: Labels that every member has.
                    maxProperties: 16
                    type: object
                  matchExpressions:
                    default: []
                    description: Further conditions on every member's labels.
                    items:
                      description: One condition on a label, as in a Deployment's selector.
                      properties:
                        key:
                          description: The label's key.
                          maxLength: 317
                          minLength: 1
                          type: string
                        operator:
                          description: How the label is compared with `values`, or whether it must exist.
                          enum:
                          - In
                          - NotIn
                          - Exists
                          - DoesNotExist
                          type: string
                        values:
                          default: []
                          description: For In and NotIn.
                          items:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                            - message: write a label's value, such as etcd
                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                          maxItems: 16
                          type: array
                      required:
                      - key
                      - operator
                      type: object
                      x-kubernetes-validations:
                      - message: 'In and NotIn compare with values, Exists and DoesNotExist have none:
                          write for example {key: app, operator: In, values: [etcd]}'
                        rule: (self.operator in ['In', 'NotIn']) == (self.values.size() > 0)
                    maxItems: 8
                    type: array
                type: object
                x-kubernetes-validations:
                - message: 'an empty selector would take every pod of the namespace for a member: write
                    for example selector: {matchLabels: {app: etcd}}'
                  rule: self.matchLabels.size() + self.matchExpressions.size() > 0
              speaks:
                description: 'redis: redis-server and what is compatible with it: a primary with its replicas,
                  or a cluster. etcd: version 3.4 or later. postgres: a primary with its streaming replicas.
                  http, tcp: any service; its members are all pods that faults may hit, such as web servers,
                  database and cache. client: any other store or queue, for which a load brings your own
                  client.'
                enum:
                - redis
                - etcd
                - postgres
                - http
                - tcp
                - client
                type: string
              service:
                description: 'For http and tcp: where the load sends its requests.'
                properties:
                  name:
                    description: A Service in this namespace.
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - message: write the name of a Service, such as shop
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  port:
                    description: The Service's own port, not its targetPort.
                    maximum: 65535
                    minimum: 1
                    type: integer
                    format: int64
                required:
                - name
                - port
                type: object
              port:
                maximum: 65535
                minimum: 1
                type: integer
                description: The pods' port for clients; when left out 6379 for redis, 2379 for etcd and
                  5432 for postgres. Required for client.
                format: int64
              database:
                maxLength: 63
                minLength: 1
                type: string
                description: 'For postgres: the database in which the load keeps its table; postgres when
                  left out.'
              tls:
                description: For servers that speak TLS.
                properties:
                  caSecret:
                    description: Where the certificate of the CA is that signed the servers'.
                    properties:
                      name:
                        description: A Secret in this namespace.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: write the name of a Secret in this namespace, such as demo-users
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      key:
                        default: ca.crt
                        description: Its key with the certificate, as PEM.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: write a key of the Secret, such as ca.crt
                          rule: self.matches('^[-._a-zA-Z0-9]+$')
                    required:
                    - name
                    type: object
                  serverName:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: write a host name, such as db.shop.svc
                      rule: self.matches('^[-a-zA-Z0-9]{1,63}(\\.[-a-zA-Z0-9]{1,63})*$')
                    description: A name that every server's certificate has. When left out, a store's
                      certificates must have their pods' IP addresses, at which the lab connects.
                required:
                - caSecret
                type: object
              credentials:
                description: For servers that ask for a password; none when left out.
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
              leader:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: write the name of one of the pods, such as redis-0
                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                description: The leader's pod, for members that do not report it. Trusted until it is
                  changed here.
            required:
            - selector
            - speaks
            type: object
            x-kubernetes-validations:
            - message: 'http and tcp are reached through a Service: write for example service: {name:
                shop, port: 80}'
              rule: has(self.service) || !(self.speaks in ['http', 'tcp'])
            - message: 'the clients of a store connect to its pods: leave service out, or write speaks:
                http or tcp'
              rule: '!has(self.service) || self.speaks in [''http'', ''tcp'']'
            - message: 'port, leader and credentials are for stores: leave them out, and write the Service''s
                port in service.port'
              rule: '!has(self.service) || !(has(self.port) || has(self.leader) || has(self.credentials))'
            - message: 'speaks: client needs the pods'' port, and leaves TLS to your client: write for
                example port: 4222, and leave tls out'
              rule: self.speaks != 'client' || (has(self.port) && !has(self.tls))
            - message: 'database is for speaks: postgres: leave it out'
              rule: '!has(self.database) || self.speaks == ''postgres'''
          status:
            description: 'What the operator sees of the members.


              Conditions: Accepted (the pods are there, speak the configured protocol and may be tested),
              Ready (all

              serve; a store''s follow one leader, and a Service has ready endpoints), Available and

              SurvivesNodeLoss.'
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
                description: The selected pods as the operator last saw them.
                items:
                  description: One member as the operator last saw it.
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
                    address:
                      maxLength: 45
                      type: string
                      description: The pod's IP address.
                    part:
                      maxLength: 63
                      type: string
                      description: 'What a fault''s `part` calls it: its shard in a Redis Cluster; behind
                        a Service, its Deployment or StatefulSet.'
                    workload:
                      description: The controller that keeps a pod running; a Deployment rather than its
                        ReplicaSet.
                      properties:
                        kind:
                          description: Deployment, StatefulSet, DaemonSet, an operator's own kind such
                            as Cluster, or Pod for a pod without a controller.
                          maxLength: 63
                          type: string
                        name:
                          description: Its name.
                          maxLength: 253
                          type: string
                      required:
                      - kind
                      - name
                      type: object
                    reachable:
                      description: Whether it answered when it was last asked; behind a Service, whether
                        it runs.
                      type: boolean
                    ready:
                      default: false
                      description: Whether it reports that it can serve clients.
                      type: boolean
                    role:
                      maxLength: 32
                      type: string
                      description: 'In the server''s own words: master or slave; leader, follower or learner;
                        primary or replica.'
                    term:
                      minimum: 0
                      type: integer
                      description: The term that it reports, if its protocol has terms.
                      format: int64
                    leader:
                      maxLength: 63
                      type: string
                      description: Whom it follows.
                    version:
                      maxLength: 64
                      type: string
                      description: The server's version.
                  required:
                  - name
                  - reachable
                  type: object
                maxItems: 250
                type: array
              placement:
                maxLength: 2048
                type: string
                description: The members on each node, as `kubectl get -o wide` shows them.
              hasBeenReady:
                type: boolean
                description: True once the system has been Ready.
              readyMembers:
                maxLength: 16
                type: string
                description: 'As `kubectl get` shows it: 3/3.'
              leader:
                maxLength: 63
                type: string
                description: The leader that most members follow; none with shards.
              shards:
                minimum: 0
                type: integer
                description: The number of shards of a Redis Cluster.
                format: int64
              term:
                minimum: 0
                type: integer
                description: That leader's term; Redis has none.
                format: int64
              stickyMembers:
                items:
                  maxLength: 253
                  type: string
                maxItems: 250
                type: array
                description: The members behind the Service, if its sessionAffinity keeps each client
                  on one pod.
            type: object
        required:
        - spec
        x-kubernetes-validations:
        - rule: size(self.metadata.name) <= 52
          message: 'metadata.name is too long: write at most 52 characters'
        - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
          message: 'a system''s name is also its Service''s name: write lowercase letters, digits and
            ''-'', beginning with a letter, such as demo or demo-2'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      description: All members serve, and those of a store follow one leader.
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      description: Why, or why not.
    - name: Protocol
      type: string
      jsonPath: .spec.speaks
      description: How clients talk to it.
    - name: Leader
      type: string
      jsonPath: .status.leader
      description: The leader that most members follow.
    - name: Term
      type: integer
      jsonPath: .status.term
      description: That leader's.
      priority: 1
    - name: Members
      type: string
      jsonPath: .status.readyMembers
      description: Ready members out of all members.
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
