{{- if and .Values.existingSecret .Values.s3.keys }}
{{- fail "s3.keys: with existingSecret, put the lines of SHOAL_KEYS into that Secret as 'keys'" }}
{{- end }}
{{- if not .Values.existingSecret }}
{{- $lines := list }}
{{- $names := list }}
{{- range $accessKey, $key := .Values.s3.keys }}
{{- $setting := print "s3.keys." $accessKey }}
{{- $name := print $.Release.Name "-key-" (regexReplaceAll "[^a-z0-9]" (lower $accessKey) "-") }}
{{- if or (has $name $names) (hasSuffix "-" $name) }}
{{- fail (printf "%s: the name of its Secret, %s, is taken or invalid; choose another access key" $setting $name) }}
{{- end }}
{{- $names = append $names $name }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace $name | dig "data" "AWS_SECRET_ACCESS_KEY" "" | b64dec }}
{{- $secretKey := include "shoal.text" (list $setting $key.secretKey) | default $old | default (randAlphaNum 40) }}
{{- $line := printf "%s %s %s" $accessKey $secretKey (include "shoal.list" (list $setting $key.buckets)) }}
{{- if not (regexMatch `^\S{3,128} \S{8,128} \S+$` $line) }}
{{- fail (print $setting ": expected buckets, a name of 3 to 128 characters and a secretKey of 8 to 128, all without blanks") }}
{{- end }}
{{- $lines = append $lines $line }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "shoal.labels" $ | nindent 4 }}
data:
  AWS_ACCESS_KEY_ID: {{ b64enc $accessKey | quote }}
  AWS_SECRET_ACCESS_KEY: {{ b64enc $secretKey | quote }}
---
{{- end }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
data:
  access-key: {{ include "shoal.text" (list "s3.accessKey" .Values.s3.accessKey) | b64enc | quote }}
  secret-key: {{ include "shoal.text" (list "s3.secretKey" .Values.s3.secretKey) | b64enc | default (get $old "secret-key") | default (randAlphaNum 40 | b64enc) | quote }}
  {{- with $lines }}
  keys: {{ join "\n" . | b64enc | quote }}
  {{- end }}
  swarm-secret: {{ get $old "swarm-secret" | default (randAlphaNum 64 | sha256sum | b64enc) | quote }}
{{- end }}
