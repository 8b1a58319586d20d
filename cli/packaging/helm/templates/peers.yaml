{{- $name := print .Release.Name "-peers" }}
{{- $growsFromOne := and (eq (include "shoal.oldReplicas" .) "1") (gt (int .Values.replicas) 1) }}
{{- if and $growsFromOne (not (lookup "v1" "ConfigMap" .Release.Namespace $name)) }}
{{- fail "a single pod of chart 0.4.0 admits no other; upgrade with replicas=1 and --wait first" }}
{{- end }}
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
