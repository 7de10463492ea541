{{- /* What a NodeFault's drain needs for its cordon, and what lifts that cordon once the operator no longer can. */}}
{{- $labels := include "faultlab.labels" (list . "faultlab-operator") }}
{{- if (.Values.nodeFaults).enabled }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: faultlab-cordons
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: faultlab-cordons
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: faultlab-cordons
subjects:
  - kind: ServiceAccount
    name: faultlab-operator
    namespace: {{ .Release.Namespace }}
{{- if and .Values.admissionPolicy.enabled (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
---
# RBAC cannot say which fields may be patched: this keeps the operator's right to patch Nodes to its own cordons.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-only-cordons
  labels:
    {{- $labels | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [nodes]
  matchConditions:
    - name: the-operator
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:faultlab-operator'
  variables:
    # Each of these lists has the new value, and then the old one.
    - name: nodes
      expression: "[dyn(object), dyn(oldObject)]"
    - name: specs
      expression: variables.nodes.map(n, n.?spec.orValue({}))
    - name: annotations
      expression: variables.nodes.map(n, n.metadata.?annotations.orValue({}))
    - name: cordoned
      expression: variables.specs.map(s, s.?unschedulable.orValue(false))
    - name: marked
      expression: variables.annotations.map(a, 'faultlab.dev/cordoned-by' in a)
    - name: labels
      expression: dyn(oldObject).metadata.?labels.orValue({})
  validations:
    - expression: >-
        variables.specs.all(a, a.all(k, k == 'unschedulable' || variables.specs.all(b, k in b && b[k] == a[k])))
        && variables.annotations.all(a, a.all(k, k == 'faultlab.dev/cordoned-by'
        || variables.annotations.all(b, k in b && b[k] == a[k])))
        && ['labels', 'ownerReferences', 'finalizers'].all(k,
        dyn(object).metadata[?k] == dyn(oldObject).metadata[?k])
      reason: Forbidden
      message: the operator may change nothing in a Node but its cordon and the annotation faultlab.dev/cordoned-by
    - expression: >-
        variables.cordoned[1] ? variables.marked[1] || (variables.cordoned[0] && !variables.marked[0])
        : variables.cordoned[0] == variables.marked[0]
      reason: Forbidden
      message: the operator must mark its own cordon, and may neither mark nor lift somebody else's
    - expression: >-
        !variables.cordoned[0] || variables.cordoned[1]
        || (variables.labels[?'faultlab.dev/chaos'].orValue('') == 'enabled'
        && !('node-role.kubernetes.io/control-plane' in variables.labels))
      reason: Forbidden
      message: the operator cordons only workers that allow faults
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-only-cordons
  labels:
    {{- $labels | nindent 4 }}
spec:
  policyName: faultlab-only-cordons
  validationActions: [Deny]
{{- end }}
{{- end }}
{{- /* The hook runs after the operator has lost its right, so that no cordon can follow it. */}}
{{- $when := "" }}
{{- if (.Values.nodeFaults).enabled }}
{{- $when = "post-delete" }}
{{- else if and .Release.IsUpgrade (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "faultlab-cordons") }}
{{- $when = "post-upgrade" }}
{{- end }}
{{- if $when }}
{{- $labels = include "faultlab.labels" (list . "faultlab-uncordon") }}
{{- $hook := printf "helm.sh/hook: %s\nhelm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed" $when }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: faultlab-uncordon
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: faultlab-uncordon
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: faultlab-uncordon
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: faultlab-uncordon
subjects:
  - kind: ServiceAccount
    name: faultlab-uncordon
    namespace: {{ .Release.Namespace }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: faultlab-uncordon
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
    helm.sh/hook-weight: "1"
spec:
  activeDeadlineSeconds: 120
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
    spec:
      serviceAccountName: faultlab-uncordon
      restartPolicy: OnFailure
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      # It runs where the operator can, which is never on a node that a fault has drained.
      {{- with .Values.operator.nodeSelector }}
      nodeSelector:
        {{- include "faultlab.strings" . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: uncordon
          image: {{ include "faultlab.image" . }}
          imagePullPolicy: {{ include "faultlab.pullPolicy" . }}
          command: [python3, -m, faultlab_operator.faults.node.uncordon]
          resources:
            requests:
              cpu: 20m
              memory: 128Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
{{- end }}
