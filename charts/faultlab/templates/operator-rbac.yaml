apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: faultlab-operator
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
rules:
  # Which kinds there are (its own come and go with their CRDs), and where faults are allowed.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # The zones and readiness of the members' nodes. The cluster's own addresses, which a fault on hosts outside it
  # leaves alone.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list]
  # Whether the cluster checks faults that name other namespaces, and those that remove pods.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [faultlab-cross-namespace, faultlab-pod-faults{{ if (.Values.nodeFaults).enabled }}, faultlab-node-faults{{ end }}]
    verbs: [get]
  {{- if not .Values.operator.watchNamespaces }}
  {{- include "faultlab.operatorWatches" . | nindent 2 }}
  {{- include "faultlab.operatorRules" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: faultlab-operator
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: faultlab-operator
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: {{ .Release.Namespace }}
{{- range .Values.operator.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-operator
  namespace: {{ . | quote }}
  labels:
    {{- include "faultlab.labels" (list $ "faultlab-operator") | nindent 4 }}
rules:
  {{- include "faultlab.operatorWatches" $ | nindent 2 }}
  {{- include "faultlab.operatorRules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-operator
  namespace: {{ . | quote }}
  labels:
    {{- include "faultlab.labels" (list $ "faultlab-operator") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-operator
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: {{ $.Release.Namespace }}
{{- end }}
---
# In its own namespace: the lock that makes it the only one, the agents' key and the pages' token.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: faultlab-operator-home
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [faultlab-operator]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [faultlab-agent, faultlab-token]
    verbs: [get]
  {{- if .Values.operator.watchNamespaces }}
  # Where its agents are; its own kinds too, because one list of namespaces is watched for all kinds.
  {{- include "faultlab.operatorWatches" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: faultlab-operator-home
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: faultlab-operator-home
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: {{ .Release.Namespace }}
