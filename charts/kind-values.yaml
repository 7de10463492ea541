# The chart's values on the cluster of charts/kind.yaml, whose ports lead to these two node ports.
# `make kind-up` adds pages.url and pages.locustURL (as the cluster maps them), and the image's id as an annotation.
# It sets all of these on every run, so change them here. It keeps any other value that you set with `helm upgrade`.
pages:
  service:
    type: NodePort
    nodePorts:
      pages: 30080
      locust: 30089
# The nodes share one machine, which a system under load can fill. Faults must still be renewed in time.
operator:
  resources:
    requests:
      cpu: 500m
agent:
  resources:
    requests:
      cpu: 500m
