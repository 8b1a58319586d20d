{{- /* With replicas=0, the swarm is stopped as a whole. */}}
{{- if int .Values.replicas }}
{{- $old := int (include "shoal.oldReplicas" .) }}
{{- $nextClaim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-%d" .Release.Name (int .Values.replicas)) }}
{{- $shrinks := or (gt $old (int .Values.replicas)) (and (eq $old 0) (not (empty $nextClaim))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name | trunc 49 }}-check-drained
  labels: {{- include "shoal.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {app.kubernetes.io/name: shoal-check-drained, app.kubernetes.io/instance: {{ quote .Release.Name }}}
      annotations: {{- toYaml .Values.jobAnnotations | nindent 8 }}
    spec:
      {{- include "shoal.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "shoal.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- .Files.Get "scripts/check_drained.sh" | trim | nindent 14 }}
          env:
            - {name: RELEASE, value: {{ quote .Release.Name }}}
            - {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
            - {name: DOMAIN, value: {{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc}
            - {name: REPLICAS, value: {{ int .Values.replicas | quote }}}
            - {name: SHRINKS, value: {{ quote $shrinks }}}
{{- end }}
