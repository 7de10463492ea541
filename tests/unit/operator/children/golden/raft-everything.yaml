apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-config
  namespace: faultlab
  labels:
    app.kubernetes.io/name: raft
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: RaftCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
data:
  config.json: |
    {
      "cluster": "demo",
      "members": [
        {
          "name": "demo-0",
          "host": "demo-0.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-1",
          "host": "demo-1.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-2",
          "host": "demo-2.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-3",
          "host": "demo-3.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        },
        {
          "name": "demo-4",
          "host": "demo-4.demo.faultlab.svc",
          "clientPort": 7000,
          "peerPort": 7001,
          "adminPort": 7002,
          "id": null
        }
      ],
      "dataDir": "/data",
      "initialState": "new",
      "electionTimeoutMs": 1500,
      "heartbeatIntervalMs": 100,
      "peerKeyFile": "/etc/faultlab/peers/key",
      "clientAuthFile": "/etc/faultlab/clients/users.json",
      "breakRule": "staleReads",
      "seed": null,
      "logicalClocks": false,
      "reads": "stale",
      "onFollower": "redirect",
      "preVote": false,
      "checkQuorum": false,
      "maxClockDriftPercent": 20,
      "priorities": {
        "demo-0": 10
      },
      "snapshotLogBytes": 100663296,
      "maxUncommittedBytes": 16777216
    }
---
apiVersion: v1
kind: Service
metadata:
  name: demo
  namespace: faultlab
  labels:
    app.kubernetes.io/name: raft
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: RaftCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raft
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
  ports:
  - name: client
    port: 7000
    targetPort: client
    protocol: TCP
  - name: peer
    port: 7001
    targetPort: peer
    protocol: TCP
  - name: admin
    port: 7002
    targetPort: admin
    protocol: TCP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: demo
  namespace: faultlab
  labels:
    app.kubernetes.io/name: raft
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: RaftCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
spec:
  serviceName: demo
  replicas: 5
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Delete
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: raft
      app.kubernetes.io/instance: demo
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raft
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: member
        app.kubernetes.io/managed-by: faultlab
        app.kubernetes.io/part-of: faultlab
        faultlab.dev/system-kind: RaftCluster
        faultlab.dev/system-name: demo
      annotations:
        faultlab.dev/config-hash: 9c631e2b162a40a1
    spec:
      terminationGracePeriodSeconds: 6
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
      - securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          capabilities:
            drop:
            - ALL
          seccompProfile:
            type: RuntimeDefault
        name: member
        image: registry.example:5000/lab/faultlab:next
        imagePullPolicy: IfNotPresent
        command:
        - faultlab-node
        - raft
        - --config
        - /config/config.json
        terminationMessagePolicy: FallbackToLogsOnError
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: FAULTLAB_MEMORY_LIMIT
          valueFrom:
            resourceFieldRef:
              resource: limits.memory
              divisor: '1'
        ports:
        - name: client
          containerPort: 7000
          protocol: TCP
        - name: peer
          containerPort: 7001
          protocol: TCP
        - name: admin
          containerPort: 7002
          protocol: TCP
        resources:
          requests:
            cpu: '1'
            memory: 128Mi
          limits:
            cpu: '2'
            memory: 1Gi
        livenessProbe:
          httpGet:
            path: /healthz
            port: admin
            scheme: HTTP
          initialDelaySeconds: 10
          periodSeconds: 5
          timeoutSeconds: 3
          failureThreshold: 780
          successThreshold: 1
        readinessProbe:
          httpGet:
            path: /readyz
            port: admin
            scheme: HTTP
          initialDelaySeconds: 0
          periodSeconds: 1
          timeoutSeconds: 1
          failureThreshold: 2
          successThreshold: 1
        volumeMounts:
        - name: config
          mountPath: /config
          readOnly: true
        - name: peers
          mountPath: /etc/faultlab/peers
          readOnly: true
        - name: clients
          mountPath: /etc/faultlab/clients
          readOnly: true
        - name: data
          mountPath: /data
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: config
        configMap:
          name: demo-config
      - name: peers
        secret:
          secretName: demo-peers
      - name: clients
        secret:
          secretName: demo-users
      - name: tmp
        emptyDir: {}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raft
                  app.kubernetes.io/instance: demo
                  app.kubernetes.io/component: member
          - weight: 20
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raft
                  app.kubernetes.io/instance: demo
                  app.kubernetes.io/component: member
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: data
      labels:
        app.kubernetes.io/name: raft
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: member
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
      storageClassName: fast
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: demo
  namespace: faultlab
  labels:
    app.kubernetes.io/name: raft
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/managed-by: faultlab
    app.kubernetes.io/part-of: faultlab
    faultlab.dev/system-kind: RaftCluster
    faultlab.dev/system-name: demo
  ownerReferences:
  - apiVersion: faultlab.dev/v1alpha1
    kind: RaftCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
    controller: true
    blockOwnerDeletion: false
spec:
  maxUnavailable: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: raft
      app.kubernetes.io/instance: demo
      app.kubernetes.io/component: member
