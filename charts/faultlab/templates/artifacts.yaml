{{- with .Values.artifacts.persistence }}
{{- if .enabled }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: faultlab-artifacts
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list $ "faultlab-operator") | nindent 4 }}
  annotations:
    # Runs outlive the lab: a later one finds them again.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .storageClassName }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ include "faultlab.text" .size }}
{{- end }}
{{- end }}
