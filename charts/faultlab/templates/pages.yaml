apiVersion: v1
kind: Service
metadata:
  name: faultlab-pages
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
  {{- with .Values.pages.service.annotations }}
  annotations:
    {{- include "faultlab.strings" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.pages.service.type }}
  selector:
    {{- include "faultlab.selector" "faultlab-operator" | nindent 4 }}
  ports:
    - name: pages
      port: 8080
      targetPort: http
      protocol: TCP
      {{- with .Values.pages.service.nodePorts.pages }}
      nodePort: {{ . }}
      {{- end }}
    - name: locust
      port: 8089
      targetPort: locust
      protocol: TCP
      {{- with .Values.pages.service.nodePorts.locust }}
      nodePort: {{ . }}
      {{- end }}
