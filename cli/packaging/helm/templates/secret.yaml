{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
data:
  access-key: {{ .Values.s3.accessKey | b64enc | quote }}
  secret-key: {{ .Values.s3.secretKey | b64enc | default (get $old "secret-key") | default (randAlphaNum 40 | b64enc) | quote }}
  swarm-secret: {{ get $old "swarm-secret" | default (randAlphaNum 64 | sha256sum | b64enc) | quote }}
{{- end }}
