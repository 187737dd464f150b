{{/* Kubernetes appends 11 characters to the name of a StatefulSet for a label, which may have 63. A hash keeps
shortened names distinct. */}}
{{- define "conuredb.name" -}}
{{- $name := contains "conure" .Release.Name | ternary .Release.Name (printf "%s-conuredb" .Release.Name) -}}
{{- if or (gt (len $name) 52) (not (regexMatch "^[a-z][-a-z0-9]*$" $name)) -}}
{{- $name = printf "conuredb-%s-%s" ($name | replace "." "-" | trunc 34) (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{- define "conuredb.selector" -}}
app.kubernetes.io/name: conuredb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "conuredb.labels" -}}
{{ include "conuredb.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The DNS name of a pod is POD.DOMAIN. */}}
{{- define "conuredb.domain" -}}
{{ include "conuredb.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The names that clients use, separated by commas. */}}
{{- define "conuredb.hosts" -}}
{{- $name := include "conuredb.name" . -}}
{{- $long := printf "%s.%s" $name .Release.Namespace -}}
{{- concat (list $name $long (printf "%s.svc" $long) (printf "%s.svc.%s" $long .Values.clusterDomain)) (.Values.hosts | default list) | join "," -}}
{{- end -}}

{{- define "conuredb.scheme" -}}
{{ .Values.tls.enabled | ternary "https" "http" }}
{{- end -}}

{{- define "conuredb.authSecret" -}}
{{ .Values.existingSecret | default (printf "%s-auth" (include "conuredb.name" .)) }}
{{- end -}}

{{- define "conuredb.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "conuredb.name" .)) }}
{{- end -}}

{{/* The certificate of the nodes is also one for clients. */}}
{{- define "conuredb.clientSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-client" (include "conuredb.name" .)) }}
{{- end -}}

{{/* What all containers of the chart have in common. */}}
{{- define "conuredb.image" -}}
{{- if regexMatch "[:@]" (base .Values.image.repository) -}}
{{- fail "image.repository must not contain a tag or a digest. Set image.tag to TAG or TAG@sha256:DIGEST" -}}
{{- end -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
resources: {{- toYaml .Values.resources | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{/* What all pods of the chart have in common. */}}
{{- define "conuredb.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The labels of the pod of `helm test`. No Service may select it. */}}
{{- define "conuredb.testSelector" -}}
app.kubernetes.io/name: conuredb-test
app.kubernetes.io/part-of: {{ include "conuredb.name" . }}
{{- end -}}

{{/* What the containers of a node have in common. The settings are part of the pod template, so a change restarts the
pods. Only what depends on `replicas` comes from the ConfigMap. */}}
{{- define "conuredb.container" -}}
{{- $domain := include "conuredb.domain" . -}}
{{- $keys := dict
      "node_id" "{hostname}"
      "data_dir" "/var/lib/conuredb"
      "raft_addr" ":7001"
      "http_addr" ":8081"
      "raft_advertise_addr" (printf "{hostname}.%s:7001" $domain)
      "http_hosts" (include "conuredb.hosts" .)
      "bootstrap_quorum" "all"
      "members_file" "/etc/conuredb/cluster/members"
      "cluster_key_file" "/etc/conuredb/auth/cluster.key"
      "initial_token_file" "/etc/conuredb/auth/token" -}}
{{- if .Values.tls.enabled -}}
{{- $keys = merge $keys (dict "tls_cert" "/etc/conuredb/tls/tls.crt" "tls_key" "/etc/conuredb/tls/tls.key" "tls_ca" "/etc/conuredb/tls/ca.crt") -}}
{{- else -}}
{{- $keys = set $keys "insecure" "true" -}}
{{- end -}}
{{- if .Values.tls.clientAuth }}{{ $keys = set $keys "tls_client_ca" "/etc/conuredb/tls/ca.crt" }}{{ end -}}
{{- if .Values.etcd.enabled }}{{ $keys = set $keys "etcd_addr" ":2379" }}{{ end -}}
{{- if .Values.backup.enabled }}{{ $keys = set $keys "backup_dir" "/var/backups/conuredb" }}{{ end -}}
{{ include "conuredb.image" . }}
env:
  {{- range $key, $value := $keys }}
  - {name: CONURE_{{ upper $key }}, value: {{ quote $value }}}
  {{- end }}
  {{- /* The shell sorts large changes in a temporary file, and the root file system is read-only. */}}
  - {name: TMPDIR, value: /var/lib/conuredb}
  - name: CONURE_SEEDS
    valueFrom:
      configMapKeyRef: {name: {{ include "conuredb.name" . }}, key: seeds}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- /* The sandbox lets httpd read everything beside a certificate, so the cluster key has its own volume. */}}
volumeMounts:
  - {name: data, mountPath: /var/lib/conuredb}
  - {name: cluster, mountPath: /etc/conuredb/cluster, readOnly: true}
  - {name: auth, mountPath: /etc/conuredb/auth, readOnly: true}
  {{- if .Values.tls.enabled }}
  - {name: tls, mountPath: /etc/conuredb/tls, readOnly: true}
  {{- end }}
  {{- if .Values.backup.enabled }}
  - {name: backup, mountPath: /var/backups/conuredb}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/* An element of volumeClaimTemplates. The argument is a list: the name, and the values with size and className. */}}
{{- define "conuredb.claim" -}}
- metadata: {name: {{ first . }}}
  spec:
    accessModes: [ReadWriteOnce]
    resources: {requests: {storage: {{ (last .).size | quote }}}}
    {{- with (last .).className }}
    storageClassName: {{ quote . }}
    {{- end }}
{{- end -}}
