{{- if .Values.networkPolicies.enabled }}
{{- /* Probes of kubelets come from the pod's node, which no policy keeps out. Agents are in their node's network. */}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: faultlab-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "faultlab.selector" "faultlab-operator" | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {protocol: TCP, port: 8080}
        - {protocol: TCP, port: 8089}
      {{- with .Values.networkPolicies.pagesFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    # helm test
    - ports:
        - {protocol: TCP, port: 8080}
      from:
        - podSelector:
            matchLabels:
              {{- include "faultlab.selector" "faultlab-test" | nindent 14 }}
  egress:
    # The API server, and the agents in their nodes' networks.
    - ports:
        {{- range .Values.networkPolicies.apiServerPorts }}
        - {protocol: TCP, port: {{ . }}}
        {{- end }}
        - {protocol: TCP, port: 7010}
        {{- if (.Values.nodeFaults).enabled }}
        # A NodeFault is proven by handshakes with kubelets.
        - {protocol: TCP, port: 10250}
        {{- end }}
    - ports:
        - {protocol: UDP, port: 53}
        - {protocol: TCP, port: 53}
    # Members and loads, and users' systems where faults are allowed. Each has ports of its own.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/part-of: faultlab
        - namespaceSelector:
            matchLabels:
              faultlab.dev/chaos: enabled
{{- range .Values.namespaces }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: faultlab-systems
  namespace: {{ . | quote }}
  labels:
    {{- include "faultlab.labels" (list $ "faultlab-systems") | nindent 4 }}
spec:
  # Members and load pods.
  podSelector:
    matchLabels:
      app.kubernetes.io/managed-by: faultlab
      app.kubernetes.io/part-of: faultlab
  policyTypes: [Ingress, Egress]
  ingress:
    # Clients, peers and the operator.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/managed-by: faultlab
              app.kubernetes.io/part-of: faultlab
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ $.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "faultlab.selector" "faultlab-operator" | nindent 14 }}
    # The probes that prove a fault on a link from a user's pod. Their receivers have ephemeral ports.
    - ports:
        - {protocol: UDP}
        - {protocol: TCP, port: 32768, endPort: 60999}
      from:
        - podSelector: {}
    {{- with $.Values.networkPolicies.metricsFrom }}
    - ports:
        - {protocol: TCP, port: 7002}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
  egress:
    # Each other, and the user's system under load.
    - to:
        - podSelector: {}
    - ports:
        - {protocol: UDP, port: 53}
        - {protocol: TCP, port: 53}
{{- if $.Values.networkPolicies.loadEgress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: faultlab-loads
  namespace: {{ . | quote }}
  labels:
    {{- include "faultlab.labels" (list $ "faultlab-systems") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/managed-by: faultlab
      app.kubernetes.io/name: load
  policyTypes: [Egress]
  egress:
    {{- toYaml $.Values.networkPolicies.loadEgress | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
