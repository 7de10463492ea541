# The chart's values on the cluster of charts/kind.yaml, whose ports lead to these two node ports.
# `make kind-up` adds pages.url and pages.locustURL (as the cluster maps them), and the image's id as an annotation.
# It sets all of these on every run, so change them here. It keeps any other value that you set with `helm upgrade`.
pages:
  service:
    type: NodePort
    nodePorts:
      pages: 30080
      locust: 30089
nodeFaults:
  enabled: true
# The operator and the loads run on the control plane, so that any worker can go. With two cores, Kubernetes leaves
# 1050m of CPU there. Operator and agent get the most: the nodes share one machine, which a system under load can
# fill, and faults must still be renewed in time. The rest fits 25 pods of loads.
operator:
  resources:
    requests:
      cpu: 250m
  tolerations: &controlPlaneTaint
    - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  # Only preferred, so that an operator whose volume is on a worker stays there.
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          preference:
            matchExpressions:
              - {key: node-role.kubernetes.io/control-plane, operator: Exists}
agent:
  resources:
    requests:
      cpu: 300m
loads:
  scheduling:
    nodeSelector:
      node-role.kubernetes.io/control-plane: ""
    tolerations: *controlPlaneTaint
    resources:
      requests: {cpu: 20m, memory: 64Mi}
