{{- if .Values.podMonitor.enabled }}
{{- range $name := list "faultlab-operator" "faultlab-agent" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list $ $name) | nindent 4 }}
    {{- with $.Values.podMonitor.labels }}
    {{- include "faultlab.strings" . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "faultlab.selector" $name | nindent 6 }}
  podMetricsEndpoints:
    # What the operator says of a system has that system's namespace, not its own.
    - port: http
      path: /metrics
      interval: {{ $.Values.podMonitor.interval }}
      honorLabels: true
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
{{- end }}
{{- end }}
