{{- $name := include "conuredb.name" . -}}
{{- $scheme := include "conuredb.scheme" . | upper -}}
{{- if and .Release.IsInstall (or .Values.restore.path .Values.restore.at) (not .Values.restore.existingClaim) -}}
{{- fail "restore.path and restore.at need restore.existingClaim, the claim that contains the backup" -}}
{{- end -}}
{{- /* The pods of chart 0.4 have no preStop hook, so only this check protects their quorum. */ -}}
{{- range $set := list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | compact -}}
{{- $ready := dig "status" "readyReplicas" 0 $set | int -}}
{{- if and (hasPrefix "0.4." (dig "metadata" "labels" "app.kubernetes.io/version" "" $set)) (gt $ready 0) (lt $ready (int $set.spec.replicas)) -}}
{{- fail (printf "only %d of %d pods are ready, and the upgrade would stop another one. Repair them first, with chart 0.4 if that needs other values" $ready (int $set.spec.replicas)) -}}
{{- end -}}
{{- end -}}
{{- /* `helm upgrade --reuse-values` does not add the defaults of a new chart. */ -}}
{{- $wait := hasKey .Values "quorumWaitSeconds" | ternary .Values.quorumWaitSeconds 480 | int -}}
{{- /* The launcher gives httpd and etcdd 10 s to stop, then raftd 10 s, and storaged 60 s. */ -}}
{{- $stop := 90 -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod is ready before a quorum runs. Upgrades replace one pod at a time, but do not wait for a pod with a
  # lower number that is down; pre-stop.sh does.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "conuredb.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "conuredb.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      {{- include "conuredb.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $wait 30 $stop }}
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
      {{- if or .Values.extraInitContainers .Values.restore.existingClaim }}
      initContainers:
      {{- end }}
        {{- with .Values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if .Values.restore.existingClaim }}
        - name: restore
          # Process 1 ignores SIGTERM unless it has a handler, as `timeout` does. 0 means no time limit.
          command: [timeout, "0", conure-launch, restore, --if-new]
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
          {{- if .Values.maintenance }}
          command: [timeout, "0", sleep, infinity]
          {{- else }}
          command: [conure-launch]
          # These are flags, because an unknown flag is an error. toJson prints a large number without an exponent.
          args:
            {{- range $key, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            - {{ printf "--%s=%s" (replace "_" "-" $key) (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
            {{- end }}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    {{- .Files.Get "pre-stop.sh" | trim | nindent 20 }}
                  - pre-stop.sh
                  - {{ $name }}-ready.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
                  - {{ quote $wait }}
          # The launcher restarts a daemon that hangs, so this is only the last resort. It does not depend on a quorum.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
            terminationGracePeriodSeconds: {{ add 30 $stop }}
          {{- end }}
          ports:
            - {name: http, containerPort: 8081}
            - {name: raft, containerPort: 7001}
            {{- if .Values.etcd.enabled }}
            - {name: etcd, containerPort: 2379}
            {{- end }}
          readinessProbe:
            # If all disks are full, the Service must still reach a node, so that clients can delete keys.
            httpGet: {path: "/readyz?exclude=disk_full", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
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
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "conuredb.claim" (list "data" .Values.storage) | nindent 4 }}
    {{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
    {{- include "conuredb.claim" (list "backup" .Values.backup) | nindent 4 }}
    {{- end }}
