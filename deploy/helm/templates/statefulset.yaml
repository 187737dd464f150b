{{- $name := include "conuredb.name" . -}}
{{- $scheme := include "conuredb.scheme" . | upper -}}
{{- if and .Release.IsInstall (or .Values.restore.path .Values.restore.at) (not .Values.restore.existingClaim) -}}
{{- fail "restore.path and restore.at need restore.existingClaim, the claim that contains the backup" -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod is ready before a quorum runs. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "conuredb.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "conuredb.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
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
      affinity:
        podAntiAffinity:
          {{- $pods := dict "matchLabels" (include "conuredb.selector" . | fromYaml) | toJson }}
          {{- if eq .Values.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $pods }}}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm: {topologyKey: {{ . }}, labelSelector: {{ $pods }}}
            {{- end }}
      {{- if .Values.restore.existingClaim }}
      initContainers:
        - name: restore
          command: [conure-launch, restore, --if-new]
          args:
            - {{ printf "/mnt/restore/%s" .Values.restore.path | quote }}
            {{- with .Values.restore.at }}
            - {{ printf "--at=%s" . | quote }}
            {{- end }}
          {{- include "conuredb.container" . | nindent 10 }}
            - {name: restore, mountPath: /mnt/restore, readOnly: true}
      {{- end }}
      containers:
        - name: conuredb
          command: [conure-launch]
          # These are flags, because an unknown flag is an error. toJson prints a large number without an exponent.
          args:
            {{- range $key, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            - {{ printf "--%s=%s" (replace "_" "-" $key) (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
            {{- end }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8081}
            - {name: raft, containerPort: 7001}
            {{- if .Values.etcd.enabled }}
            - {name: etcd, containerPort: 2379}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
          # The launcher restarts a daemon that hangs, so this is only the last resort. It does not depend on a quorum.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          {{- include "conuredb.container" . | nindent 10 }}
      volumes:
        - name: cluster
          configMap: {name: {{ $name }}}
        # The files belong to root and fsGroup. 288 is the mode 0440.
        - name: auth
          secret: {secretName: {{ include "conuredb.authSecret" . | quote }}, defaultMode: 288}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ include "conuredb.tlsSecret" . | quote }}, defaultMode: 288}
        {{- end }}
        {{- if and .Values.backup.enabled .Values.backup.existingClaim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote .Values.backup.existingClaim }}}
        {{- end }}
        {{- with .Values.restore.existingClaim }}
        - name: restore
          persistentVolumeClaim: {claimName: {{ quote . }}, readOnly: true}
        {{- end }}
  volumeClaimTemplates:
    {{- include "conuredb.claim" (list "data" .Values.storage) | nindent 4 }}
    {{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
    {{- include "conuredb.claim" (list "backup" .Values.backup) | nindent 4 }}
    {{- end }}
