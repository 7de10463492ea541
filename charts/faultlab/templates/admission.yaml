{{- if and .Values.admissionPolicy.enabled (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $faults := dict }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- if contains " labelSelectors:\n" ($.Files.Get $path) }}
{{- $names := ($.Files.Get $path | fromYaml).spec.names }}
{{- $_ := set $faults $names.kind $names.plural }}
{{- end }}
{{- end }}
{{- /* A Scenario has up to 16 faults with up to 4 namespaces each. */}}
{{- $most := 64 }}
# A fault may name another namespace only if its author may create that kind of fault there too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-cross-namespace
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources:
          {{- range append (values $faults | sortAlpha) "scenarios" }}
          - {{ . }}
          - {{ . }}/status
          {{- end }}
  matchConditions:
    # The operator creates the faults of Scenarios, which were checked themselves.
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:faultlab-operator'
    # Administrators, and the garbage collector, which removes finalizers and owner references.
    - name: not-allowed-everywhere
      expression: "!authorizer.group('faultlab.dev').resource('*').check(request.operation.lowerAscii()).allowed()"
  variables:
    - name: plurals
      expression: {{ toJson $faults | squote }}
    - name: faults
      expression: >-
        request.kind.kind == 'Scenario' ? dyn(object).spec.?timeline.orValue([]).map(e, e.fault) : [dyn(object)]
    # Each is RESOURCE/NAMESPACE. Joined and split again, because CEL has no flatten() in Kubernetes 1.30.
    - name: targets
      expression: >-
        variables.faults
        .filter(f, type(f.spec.?selector.?namespaces.orValue(null)) == list)
        .map(f, f.spec.selector.namespaces.filter(n, n != request.namespace)
        .map(n, variables.plurals[f.kind] + '/' + string(n)).join(' '))
        .join(' ').split(' ').filter(t, t != '')
  validations:
    # The operator injects what a fault's status says, down to the ids of containers.
    - expression: request.kind.kind == 'Scenario' || request.?subResource.orValue('') != 'status'
      reason: Forbidden
      message: only the operator writes the status of a fault
    - expression: size(variables.targets) <= {{ $most }}
      message: a fault may name at most 4 namespaces
    # One validation for each target: the cost limit of an expression allows only two calls of the authorizer.
    {{- range until $most }}
    {{- $target := printf "variables.targets[%d]" . }}
    - expression: size(variables.targets) <= {{ . }} || variables.targets.indexOf({{ $target }}) < {{ . }} || authorizer.group('faultlab.dev').resource({{ $target }}.split('/')[0]).namespace({{ $target }}.split('/')[1]).check('create').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not create ' + {{ $target }}.replace('/', ' in namespace ') + ', so selector.namespaces may not name it'
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-cross-namespace
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  policyName: faultlab-cross-namespace
  validationActions: [Deny]
---
# The operator carries out a PodFault with its own rights, so the author must have those rights too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-pod-faults
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      # Any update may set a fault going: `paused`, an annotation, a status that is reset.
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [podfaults, podfaults/status, scenarios, scenarios/status]
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:faultlab-operator'
    # It removes finalizers and owner references.
    - name: not-the-garbage-collector
      expression: >-
        !(request.userInfo.username in
        ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
    - name: not-allowed-everything
      expression: "!authorizer.group('*').resource('*').check('*').allowed()"
  variables:
    - name: faults
      expression: >-
        request.kind.kind == 'Scenario'
        ? dyn(object).spec.?timeline.orValue([]).map(e, e.fault).filter(f, f.kind == 'PodFault') : [dyn(object)]
    # For each action, the rights that it takes, as VERB/GROUP/RESOURCE/SUBRESOURCE. Which kind of workload a
    # restart will meet is not known yet.
    - name: rights
      expression: >-
        {'delete': ['delete//pods/'], 'evict': ['create//pods/eviction'],
        'restart': ['patch/apps/deployments/', 'patch/apps/statefulsets/', 'patch/apps/daemonsets/']}
    # Each is a right with /NAMESPACE at its end.
    - name: needed
      expression: >-
        variables.faults.filter(f, f.spec.?action.orValue('') in variables.rights)
        .map(f, (type(f.spec.?selector.?namespaces.orValue(null)) == list && size(f.spec.selector.namespaces) > 0
        ? f.spec.selector.namespaces : [request.namespace])
        .map(n, variables.rights[f.spec.action].map(r, r + '/' + string(n)).join(' ')).join(' '))
        .join(' ').split(' ').filter(t, t != '')
  validations:
    - expression: size(variables.needed) <= {{ $most }}
      message: too many PodFaults name too many namespaces for their rights to be checked
    {{- range until $most }}
    {{- $needed := printf "variables.needed[%d]" . }}
    - expression: size(variables.needed) <= {{ . }} || variables.needed.indexOf({{ $needed }}) < {{ . }} || [{{ $needed }}.split('/')].all(r, size(r) == 5 && authorizer.group(r[1]).resource(r[2]).subresource(r[3]).namespace(r[4]).check(r[0]).allowed())
      reason: Forbidden
      messageExpression: "[{{ $needed }}.split('/')].map(r, request.userInfo.username + ' may not ' + r[0] + ' ' + r[2] + (r[3] == '' ? '' : '/' + r[3]) + ' in namespace ' + r[4] + ', so a PodFault may not do it either')[0]"
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-pod-faults
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  policyName: faultlab-pod-faults
  validationActions: [Deny]
---
# RBAC cannot say which fields may be patched: this keeps the operator's right to patch workloads to restarts,
# except for the Deployments that it created for a Scenario, whose `changes` may scale them or set their images.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-only-restarts
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments, daemonsets]
  matchConditions:
    - name: the-operator
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:faultlab-operator'
  variables:
    - name: now
      expression: dyn(object).spec
    - name: before
      expression: dyn(oldObject).spec
    # The selector is immutable. A label or an owner reference alone could be added to anybody's Deployment.
    - name: madeForScenario
      expression: >-
        request.kind.kind == 'Deployment' && oldObject.metadata.?ownerReferences.orValue([]).exists(o,
        o.kind == 'Scenario' && o.apiVersion.startsWith('faultlab.dev/')
        && o.name == variables.before.selector.?matchLabels[?'faultlab.dev/scenario'].orValue(''))
    - name: annotations
      expression: "[variables.now, variables.before].map(s, s.template.metadata.?annotations.orValue({}))"
  validations:
    - expression: namespaceObject.metadata.?labels[?'faultlab.dev/chaos'].orValue('') == 'enabled'
      reason: Forbidden
      message: the operator restarts workloads only in namespaces that allow faults
    - expression: >-
        variables.madeForScenario || (size(variables.now) == size(variables.before)
        && variables.now.all(k, k == 'template' || (k in variables.before && variables.now[k] == variables.before[k]))
        && variables.now.template.spec == variables.before.template.spec
        && variables.now.template.metadata.labels == variables.before.template.metadata.labels
        && variables.annotations.all(a, a.all(k, k == 'kubectl.kubernetes.io/restartedAt'
        || variables.annotations.all(b, k in b && b[k] == a[k]))))
      reason: Forbidden
      message: the operator may change nothing in a workload's spec but the annotation that restarts it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-only-restarts
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  policyName: faultlab-only-restarts
  validationActions: [Deny]
{{- if (.Values.nodeFaults).enabled }}
---
# A NodeFault hits the pods of every namespace on a node. Whoever may patch nodes can already taint them all away.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: faultlab-node-faults
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [faultlab.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [nodefaults, nodefaults/status, scenarios, scenarios/status]
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:faultlab-operator'
    - name: not-the-garbage-collector
      expression: >-
        !(request.userInfo.username in
        ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
    - name: has-a-node-fault
      expression: >-
        request.kind.kind != 'Scenario'
        || dyn(object).spec.?timeline.orValue([]).exists(e, e.?fault.?kind.orValue('') == 'NodeFault')
  validations:
    - expression: authorizer.group('').resource('nodes').check('patch').allowed()
      reason: Forbidden
      messageExpression: request.userInfo.username + ' may not patch nodes, so a NodeFault may not hit them either'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: faultlab-node-faults
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  policyName: faultlab-node-faults
  validationActions: [Deny]
{{- end }}
{{- end }}
