# Every value of the chart. `helm show values charts/faultlab` prints this file; values.schema.json refuses what is not
# in it. The names of the objects are fixed, whatever the release is called: there is one lab in a cluster, because its
# custom resource definitions are cluster-wide.

image:
  # -- The lab's image: operator, agent, members and load all run from it. Docker's short form, or with a
  # registry's name in front (registry.example.com/team/faultlab). The project publishes nothing under the default
  # name: load the image into the nodes, or name your own registry.
  repository: faultlab/faultlab
  # -- Tag; empty means the chart's appVersion. In a values file, quote a tag that YAML would change: "1.10", "0123456".
  tag: ""
  # -- sha256:... of the image; takes precedence over the tag.
  digest: ""
  # -- When nodes pull the lab's image, for members and loads too: IfNotPresent, Always or Never. Empty means Never for
  # the default repository and IfNotPresent for any other. Other images, such as PostgreSQL's, are not affected.
  pullPolicy: ""

# -- Secrets for pulling the image, as [{name: regcred}]. Operator and agent only: member and load pods use those of
# the account `default` in their own namespace.
imagePullSecrets: []

# -- Namespaces for systems to be tested, created with the labels that the lab needs: faults allowed, Pod Security level
# `restricted`. They stay when the chart is uninstalled. An empty list makes none.
namespaces:
  - faultlab

crds:
  # -- Whether the chart installs its CustomResourceDefinitions (and upgrades them). They stay when the chart is
  # uninstalled.
  enabled: true

admissionPolicy:
  # -- Whether a ValidatingAdmissionPolicy (Kubernetes 1.30 or later) admits a fault that names another namespace
  # only from somebody who may create it there too. Without it, that namespace has to consent with the annotation
  # faultlab.dev/allow-faults-from. Likewise a PodFault is admitted only from somebody who could do the same by
  # hand; without the policy its namespace has to consent with the label faultlab.dev/pod-faults=enabled.
  enabled: true

nodeFaults:
  # -- Whether a NodeFault may isolate, power off or drain the nodes that have the label faultlab.dev/chaos=enabled.
  # It needs an operator that serves all namespaces.
  enabled: false

operator:
  # -- Namespaces whose custom resources the operator serves; empty means all. Where named, its rights to write end
  # at these namespaces (Roles instead of one ClusterRole).
  watchNamespaces: []
  # -- CPU and memory. At rest the operator takes about 100 MB; a run's judge is a process of its own inside this
  # pod and may take 1 GiB and more on a long history.
  resources:
    requests:
      cpu: 100m
      memory: 192Mi
    limits:
      memory: 2Gi
  # -- Annotations of the pod. A new value of `faultlab.dev/image-id` also restarts the members and standing loads that
  # run the lab's image; `make kind-up` sets it, so that they get a rebuilt image of the same tag.
  podAnnotations: {}
  # -- Labels of the pod, added to the chart's own.
  podLabels: {}
  # -- Which nodes the pod may run on.
  nodeSelector: {}
  # -- Taints that the pod tolerates.
  tolerations: []
  # -- Affinity of the pod.
  affinity: {}
  # -- PriorityClass of the pod; empty means none.
  priorityClassName: ""

loads:
  # -- The default `nodeSelector`, `tolerations`, `affinity`, `topologySpreadConstraints` and `resources` of every
  # load's pod, and of a comparison's clients, guard and dashboard. A load that chooses its own nodes gets none of them.
  scheduling: {}

artifacts:
  persistence:
    # -- Whether runs' files outlive the operator's pod: a PersistentVolumeClaim `faultlab-artifacts`. Without it they
    # are in an emptyDir and gone with the pod.
    enabled: true
    # -- Size of the claim.
    size: 4Gi
    # -- StorageClass of the claim; empty means the cluster's default.
    storageClassName: ""
  keep:
    # -- The maximum number of runs to keep; the oldest finished ones go first.
    runs: 100
    # -- The maximum total size of all runs' files, as a Kubernetes quantity. The oldest finished runs go first, but
    # not the newest. Each run in progress is kept and may add half as much again, so size the claim at this, plus half
    # of it for each concurrent run, and at least at twice this.
    bytes: 2Gi
    # -- How long a run's files are kept, as 30d or 720h.
    age: 30d

agent:
  # -- CPU and memory on each node. A busy node shares its CPU by requests, and an agent that gets too little cannot
  # renew a fault within 3 s: the run is then Inconclusive. Request more than the pods that it breaks. Each
  # relay of an HttpFault takes about 30 MB.
  resources:
    requests:
      cpu: 100m
      memory: 48Mi
    limits:
      memory: 1Gi
  # -- Directory of containerd's state on the nodes, in which runc/k8s.io/ID/state.json is. Other runtimes need none.
  runtimeRoot: /run/containerd
  # -- Annotations of the pods.
  podAnnotations: {}
  # -- Labels of the pods, added to the chart's own.
  podLabels: {}
  # -- Which nodes get an agent. A pod on a node without one cannot be put under a fault.
  nodeSelector: {}
  # -- Taints that the agents tolerate; by default all.
  tolerations:
    - operator: Exists
  # -- Affinity of the pods.
  affinity: {}
  # -- PriorityClass of the pods; system-node-critical keeps them when a node runs out of memory (a cluster may
  # allow that class only in kube-system). Empty means none.
  priorityClassName: ""

pages:
  service:
    # -- Type of the Service `faultlab-pages`: ClusterIP (reach it with kubectl port-forward), NodePort or
    # LoadBalancer.
    type: ClusterIP
    nodePorts:
      # -- Node port of the pages for type NodePort or LoadBalancer; null lets the cluster choose.
      pages: null
      # -- Node port of Locust's page, likewise.
      locust: null
    # -- Annotations of the Service.
    annotations: {}
  # -- Where browsers reach the pages, as http://localhost:8080; written into the status of scenarios. Empty means that
  # no URL is shown.
  url: ""
  # -- Where browsers reach Locust's page, as http://localhost:8089.
  locustURL: ""

networkPolicies:
  # -- Whether NetworkPolicies restrict traffic to and from the operator, and to and from members and load pods in
  # `namespaces`. Off by default because they are untested with a network plugin that enforces them. They do not apply
  # to agents, which use the host network.
  enabled: false
  # -- TCP ports on which pods reach the API server, both the Service's port and the target port.
  apiServerPorts: [443, 6443]
  # -- What loads may reach besides their namespace and DNS, as NetworkPolicy egress rules. The default lets them
  # install their `requirements` over HTTPS.
  loadEgress: [{ports: [{protocol: TCP, port: 443}]}]
  # -- Who may reach the pages and Locust's page, as NetworkPolicy peers; empty means everybody. kubectl and
  # `faultlab run` come through the API server, whose address only you know: [{ipBlock: {cidr: 10.0.0.10/32}}].
  pagesFrom: []
  # -- Who else may reach members' admin port, as NetworkPolicy peers: Prometheus, the API server's proxy.
  metricsFrom: []

podMonitor:
  # -- Whether PodMonitors tell Prometheus' operator to scrape /metrics of members, operator and agents; needs its
  # CRDs.
  enabled: false
  # -- How often, as a Prometheus duration.
  interval: 5s
  # -- Labels by which your Prometheus finds PodMonitors, often its Helm release.
  labels: {}

dashboards:
  # -- Whether Grafana's dashboards are installed as ConfigMaps, for the sidecar that collects them.
  enabled: false
  # -- Labels by which the sidecar finds them.
  labels:
    grafana_dashboard: "1"
  # -- Annotations, such as the folder's name.
  annotations: {}

alerts:
  # -- Whether a PrometheusRule warns of systems without a leader or with frequent elections, members that lag, slow
  # disks and broken invariants; needs the CRDs of Prometheus' operator, and `podMonitor`. In a lab most of these happen
  # on purpose.
  enabled: false
  # -- Labels by which your Prometheus finds rules, often its Helm release.
  labels: {}

# -- Do not set this. The chart refuses values without it, such as the unsafe defaults that `helm upgrade --reuse-values` can keep from an old chart.
valuesVersion: 2
