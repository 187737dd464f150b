{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "conuredb.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "conuredb.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "conuredb.selector" . | nindent 14 }}
    - ports:
        - {port: 8081}
        {{- if .Values.etcd.enabled }}
        - {port: 2379}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels: {{- include "conuredb.testSelector" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
