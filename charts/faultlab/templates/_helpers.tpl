{{/* A scalar as text. Helm reads the numbers of a values file as floats, and would print 5678444 as 5.678444e+06. */}}
{{- define "faultlab.text" -}}
{{ if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end -}}

{{/* Labels, annotations or a node selector: Kubernetes accepts only strings as their values. */}}
{{- define "faultlab.strings" -}}
{{- $strings := dict -}}
{{- range $key, $value := . -}}
{{- $_ := set $strings $key (include "faultlab.text" $value) -}}
{{- end -}}
{{ toYaml $strings }}
{{- end -}}

{{/* The image of every pod of the lab. */}}
{{- define "faultlab.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ include "faultlab.text" .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{/* Not empty if the repository is the default, under any of Docker Hub's names. The project publishes nothing
there, so whoever owns that name could run a privileged agent on every node that pulled it. */}}
{{- define "faultlab.unpublished" -}}
{{- $hub := `(docker\.io|index\.docker\.io|registry-1\.docker\.io|registry\.hub\.docker\.com)(:443)?/` -}}
{{ regexFind (printf "^(%s)?faultlab/faultlab$" $hub) .Values.image.repository }}
{{- end -}}

{{/* When nodes pull the lab's image. `helm upgrade --reuse-values` keeps the defaults of the installed chart, and
those without a valuesVersion would let nodes pull the unpublished repository. */}}
{{- define "faultlab.pullPolicy" -}}
{{- if not .Values.valuesVersion -}}
{{- fail "these values are the defaults of an older chart, which let nodes pull an image that the project does not publish: upgrade with --reset-then-reuse-values instead of --reuse-values" -}}
{{- end -}}
{{ .Values.image.pullPolicy | default (include "faultlab.unpublished" . | empty | ternary "IfNotPresent" "Never") }}
{{- end -}}

{{/* Labels of an object; called with (list $ "faultlab-operator"). */}}
{{- define "faultlab.labels" -}}
{{- $root := index . 0 -}}
app.kubernetes.io/name: {{ index . 1 }}
app.kubernetes.io/part-of: faultlab
app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Labels that select pods; they can never change. The operator finds the agents by the first. */}}
{{- define "faultlab.selector" -}}
app.kubernetes.io/name: {{ . }}
app.kubernetes.io/part-of: faultlab
{{- end -}}

{{/* The lab's own kinds as paths name them, by the CRDs that the chart carries; called with (list $ "/status"), or
"" for the kinds themselves. */}}
{{- define "faultlab.kinds" -}}
{{- $kinds := list -}}
{{- range $path, $_ := (index . 0).Files.Glob "files/crds/*.yaml" -}}
{{- $kinds = append $kinds (printf "%s%s" (base $path | trimSuffix ".yaml") (index $ 1)) -}}
{{- end -}}
{{ join ", " $kinds }}
{{- end -}}

{{/* What the operator does in a namespace of systems; in a ClusterRole, or a Role in each namespace. */}}
{{- define "faultlab.operatorRules" -}}
# A scenario makes its systems, load and faults, and removes them when it is done.
# The lab's page makes and heals faults, and switches a ShardedStore's mitigator.
- apiGroups: [faultlab.dev]
  resources: [{{ without (include "faultlab.kinds" (list . "") | splitList ", ") "scenarios" | join ", " }}]
  verbs: [create, patch, delete]
# From the lab's page scenarios are run, and a finished one makes room for the next of its name.
- apiGroups: [faultlab.dev]
  resources: [scenarios]
  verbs: [create, delete]
- apiGroups: [faultlab.dev]
  resources: [{{ include "faultlab.kinds" (list . "/status") }}]
  verbs: [patch]
# When a status is refused, the operator looks whether another object has taken the name meanwhile.
- apiGroups: [faultlab.dev]
  resources: [{{ include "faultlab.kinds" (list . "") }}]
  verbs: [get]
# A system's children, by server-side apply (which is patch, and create where there is none yet).
- apiGroups: [""]
  resources: [configmaps, services]
  verbs: [create, patch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [create, patch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [create, patch]
# What a scenario brings along as plain manifests is made, looked at until it is up, and removed.
- apiGroups: [""]
  resources: [configmaps, services]
  verbs: [get, delete]
- apiGroups: [apps]
  resources: [statefulsets, deployments]
  verbs: [create, get, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, delete]
# A fault on links also acts on the addresses of the Services in front of its pods.
- apiGroups: [""]
  resources: [services]
  verbs: [list]
# A run records the ready endpoints of its load's Service.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
# A run keeps its containers' logs. The operator reads those of pods that the Scenario did not create only in
# namespaces with the label faultlab.dev/diagnostics. Only Events say that a probe ended a container.
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
- apiGroups: [""]
  resources: [events]
  verbs: [list]
# The key by which a system's members prove themselves to each other, and the operator to them. RBAC cannot
# say which Secrets; whoever may create pods may have them shown by one anyway.
# Also a load's copy of the Secrets that have opted in by the label faultlab.dev/load.
- apiGroups: [""]
  resources: [secrets]
  verbs: [create, get]
# A system becomes an owner of its members' volumes, and those of members that were removed are deleted.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [list, patch, delete]
# A load's pod is made, a member's is deleted to be rolled out or replaced.
- apiGroups: [""]
  resources: [pods]
  verbs: [create, patch, delete]
# A PodFault asks a pod's controller whether it would replace the pod, evicts pods, and restarts workloads.
- apiGroups: [apps]
  resources: [replicasets, daemonsets]
  verbs: [get]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: [apps]
  resources: [deployments, daemonsets]
  verbs: [patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
{{- end -}}

{{/* What the operator watches in a namespace. */}}
{{- define "faultlab.operatorWatches" -}}
- apiGroups: [faultlab.dev]
  resources: [{{ include "faultlab.kinds" (list . "") }}]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
{{- end -}}
