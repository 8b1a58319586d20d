{{- define "shoal.labels" -}}
app.kubernetes.io/name: shoal
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "shoal.secretName" -}}
{{ .Values.existingSecret | default .Release.Name }}
{{- end }}

{{/* The DNS names of all pods. The cluster's search domain completes them in every namespace. */}}
{{- define "shoal.peers" -}}
{{- range $i := until (int .Values.replicas) }}
{{- if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-peers.{{ $.Release.Namespace }}.svc
{{- end }}
{{- end }}
