{{- /* What the schema cannot see: values that only make sense together. Renders nothing. */}}
{{- $ports := .Values.pages.service.nodePorts }}
{{- if and (eq .Values.pages.service.type "ClusterIP") (or $ports.pages $ports.locust) }}
{{- fail "pages.service.nodePorts is set, but a Service of type ClusterIP has none: set pages.service.type=NodePort too" }}
{{- end }}
{{- if eq (toString .Values.image.tag) "latest" }}
{{- fail "image.tag=latest: nodes do not pull that anew under IfNotPresent, so operator, agents and members would be of different versions: name a version, or image.digest" }}
{{- end }}
{{- range .Values.namespaces }}
{{- if or (eq . "default") (hasPrefix "kube-" .) (eq . $.Release.Namespace) }}
{{- fail (printf "namespaces: %s is not a namespace for systems under test: faults would be allowed beside what is not the lab's; name one of its own" .) }}
{{- end }}
{{- end }}
{{- with .Values.operator.watchNamespaces }}
{{- range $.Values.namespaces }}
{{- if not (has . $.Values.operator.watchNamespaces) }}
{{- fail (printf "the namespace %s is to be made (value namespaces), but operator.watchNamespaces does not name it, so nothing would ever happen there: add it to the one list or take it from the other" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not .Values.crds.enabled }}
{{- /* `helm template` knows no cluster, so this looks only where there is one. */}}
{{- if and (lookup "v1" "Namespace" "" .Release.Namespace) (not (.Capabilities.APIVersions.Has "faultlab.dev/v1alpha1/Scenario")) }}
{{- fail "crds.enabled=false, but the cluster does not serve faultlab.dev/v1alpha1: apply charts/faultlab/files/crds first, or leave crds.enabled true" }}
{{- end }}
{{- end }}
{{- $home := lookup "v1" "Namespace" "" .Release.Namespace }}
{{- if $home }}
{{- $level := dig "metadata" "labels" "pod-security.kubernetes.io/enforce" "privileged" $home }}
{{- if ne $level "privileged" }}
{{- fail (printf "namespace %s enforces the Pod Security level %s, under which the agents (privileged, in their node's network) are never admitted: kubectl label namespace %s pod-security.kubernetes.io/enforce=privileged --overwrite" .Release.Namespace $level .Release.Namespace) }}
{{- end }}
{{- end }}
