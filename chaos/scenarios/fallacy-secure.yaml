# The network is not secure, so whoever knows the address can write.
#
#   faultlab run fallacy-secure
#
# With a password, after creating the Secret in docs/systems/raft.md#raft-security:
#
#   faultlab run fallacy-secure --set clientAuth.secretName=login --set load.clientAuth.secretName=login --set expect.0.forbidden=true
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: fallacy-secure
spec:
  title: The network is not secure, so whoever knows the address can write
  description: >-
    A Deployment that knows only the store's address lists its keys and overwrites them. Raft replicates these
    writes like any others, and the real clients read them. A password stops it.
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: stranger}
      spec:
        replicas: 1
        selector: {matchLabels: {app: stranger}}
        template:
          metadata: {labels: {app: stranger}}
          spec:
            securityContext: {runAsUser: 999}
            terminationGracePeriodSeconds: 1
            containers:
              - name: client
                image: redis:7.2.11-bookworm
                env:
                  - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                command:
                  - sh
                  - -c
                  - |
                    store() { redis-cli -h "demo-0.demo.$NAMESPACE.svc" -p 7000 "$@"; }
                    for round in `seq 600`; do
                      store KEYS '*' | sed -n 's/..*/SET "&" stranger/p' | store | uniq
                      sleep 1
                    done
  load:
    system: {kind: RaftCluster, name: demo}
    users: 10
    arrival: {mode: constantRate, operationsPerSecond: 100}
    mix: {read: 70, write: 30}
    keys: {count: 10}
  warmUp: {duration: 4s}
  settle: 5s
  expect:
    - {anomaly: foreignWrite}
  unpreventable: >-
    No setting alone prevents this. A password does, and it needs a Secret first: `faultlab docs raft-security` has the
    commands.
