apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "conuredb.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "conuredb.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "conuredb.selector" . | nindent 6 }}
