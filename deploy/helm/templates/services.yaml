apiVersion: v1
kind: Service
metadata:
  name: {{ include "conuredb.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "conuredb.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8081, targetPort: http}
    {{- if .Values.etcd.enabled }}
    - {name: etcd, port: 2379, targetPort: etcd}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "conuredb.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # A pod becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "conuredb.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8081, targetPort: http}
    - {name: raft, port: 7001, targetPort: raft}
---
# Its name resolves to the pods that are ready and not terminating, for pre-stop.sh.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "conuredb.name" . }}-ready
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "conuredb.selector" . | nindent 4 }}
  ports:
    - {name: raft, port: 7001, targetPort: raft}
