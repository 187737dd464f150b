{{- $name := include "conuredb.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $members := int .Values.members | default $replicas -}}
{{- if gt $members $replicas -}}
{{- fail (printf "members is %d, but must be at most replicas, %d; members=0 means all pods" $members $replicas) -}}
{{- end -}}
{{- /* Kubernetes stops the pods at once, and those that remain must be a quorum to remove the others. */ -}}
{{- $current := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "members" "" | trim | splitList "\n" | len -}}
{{- if le (mul 2 $replicas) $current -}}
{{- fail (printf "replicas=%d would leave no quorum of the %d members. Keep replicas and upgrade with --set members=%d, wait until `conure-repl members` lists only these, then upgrade with --set replicas=%d,members=0" $replicas $current $replicas $replicas) -}}
{{- end -}}
{{- /* Any pod may be the last one with data, so each must confirm that it is empty before pod 0 creates a cluster. */ -}}
{{- $seeds := list -}}
{{- range until $replicas -}}
{{- $seeds = append $seeds (printf "%s://%s-%d.%s:8081" (include "conuredb.scheme" $) $name . (include "conuredb.domain" $)) -}}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
data:
  # A pod reads the seeds when it starts, and the members whenever they change.
  seeds: {{ join "," $seeds | quote }}
  members: |
    {{- range until $members }}
    {{ $name }}-{{ . }}
    {{- end }}
