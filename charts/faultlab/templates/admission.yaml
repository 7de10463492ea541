{{- /* Values reused from an older release have no admissionPolicy: only an explicit false turns it off. */}}
{{- if and (ne (toString (.Values.admissionPolicy).enabled) "false") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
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
{{- end }}
