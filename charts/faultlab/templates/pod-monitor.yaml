{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: faultlab-members
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-systems") | nindent 4 }}
    {{- with .Values.podMonitor.labels }}
    {{- include "faultlab.strings" . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if .Values.operator.watchNamespaces }}
    matchNames:
      {{- toYaml .Values.operator.watchNamespaces | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    # Members of all kinds, and the clients of a LockComparison: whoever has the port below.
    matchLabels:
      app.kubernetes.io/managed-by: faultlab
      app.kubernetes.io/part-of: faultlab
  podMetricsEndpoints:
    # The admin port, which no partition cuts: a member that is cut off is seen too.
    - port: admin
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance]
          targetLabel: system
{{- end }}
