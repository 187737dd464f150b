{{- /* `helm test` asks the Service and each member whether it is ready, and verifies their certificates. It needs no
token, so it also works after the first one was deleted. */ -}}
{{- $name := include "conuredb.name" . -}}
{{- $scheme := include "conuredb.scheme" . -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.testSelector" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "conuredb.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      command: [sh, -ec, 'for url; do echo "$url"; conure-launch ready "$url"; done', test]
      args:
        - {{ $scheme }}://{{ $name }}.{{ .Release.Namespace }}.svc:8081
        {{- range until (int .Values.members | default (int .Values.replicas)) }}
        - {{ $scheme }}://{{ $name }}-{{ . }}.{{ include "conuredb.domain" $ }}:8081
        {{- end }}
      {{- include "conuredb.image" . | nindent 6 }}
  {{- if .Values.tls.enabled }}
      env:
        - {name: CONURE_TLS_CA, value: /etc/conuredb/tls/ca.crt}
      volumeMounts:
        - {name: tls, mountPath: /etc/conuredb/tls, readOnly: true}
  volumes:
    - name: tls
      secret:
        secretName: {{ include "conuredb.tlsSecret" . | quote }}
        items: [{key: ca.crt, path: ca.crt}]
  {{- end }}
