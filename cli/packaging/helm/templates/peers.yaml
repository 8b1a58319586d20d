{{- $name := print .Release.Name "-peers" }}
{{- if gt (int .Values.replicas) 64 }}
{{- fail "replicas: expected at most 64" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
data:
  list: {{ include "shoal.peers" . | quote }}
