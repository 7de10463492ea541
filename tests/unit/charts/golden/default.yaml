---
# Source: faultlab/templates/namespaces.yaml
apiVersion: v1
kind: Namespace
metadata:
  name: "faultlab"
  labels:
    app.kubernetes.io/name: faultlab-systems
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
    faultlab.dev/chaos: enabled
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    helm.sh/resource-policy: keep
---
# Source: faultlab/templates/agent-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-operator
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
---
# Source: faultlab/templates/artifacts.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: faultlab-artifacts
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
  annotations:
    # Runs outlive the lab: a later one finds them again.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 4Gi
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: faultlab-operator
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
rules:
  # Which kinds there are (its own come and go with their CRDs), and where faults are allowed.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # The zones and readiness of the members' nodes. The cluster's own addresses, which a fault on hosts outside it
  # leaves alone.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list]
  # Whether the cluster checks faults that name other namespaces, and those that remove pods.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [faultlab-cross-namespace, faultlab-pod-faults]
    verbs: [get]
  - apiGroups: [faultlab.dev]
    resources: [byzantinegroups, clockfaults, diskfaults, existingsystems, httpfaults, liefaults, loadtests, lockcomparisons, multileaderstores, networkfaults, networkpartitions, nodefaults, orderprocessings, paxosgroups, podfaults, processfaults, quorumstores, raftclusters, replicatedstores, scenarios, shardedstores, stressfaults]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # A scenario makes its systems, load and faults, and removes them when it is done.
  # The lab's page makes and heals faults, and switches a ShardedStore's mitigator.
  - apiGroups: [faultlab.dev]
    resources: [byzantinegroups, clockfaults, diskfaults, existingsystems, httpfaults, liefaults, loadtests, lockcomparisons, multileaderstores, networkfaults, networkpartitions, nodefaults, orderprocessings, paxosgroups, podfaults, processfaults, quorumstores, raftclusters, replicatedstores, shardedstores, stressfaults]
    verbs: [create, patch, delete]
  # From the lab's page scenarios are run, and a finished one makes room for the next of its name.
  - apiGroups: [faultlab.dev]
    resources: [scenarios]
    verbs: [create, delete]
  - apiGroups: [faultlab.dev]
    resources: [byzantinegroups/status, clockfaults/status, diskfaults/status, existingsystems/status, httpfaults/status, liefaults/status, loadtests/status, lockcomparisons/status, multileaderstores/status, networkfaults/status, networkpartitions/status, nodefaults/status, orderprocessings/status, paxosgroups/status, podfaults/status, processfaults/status, quorumstores/status, raftclusters/status, replicatedstores/status, scenarios/status, shardedstores/status, stressfaults/status]
    verbs: [patch]
  # When a status is refused, the operator looks whether another object has taken the name meanwhile.
  - apiGroups: [faultlab.dev]
    resources: [byzantinegroups, clockfaults, diskfaults, existingsystems, httpfaults, liefaults, loadtests, lockcomparisons, multileaderstores, networkfaults, networkpartitions, nodefaults, orderprocessings, paxosgroups, podfaults, processfaults, quorumstores, raftclusters, replicatedstores, scenarios, shardedstores, stressfaults]
    verbs: [get]
  # A system's children, by server-side apply (which is patch, and create where there is none yet).
  - apiGroups: [""]
    resources: [configmaps, services]
    verbs: [create, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [create, patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [create, patch]
  # What a scenario brings along as plain manifests is made, looked at until it is up, and removed.
  - apiGroups: [""]
    resources: [configmaps, services]
    verbs: [get, delete]
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [create, get, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, delete]
  # A fault on links also acts on the addresses of the Services in front of its pods.
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  # A run records the ready endpoints of its load's Service.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # A run keeps its containers' logs. The operator reads those of pods that the Scenario did not create only in
  # namespaces with the label faultlab.dev/diagnostics. Only Events say that a probe ended a container.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # The key by which a system's members prove themselves to each other, and the operator to them. RBAC cannot
  # say which Secrets; whoever may create pods may have them shown by one anyway.
  # Also a load's copy of the Secrets that have opted in by the label faultlab.dev/load.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, get]
  # A system becomes an owner of its members' volumes, and those of members that were removed are deleted.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, patch, delete]
  # A load's pod is made, a member's is deleted to be rolled out or replaced.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, patch, delete]
  # A PodFault asks a pod's controller whether it would replace the pod, evicts pods, and restarts workloads.
  - apiGroups: [apps]
    resources: [replicasets, daemonsets]
    verbs: [get]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [apps]
    resources: [deployments, daemonsets]
    verbs: [patch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: faultlab-operator
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: faultlab-operator
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: faultlab-system
---
# Source: faultlab/templates/agent-rbac.yaml
# An agent that is told to end asks whether the agents as a whole are, or their namespace: then it heals what it cut.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [faultlab-agent]
    verbs: [get]
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [faultlab-system]
    verbs: [get]
---
# Source: faultlab/templates/operator-rbac.yaml
# In its own namespace: the lock that makes it the only one, the agents' key and the pages' token.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-operator-home
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [faultlab-operator]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [faultlab-agent, faultlab-token]
    verbs: [get]
---
# Source: faultlab/templates/agent-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-agent
subjects:
  - kind: ServiceAccount
    name: faultlab-agent
    namespace: faultlab-system
---
# Source: faultlab/templates/operator-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-operator-home
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-operator-home
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: faultlab-system
---
# Source: faultlab/templates/pages.yaml
apiVersion: v1
kind: Service
metadata:
  name: faultlab-pages
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
  ports:
    - name: pages
      port: 8080
      targetPort: http
      protocol: TCP
    - name: locust
      port: 8089
      targetPort: locust
      protocol: TCP
---
# Source: faultlab/templates/agent.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: faultlab-agent
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-agent
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: faultlab-agent
      app.kubernetes.io/part-of: faultlab
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: faultlab-agent
        app.kubernetes.io/part-of: faultlab
        app.kubernetes.io/version: "0.7.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: faultlab-0.7.0
    spec:
      serviceAccountName: faultlab-agent
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      # It enters the network namespaces of the node's containers, and is there when the node's own network is all
      # that works.
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: agent
          image: faultlab/faultlab:0.7.0
          imagePullPolicy: Never
          command: [faultlab-agent, --at-end, ask, --node, $(NODE_NAME)]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: http
              containerPort: 7010
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 48Mi
          securityContext:
            privileged: true
            runAsUser: 0
            runAsGroup: 0
            runAsNonRoot: false
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: agent-key
              mountPath: /etc/faultlab/agent
              readOnly: true
            - name: runtime
              mountPath: /run/containerd
              readOnly: true
      volumes:
        # The operator makes it at its first start; until then this pod waits.
        - name: agent-key
          secret:
            secretName: faultlab-agent
        - name: runtime
          hostPath:
            path: /run/containerd
            type: DirectoryOrCreate  # CRI-O and Docker have none: there the agent goes by cgroups.
      tolerations:
        - operator: Exists
---
# Source: faultlab/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: faultlab-operator
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  replicas: 1
  # One at a time: the volume is one pod's, and so is the leader's lock.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: faultlab-operator
      app.kubernetes.io/part-of: faultlab
  template:
    metadata:
      labels:
        app.kubernetes.io/name: faultlab-operator
        app.kubernetes.io/part-of: faultlab
        app.kubernetes.io/version: "0.7.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: faultlab-0.7.0
    spec:
      serviceAccountName: faultlab-operator
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: faultlab/faultlab:0.7.0
          imagePullPolicy: Never
          command: [faultlab-operator]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The same pod's next container goes on holding the leader's lock.
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: FAULTLAB_WORLD
              value: kubernetes
            - name: FAULTLAB_IMAGE
              value: faultlab/faultlab:0.7.0
            - name: FAULTLAB_IMAGE_PULL_POLICY
              value: Never
            - name: FAULTLAB_NAMESPACES
              value: ""
            - name: FAULTLAB_DATA_DIR
              value: /data
            - name: FAULTLAB_HTTP_PORT
              value: "8080"
            - name: FAULTLAB_LOCUST_PORT
              value: "8089"
            - name: FAULTLAB_PAGES_URL
              value: ""
            - name: FAULTLAB_LOCUST_URL
              value: ""
            - name: FAULTLAB_KEEP_RUNS
              value: "100"
            - name: FAULTLAB_KEEP_BYTES
              value: "2Gi"
            - name: FAULTLAB_KEEP_AGE
              value: "30d"
          ports:
            - name: http
              containerPort: 8080
              protocol: TCP
            - name: locust
              containerPort: 8089
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: faultlab-artifacts
        - name: tmp
          emptyDir: {}
---
# Source: faultlab/templates/admission.yaml
# A fault may name another namespace only if its author may create that kind of fault there too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-cross-namespace
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources:
          - clockfaults
          - clockfaults/status
          - diskfaults
          - diskfaults/status
          - httpfaults
          - httpfaults/status
          - liefaults
          - liefaults/status
          - networkfaults
          - networkfaults/status
          - networkpartitions
          - networkpartitions/status
          - nodefaults
          - nodefaults/status
          - podfaults
          - podfaults/status
          - processfaults
          - processfaults/status
          - stressfaults
          - stressfaults/status
          - scenarios
          - scenarios/status
  matchConditions:
    # The operator creates the faults of Scenarios, which were checked themselves.
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:faultlab-system:faultlab-operator'
    # Administrators, and the garbage collector, which removes finalizers and owner references.
    - name: not-allowed-everywhere
      expression: "!authorizer.group('faultlab.dev').resource('*').check(request.operation.lowerAscii()).allowed()"
  variables:
    - name: plurals
      expression: '{"ClockFault":"clockfaults","DiskFault":"diskfaults","HttpFault":"httpfaults","LieFault":"liefaults","NetworkFault":"networkfaults","NetworkPartition":"networkpartitions","NodeFault":"nodefaults","PodFault":"podfaults","ProcessFault":"processfaults","StressFault":"stressfaults"}'
    - name: faults
      expression: >-
        request.kind.kind == 'Scenario' ? dyn(object).spec.?timeline.orValue([]).map(e, e.fault) : [dyn(object)]
    # Each is RESOURCE/NAMESPACE. Joined and split again, because CEL has no flatten() in Kubernetes 1.30.
    - name: targets
      expression: >-
        variables.faults
        .filter(f, type(f.spec.?selector.?namespaces.orValue(null)) == list)
        .map(f, f.spec.selector.namespaces.filter(n, n != request.namespace)
        .map(n, variables.plurals[f.kind] + '/' + string(n)).join(' '))
        .join(' ').split(' ').filter(t, t != '')
  validations:
    # The operator injects what a fault's status says, down to the ids of containers.
    - expression: request.kind.kind == 'Scenario' || request.?subResource.orValue('') != 'status'
      reason: Forbidden
      message: only the operator writes the status of a fault
    - expression: size(variables.targets) <= 64
      message: a fault may name at most 4 namespaces
    # One validation for each target: the cost limit of an expression allows only two calls of the authorizer.
    - expression: size(variables.targets) <= 0 || variables.targets.indexOf(variables.targets[0]) < 0 || authorizer.group('faultlab.dev').resource(variables.targets[0].split('/')[0]).namespace(variables.targets[0].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[0].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 1 || variables.targets.indexOf(variables.targets[1]) < 1 || authorizer.group('faultlab.dev').resource(variables.targets[1].split('/')[0]).namespace(variables.targets[1].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[1].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 2 || variables.targets.indexOf(variables.targets[2]) < 2 || authorizer.group('faultlab.dev').resource(variables.targets[2].split('/')[0]).namespace(variables.targets[2].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[2].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 3 || variables.targets.indexOf(variables.targets[3]) < 3 || authorizer.group('faultlab.dev').resource(variables.targets[3].split('/')[0]).namespace(variables.targets[3].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[3].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 4 || variables.targets.indexOf(variables.targets[4]) < 4 || authorizer.group('faultlab.dev').resource(variables.targets[4].split('/')[0]).namespace(variables.targets[4].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[4].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 5 || variables.targets.indexOf(variables.targets[5]) < 5 || authorizer.group('faultlab.dev').resource(variables.targets[5].split('/')[0]).namespace(variables.targets[5].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[5].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 6 || variables.targets.indexOf(variables.targets[6]) < 6 || authorizer.group('faultlab.dev').resource(variables.targets[6].split('/')[0]).namespace(variables.targets[6].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[6].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 7 || variables.targets.indexOf(variables.targets[7]) < 7 || authorizer.group('faultlab.dev').resource(variables.targets[7].split('/')[0]).namespace(variables.targets[7].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[7].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 8 || variables.targets.indexOf(variables.targets[8]) < 8 || authorizer.group('faultlab.dev').resource(variables.targets[8].split('/')[0]).namespace(variables.targets[8].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[8].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 9 || variables.targets.indexOf(variables.targets[9]) < 9 || authorizer.group('faultlab.dev').resource(variables.targets[9].split('/')[0]).namespace(variables.targets[9].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[9].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 10 || variables.targets.indexOf(variables.targets[10]) < 10 || authorizer.group('faultlab.dev').resource(variables.targets[10].split('/')[0]).namespace(variables.targets[10].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[10].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 11 || variables.targets.indexOf(variables.targets[11]) < 11 || authorizer.group('faultlab.dev').resource(variables.targets[11].split('/')[0]).namespace(variables.targets[11].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[11].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 12 || variables.targets.indexOf(variables.targets[12]) < 12 || authorizer.group('faultlab.dev').resource(variables.targets[12].split('/')[0]).namespace(variables.targets[12].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[12].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 13 || variables.targets.indexOf(variables.targets[13]) < 13 || authorizer.group('faultlab.dev').resource(variables.targets[13].split('/')[0]).namespace(variables.targets[13].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[13].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 14 || variables.targets.indexOf(variables.targets[14]) < 14 || authorizer.group('faultlab.dev').resource(variables.targets[14].split('/')[0]).namespace(variables.targets[14].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[14].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 15 || variables.targets.indexOf(variables.targets[15]) < 15 || authorizer.group('faultlab.dev').resource(variables.targets[15].split('/')[0]).namespace(variables.targets[15].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[15].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 16 || variables.targets.indexOf(variables.targets[16]) < 16 || authorizer.group('faultlab.dev').resource(variables.targets[16].split('/')[0]).namespace(variables.targets[16].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[16].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 17 || variables.targets.indexOf(variables.targets[17]) < 17 || authorizer.group('faultlab.dev').resource(variables.targets[17].split('/')[0]).namespace(variables.targets[17].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[17].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 18 || variables.targets.indexOf(variables.targets[18]) < 18 || authorizer.group('faultlab.dev').resource(variables.targets[18].split('/')[0]).namespace(variables.targets[18].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[18].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 19 || variables.targets.indexOf(variables.targets[19]) < 19 || authorizer.group('faultlab.dev').resource(variables.targets[19].split('/')[0]).namespace(variables.targets[19].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[19].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 20 || variables.targets.indexOf(variables.targets[20]) < 20 || authorizer.group('faultlab.dev').resource(variables.targets[20].split('/')[0]).namespace(variables.targets[20].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[20].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 21 || variables.targets.indexOf(variables.targets[21]) < 21 || authorizer.group('faultlab.dev').resource(variables.targets[21].split('/')[0]).namespace(variables.targets[21].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[21].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 22 || variables.targets.indexOf(variables.targets[22]) < 22 || authorizer.group('faultlab.dev').resource(variables.targets[22].split('/')[0]).namespace(variables.targets[22].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[22].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 23 || variables.targets.indexOf(variables.targets[23]) < 23 || authorizer.group('faultlab.dev').resource(variables.targets[23].split('/')[0]).namespace(variables.targets[23].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[23].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 24 || variables.targets.indexOf(variables.targets[24]) < 24 || authorizer.group('faultlab.dev').resource(variables.targets[24].split('/')[0]).namespace(variables.targets[24].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[24].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 25 || variables.targets.indexOf(variables.targets[25]) < 25 || authorizer.group('faultlab.dev').resource(variables.targets[25].split('/')[0]).namespace(variables.targets[25].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[25].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 26 || variables.targets.indexOf(variables.targets[26]) < 26 || authorizer.group('faultlab.dev').resource(variables.targets[26].split('/')[0]).namespace(variables.targets[26].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[26].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 27 || variables.targets.indexOf(variables.targets[27]) < 27 || authorizer.group('faultlab.dev').resource(variables.targets[27].split('/')[0]).namespace(variables.targets[27].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[27].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 28 || variables.targets.indexOf(variables.targets[28]) < 28 || authorizer.group('faultlab.dev').resource(variables.targets[28].split('/')[0]).namespace(variables.targets[28].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[28].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 29 || variables.targets.indexOf(variables.targets[29]) < 29 || authorizer.group('faultlab.dev').resource(variables.targets[29].split('/')[0]).namespace(variables.targets[29].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[29].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 30 || variables.targets.indexOf(variables.targets[30]) < 30 || authorizer.group('faultlab.dev').resource(variables.targets[30].split('/')[0]).namespace(variables.targets[30].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[30].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 31 || variables.targets.indexOf(variables.targets[31]) < 31 || authorizer.group('faultlab.dev').resource(variables.targets[31].split('/')[0]).namespace(variables.targets[31].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[31].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 32 || variables.targets.indexOf(variables.targets[32]) < 32 || authorizer.group('faultlab.dev').resource(variables.targets[32].split('/')[0]).namespace(variables.targets[32].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[32].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 33 || variables.targets.indexOf(variables.targets[33]) < 33 || authorizer.group('faultlab.dev').resource(variables.targets[33].split('/')[0]).namespace(variables.targets[33].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[33].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 34 || variables.targets.indexOf(variables.targets[34]) < 34 || authorizer.group('faultlab.dev').resource(variables.targets[34].split('/')[0]).namespace(variables.targets[34].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[34].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 35 || variables.targets.indexOf(variables.targets[35]) < 35 || authorizer.group('faultlab.dev').resource(variables.targets[35].split('/')[0]).namespace(variables.targets[35].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[35].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 36 || variables.targets.indexOf(variables.targets[36]) < 36 || authorizer.group('faultlab.dev').resource(variables.targets[36].split('/')[0]).namespace(variables.targets[36].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[36].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 37 || variables.targets.indexOf(variables.targets[37]) < 37 || authorizer.group('faultlab.dev').resource(variables.targets[37].split('/')[0]).namespace(variables.targets[37].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[37].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 38 || variables.targets.indexOf(variables.targets[38]) < 38 || authorizer.group('faultlab.dev').resource(variables.targets[38].split('/')[0]).namespace(variables.targets[38].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[38].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 39 || variables.targets.indexOf(variables.targets[39]) < 39 || authorizer.group('faultlab.dev').resource(variables.targets[39].split('/')[0]).namespace(variables.targets[39].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[39].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 40 || variables.targets.indexOf(variables.targets[40]) < 40 || authorizer.group('faultlab.dev').resource(variables.targets[40].split('/')[0]).namespace(variables.targets[40].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[40].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 41 || variables.targets.indexOf(variables.targets[41]) < 41 || authorizer.group('faultlab.dev').resource(variables.targets[41].split('/')[0]).namespace(variables.targets[41].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[41].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 42 || variables.targets.indexOf(variables.targets[42]) < 42 || authorizer.group('faultlab.dev').resource(variables.targets[42].split('/')[0]).namespace(variables.targets[42].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[42].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 43 || variables.targets.indexOf(variables.targets[43]) < 43 || authorizer.group('faultlab.dev').resource(variables.targets[43].split('/')[0]).namespace(variables.targets[43].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[43].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 44 || variables.targets.indexOf(variables.targets[44]) < 44 || authorizer.group('faultlab.dev').resource(variables.targets[44].split('/')[0]).namespace(variables.targets[44].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[44].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 45 || variables.targets.indexOf(variables.targets[45]) < 45 || authorizer.group('faultlab.dev').resource(variables.targets[45].split('/')[0]).namespace(variables.targets[45].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[45].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 46 || variables.targets.indexOf(variables.targets[46]) < 46 || authorizer.group('faultlab.dev').resource(variables.targets[46].split('/')[0]).namespace(variables.targets[46].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[46].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 47 || variables.targets.indexOf(variables.targets[47]) < 47 || authorizer.group('faultlab.dev').resource(variables.targets[47].split('/')[0]).namespace(variables.targets[47].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[47].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 48 || variables.targets.indexOf(variables.targets[48]) < 48 || authorizer.group('faultlab.dev').resource(variables.targets[48].split('/')[0]).namespace(variables.targets[48].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[48].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 49 || variables.targets.indexOf(variables.targets[49]) < 49 || authorizer.group('faultlab.dev').resource(variables.targets[49].split('/')[0]).namespace(variables.targets[49].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[49].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 50 || variables.targets.indexOf(variables.targets[50]) < 50 || authorizer.group('faultlab.dev').resource(variables.targets[50].split('/')[0]).namespace(variables.targets[50].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[50].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 51 || variables.targets.indexOf(variables.targets[51]) < 51 || authorizer.group('faultlab.dev').resource(variables.targets[51].split('/')[0]).namespace(variables.targets[51].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[51].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 52 || variables.targets.indexOf(variables.targets[52]) < 52 || authorizer.group('faultlab.dev').resource(variables.targets[52].split('/')[0]).namespace(variables.targets[52].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[52].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 53 || variables.targets.indexOf(variables.targets[53]) < 53 || authorizer.group('faultlab.dev').resource(variables.targets[53].split('/')[0]).namespace(variables.targets[53].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[53].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 54 || variables.targets.indexOf(variables.targets[54]) < 54 || authorizer.group('faultlab.dev').resource(variables.targets[54].split('/')[0]).namespace(variables.targets[54].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[54].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 55 || variables.targets.indexOf(variables.targets[55]) < 55 || authorizer.group('faultlab.dev').resource(variables.targets[55].split('/')[0]).namespace(variables.targets[55].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[55].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 56 || variables.targets.indexOf(variables.targets[56]) < 56 || authorizer.group('faultlab.dev').resource(variables.targets[56].split('/')[0]).namespace(variables.targets[56].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[56].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 57 || variables.targets.indexOf(variables.targets[57]) < 57 || authorizer.group('faultlab.dev').resource(variables.targets[57].split('/')[0]).namespace(variables.targets[57].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[57].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 58 || variables.targets.indexOf(variables.targets[58]) < 58 || authorizer.group('faultlab.dev').resource(variables.targets[58].split('/')[0]).namespace(variables.targets[58].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[58].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 59 || variables.targets.indexOf(variables.targets[59]) < 59 || authorizer.group('faultlab.dev').resource(variables.targets[59].split('/')[0]).namespace(variables.targets[59].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[59].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 60 || variables.targets.indexOf(variables.targets[60]) < 60 || authorizer.group('faultlab.dev').resource(variables.targets[60].split('/')[0]).namespace(variables.targets[60].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[60].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 61 || variables.targets.indexOf(variables.targets[61]) < 61 || authorizer.group('faultlab.dev').resource(variables.targets[61].split('/')[0]).namespace(variables.targets[61].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[61].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 62 || variables.targets.indexOf(variables.targets[62]) < 62 || authorizer.group('faultlab.dev').resource(variables.targets[62].split('/')[0]).namespace(variables.targets[62].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[62].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    - expression: size(variables.targets) <= 63 || variables.targets.indexOf(variables.targets[63]) < 63 || authorizer.group('faultlab.dev').resource(variables.targets[63].split('/')[0]).namespace(variables.targets[63].split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + variables.targets[63].replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
---
# Source: faultlab/templates/admission.yaml
# The operator carries out a PodFault with its own rights, so the author must have those rights too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-pod-faults
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      # Any update may set a fault going: `paused`, an annotation, a status that is reset.
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [podfaults, podfaults/status, scenarios, scenarios/status]
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:faultlab-system:faultlab-operator'
    # It removes finalizers and owner references.
    - name: not-the-garbage-collector
      expression: >-
        !(request.userInfo.username in
        ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
    - name: not-allowed-everything
      expression: "!authorizer.group('*').resource('*').check('*').allowed()"
  variables:
    - name: faults
      expression: >-
        request.kind.kind == 'Scenario'
        ? dyn(object).spec.?timeline.orValue([]).map(e, e.fault).filter(f, f.kind == 'PodFault') : [dyn(object)]
    # For each action, the rights that it takes, as VERB/GROUP/RESOURCE/SUBRESOURCE. Which kind of workload a
    # restart will meet is not known yet.
    - name: rights
      expression: >-
        {'delete': ['delete//pods/'], 'evict': ['create//pods/eviction'],
        'restart': ['patch/apps/deployments/', 'patch/apps/statefulsets/', 'patch/apps/daemonsets/']}
    # Each is a right with /NAMESPACE at its end.
    - name: needed
      expression: >-
        variables.faults.filter(f, f.spec.?action.orValue('') in variables.rights)
        .map(f, (type(f.spec.?selector.?namespaces.orValue(null)) == list && size(f.spec.selector.namespaces) > 0
        ? f.spec.selector.namespaces : [request.namespace])
        .map(n, variables.rights[f.spec.action].map(r, r + '/' + string(n)).join(' ')).join(' '))
        .join(' ').split(' ').filter(t, t != '')
  validations:
    - expression: size(variables.needed) <= 64
      message: too many PodFaults name too many namespaces for their rights to be checked
    - expression: size(variables.needed) <= 0 || variables.needed.indexOf(variables.needed[0]) < 0 || [variables.needed[0].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[0].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 1 || variables.needed.indexOf(variables.needed[1]) < 1 || [variables.needed[1].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[1].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 2 || variables.needed.indexOf(variables.needed[2]) < 2 || [variables.needed[2].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[2].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 3 || variables.needed.indexOf(variables.needed[3]) < 3 || [variables.needed[3].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[3].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 4 || variables.needed.indexOf(variables.needed[4]) < 4 || [variables.needed[4].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[4].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 5 || variables.needed.indexOf(variables.needed[5]) < 5 || [variables.needed[5].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[5].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 6 || variables.needed.indexOf(variables.needed[6]) < 6 || [variables.needed[6].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[6].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 7 || variables.needed.indexOf(variables.needed[7]) < 7 || [variables.needed[7].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[7].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 8 || variables.needed.indexOf(variables.needed[8]) < 8 || [variables.needed[8].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[8].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 9 || variables.needed.indexOf(variables.needed[9]) < 9 || [variables.needed[9].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[9].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 10 || variables.needed.indexOf(variables.needed[10]) < 10 || [variables.needed[10].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[10].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 11 || variables.needed.indexOf(variables.needed[11]) < 11 || [variables.needed[11].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[11].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 12 || variables.needed.indexOf(variables.needed[12]) < 12 || [variables.needed[12].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[12].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 13 || variables.needed.indexOf(variables.needed[13]) < 13 || [variables.needed[13].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[13].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 14 || variables.needed.indexOf(variables.needed[14]) < 14 || [variables.needed[14].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[14].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 15 || variables.needed.indexOf(variables.needed[15]) < 15 || [variables.needed[15].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[15].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 16 || variables.needed.indexOf(variables.needed[16]) < 16 || [variables.needed[16].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[16].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 17 || variables.needed.indexOf(variables.needed[17]) < 17 || [variables.needed[17].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[17].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 18 || variables.needed.indexOf(variables.needed[18]) < 18 || [variables.needed[18].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[18].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 19 || variables.needed.indexOf(variables.needed[19]) < 19 || [variables.needed[19].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[19].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 20 || variables.needed.indexOf(variables.needed[20]) < 20 || [variables.needed[20].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[20].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 21 || variables.needed.indexOf(variables.needed[21]) < 21 || [variables.needed[21].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[21].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 22 || variables.needed.indexOf(variables.needed[22]) < 22 || [variables.needed[22].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[22].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 23 || variables.needed.indexOf(variables.needed[23]) < 23 || [variables.needed[23].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[23].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 24 || variables.needed.indexOf(variables.needed[24]) < 24 || [variables.needed[24].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[24].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 25 || variables.needed.indexOf(variables.needed[25]) < 25 || [variables.needed[25].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[25].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 26 || variables.needed.indexOf(variables.needed[26]) < 26 || [variables.needed[26].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[26].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 27 || variables.needed.indexOf(variables.needed[27]) < 27 || [variables.needed[27].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[27].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 28 || variables.needed.indexOf(variables.needed[28]) < 28 || [variables.needed[28].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[28].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 29 || variables.needed.indexOf(variables.needed[29]) < 29 || [variables.needed[29].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[29].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 30 || variables.needed.indexOf(variables.needed[30]) < 30 || [variables.needed[30].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[30].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 31 || variables.needed.indexOf(variables.needed[31]) < 31 || [variables.needed[31].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[31].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 32 || variables.needed.indexOf(variables.needed[32]) < 32 || [variables.needed[32].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[32].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 33 || variables.needed.indexOf(variables.needed[33]) < 33 || [variables.needed[33].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[33].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 34 || variables.needed.indexOf(variables.needed[34]) < 34 || [variables.needed[34].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[34].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 35 || variables.needed.indexOf(variables.needed[35]) < 35 || [variables.needed[35].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[35].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 36 || variables.needed.indexOf(variables.needed[36]) < 36 || [variables.needed[36].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[36].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 37 || variables.needed.indexOf(variables.needed[37]) < 37 || [variables.needed[37].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[37].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 38 || variables.needed.indexOf(variables.needed[38]) < 38 || [variables.needed[38].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[38].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 39 || variables.needed.indexOf(variables.needed[39]) < 39 || [variables.needed[39].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[39].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 40 || variables.needed.indexOf(variables.needed[40]) < 40 || [variables.needed[40].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[40].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 41 || variables.needed.indexOf(variables.needed[41]) < 41 || [variables.needed[41].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[41].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 42 || variables.needed.indexOf(variables.needed[42]) < 42 || [variables.needed[42].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[42].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 43 || variables.needed.indexOf(variables.needed[43]) < 43 || [variables.needed[43].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[43].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 44 || variables.needed.indexOf(variables.needed[44]) < 44 || [variables.needed[44].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[44].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 45 || variables.needed.indexOf(variables.needed[45]) < 45 || [variables.needed[45].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[45].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 46 || variables.needed.indexOf(variables.needed[46]) < 46 || [variables.needed[46].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[46].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 47 || variables.needed.indexOf(variables.needed[47]) < 47 || [variables.needed[47].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[47].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 48 || variables.needed.indexOf(variables.needed[48]) < 48 || [variables.needed[48].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[48].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 49 || variables.needed.indexOf(variables.needed[49]) < 49 || [variables.needed[49].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[49].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 50 || variables.needed.indexOf(variables.needed[50]) < 50 || [variables.needed[50].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[50].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 51 || variables.needed.indexOf(variables.needed[51]) < 51 || [variables.needed[51].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[51].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 52 || variables.needed.indexOf(variables.needed[52]) < 52 || [variables.needed[52].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[52].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 53 || variables.needed.indexOf(variables.needed[53]) < 53 || [variables.needed[53].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[53].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 54 || variables.needed.indexOf(variables.needed[54]) < 54 || [variables.needed[54].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[54].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 55 || variables.needed.indexOf(variables.needed[55]) < 55 || [variables.needed[55].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[55].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 56 || variables.needed.indexOf(variables.needed[56]) < 56 || [variables.needed[56].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[56].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 57 || variables.needed.indexOf(variables.needed[57]) < 57 || [variables.needed[57].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[57].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 58 || variables.needed.indexOf(variables.needed[58]) < 58 || [variables.needed[58].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[58].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 59 || variables.needed.indexOf(variables.needed[59]) < 59 || [variables.needed[59].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[59].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 60 || variables.needed.indexOf(variables.needed[60]) < 60 || [variables.needed[60].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[60].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 61 || variables.needed.indexOf(variables.needed[61]) < 61 || [variables.needed[61].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[61].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 62 || variables.needed.indexOf(variables.needed[62]) < 62 || [variables.needed[62].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[62].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    - expression: size(variables.needed) <= 63 || variables.needed.indexOf(variables.needed[63]) < 63 || [variables.needed[63].split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[variables.needed[63].split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
---
# Source: faultlab/templates/admission.yaml
# RBAC cannot say which fields may be patched: this keeps the operator's right to patch workloads to restarts,
# except for the Deployments that it created for a Scenario, whose `changes` may scale them or set their images.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-only-restarts
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments, daemonsets]
  matchConditions:
    - name: the-operator
      expression: request.userInfo.username == 'system:serviceaccount:faultlab-system:faultlab-operator'
  variables:
    - name: now
      expression: dyn(object).spec
    - name: before
      expression: dyn(oldObject).spec
    # The selector is immutable. A label or an owner reference alone could be added to anybody's Deployment.
    - name: madeForScenario
      expression: >-
        request.kind.kind == 'Deployment' && oldObject.metadata.?ownerReferences.orValue([]).exists(o,
        o.kind == 'Scenario' && o.apiVersion.startsWith('faultlab.dev/')
        && o.name == variables.before.selector.?matchLabels[?'faultlab.dev/scenario'].orValue(''))
    - name: annotations
      expression: "[variables.now, variables.before].map(s, s.template.metadata.?annotations.orValue({}))"
  validations:
    - expression: namespaceObject.metadata.?labels[?'faultlab.dev/chaos'].orValue('') == 'enabled'
      reason: Forbidden
      message: the operator restarts workloads only in namespaces that allow faults
    - expression: >-
        variables.madeForScenario || (size(variables.now) == size(variables.before)
        && variables.now.all(k, k == 'template' || (k in variables.before && variables.now[k] == variables.before[k]))
        && variables.now.template.spec == variables.before.template.spec
        && variables.now.template.metadata.labels == variables.before.template.metadata.labels
        && variables.annotations.all(a, a.all(k, k == 'kubectl.kubernetes.io/restartedAt'
        || variables.annotations.all(b, k in b && b[k] == a[k]))))
      reason: Forbidden
      message: the operator may change nothing in a workload's spec but the annotation that restarts it
---
# Source: faultlab/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-cross-namespace
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  policyName: faultlab-cross-namespace
  validationActions: [Deny]
---
# Source: faultlab/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-pod-faults
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  policyName: faultlab-pod-faults
  validationActions: [Deny]
---
# Source: faultlab/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-only-restarts
  labels:
    app.kubernetes.io/name: faultlab-operator
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
spec:
  policyName: faultlab-only-restarts
  validationActions: [Deny]
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-2"
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-2"
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [faultlab-agent]
    verbs: [get]
  - apiGroups: [faultlab.dev]
    resources: [byzantinegroups, clockfaults, diskfaults, existingsystems, httpfaults, liefaults, loadtests, lockcomparisons, multileaderstores, networkfaults, networkpartitions, nodefaults, orderprocessings, paxosgroups, podfaults, processfaults, quorumstores, raftclusters, replicatedstores, scenarios, shardedstores, stressfaults]
    verbs: [list]
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-test
subjects:
  - kind: ServiceAccount
    name: faultlab-test
    namespace: faultlab-system
---
# Source: faultlab/templates/tests/check.yaml
apiVersion: v1
kind: Pod
metadata:
  name: faultlab-test
  namespace: faultlab-system
  labels:
    app.kubernetes.io/name: faultlab-test
    app.kubernetes.io/part-of: faultlab
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: faultlab-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  serviceAccountName: faultlab-test
  restartPolicy: Never
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: faultlab/faultlab:0.7.0
      imagePullPolicy: Never
      command:
        - python3
        - -c
        - |
          """The `helm test` program: checks the operator, each node's agent, and the CRDs.
          
          Prints a line a check and exits 1 if one fails. Waits up to TIMEOUT_S seconds for what is still starting.
          """
          
          import json
          import os
          import ssl
          import sys
          import time
          import urllib.error
          import urllib.request
          from collections.abc import Callable
          from functools import partial
          from pathlib import Path
          from typing import Any
          
          TIMEOUT_S = float(os.environ.get("TIMEOUT_S", "60"))
          NAMESPACE = os.environ["POD_NAMESPACE"]
          OPERATOR = os.environ.get("OPERATOR_URL", f"http://faultlab-pages.{NAMESPACE}.svc:8080")
          API = os.environ.get("API_URL", "https://kubernetes.default.svc")
          ACCOUNT = Path(os.environ.get("ACCOUNT", "/var/run/secrets/kubernetes.io/serviceaccount"))
          
          
          class NotYet(Exception):
              """A failed check, with the reason."""
          
          
          def get(url: str, **headers: str) -> bytes:
              authority = ACCOUNT / "ca.crt"
              context = ssl.create_default_context(cafile=str(authority)) if url.startswith("https:") else None
              if context is not None:
                  # Python 3.13's strict checks reject the CAs of older EKS and MicroK8s clusters; kubectl accepts them.
                  context.verify_flags &= ~ssl.VERIFY_X509_STRICT
              try:
                  request = urllib.request.Request(url, headers=headers)
                  with urllib.request.urlopen(request, timeout=5, context=context) as response:
                      content: bytes = response.read()
                      return content
              except urllib.error.HTTPError as error:
                  raise NotYet(f"{url}: {error.code} {error.read(300).decode(errors='replace').strip()}") from error
              except OSError as error:
                  raise NotYet(f"{url}: {error}") from error
          
          
          def api(path: str) -> Any:
              token = (ACCOUNT / "token").read_text().strip()
              return json.loads(get(API + path, Authorization=f"Bearer {token}"))
          
          
          def operator_is_ready() -> str:
              get(OPERATOR + "/readyz")
              return "the operator is ready"
          
          
          def agents_are_ready() -> str:
              status = api(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/faultlab-agent")["status"]
              wanted, ready = status.get("desiredNumberScheduled", 0), status.get("numberReady", 0)
              if not wanted:
                  raise NotYet("no node is to have an agent: look at the values agent.nodeSelector and agent.affinity")
              if ready < wanted:
                  raise NotYet(f"agents are ready on {ready} of {wanted} nodes")
              return f"agents are ready on all {wanted} nodes that are to have one"
          
          
          def kind_answers(plural: str) -> str:
              api(f"/apis/faultlab.dev/v1alpha1/namespaces/{NAMESPACE}/{plural}?limit=1")
              return f"{plural}.faultlab.dev are served"
          
          
          def holds(check: Callable[[], str], deadline: float) -> bool:
              while True:
                  try:
                      print(f"ok    {check()}", flush=True)
                      return True
                  except NotYet as problem:
                      if time.monotonic() > deadline:
                          print(f"FAIL  {problem}", flush=True)
                          return False
                  time.sleep(0.5)
          
          
          def main() -> int:
              deadline = time.monotonic() + TIMEOUT_S
              checks: list[Callable[[], str]] = [operator_is_ready, agents_are_ready]
              checks += [partial(kind_answers, plural) for plural in os.environ["KINDS"].split(",")]
              results = [holds(check, deadline) for check in checks]
              return 0 if all(results) else 1
          
          
          sys.exit(main())
      env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: KINDS
          value: byzantinegroups,clockfaults,diskfaults,existingsystems,httpfaults,liefaults,loadtests,lockcomparisons,multileaderstores,networkfaults,networkpartitions,nodefaults,orderprocessings,paxosgroups,podfaults,processfaults,quorumstores,raftclusters,replicatedstores,scenarios,shardedstores,stressfaults
      resources:
        requests:
          cpu: 20m
          memory: 32Mi
        limits:
          memory: 128Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        runAsNonRoot: true
        capabilities:
          drop: [ALL]
        seccompProfile:
          type: RuntimeDefault
