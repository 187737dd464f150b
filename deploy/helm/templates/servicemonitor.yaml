{{- if .Values.serviceMonitor.enabled -}}
{{- $name := include "conuredb.name" . -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "conuredb.labels" . | fromYaml) (.Values.serviceMonitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "conuredb.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      scheme: {{ include "conuredb.scheme" . }}
      authorization:
        credentials: {name: {{ required "set serviceMonitor.tokenSecret to a Secret with a `token` for Prometheus; see deploy/docs/helm.md#monitor" .Values.serviceMonitor.tokenSecret | quote }}, key: token}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca: {secret: {name: {{ include "conuredb.tlsSecret" . | quote }}, key: ca.crt}}
        {{- if .Values.tls.clientAuth }}
        cert: {secret: {name: {{ include "conuredb.clientSecret" . | quote }}, key: tls.crt}}
        keySecret: {name: {{ include "conuredb.clientSecret" . | quote }}, key: tls.key}
        {{- end }}
      {{- end }}
      # The rules in deploy/monitoring expect one job for each cluster, whose name begins with conuredb.
      relabelings:
        - {targetLabel: job, replacement: conuredb/{{ .Release.Namespace }}/{{ $name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
