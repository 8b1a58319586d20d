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
{{- if $i }} {{ end }}{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-peers.{{ $.Release.Namespace }}.svc
{{- end }}
{{- end }}

{{- define "shoal.etcdUrl" -}}
{{ if .Values.etcd.tlsSecret }}https{{ else }}http{{ end }}://{{ .Release.Name }}-etcd.{{ .Release.Namespace }}.svc:2379
{{- end }}

{{/* The present number of pods; 0 at the installation and in 'helm template'. */}}
{{- define "shoal.oldReplicas" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 }}
{{- end }}

{{/* Takes the name and the value of a setting. Helm reads unquoted digits as a float, which prints as 1.2e+07. */}}
{{- define "shoal.text" -}}
{{- $value := last . }}
{{- if and (kindIs "float64" $value) (eq $value (floor $value)) }}
{{- if ge $value 1e15 }}
{{- fail (printf "%s: this number would lose digits; put it in quotes, or use --set-string" (first .)) }}
{{- end }}
{{- int64 $value }}
{{- else if not (kindIs "invalid" $value) }}
{{- $value }}
{{- end }}
{{- end }}

{{/* The same for a list, which it joins with commas. */}}
{{- define "shoal.list" -}}
{{- if kindIs "slice" (last .) }}
{{- range $i, $item := last . }}{{ if $i }},{{ end }}{{ include "shoal.text" (list (first $) $item) }}{{ end }}
{{- else }}
{{- include "shoal.text" . }}
{{- end }}
{{- end }}

{{/* The settings of every pod. */}}
{{- define "shoal.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end }}

{{/* The settings of every container. */}}
{{- define "shoal.container" -}}
{{- $repository := required "image.repository is not set; push the image to your registry, and name it there" .Values.image.repository -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
