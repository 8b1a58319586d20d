{{- $backup := .Values.backup | default dict }}
{{- if or $backup.schedule $backup.restore }}
{{- $directory := print "/backup/" (include "shoal.text" (list "backup.directory" $backup.directory) | default "swarm") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name | trunc 44 }}-{{ if $backup.restore }}restore{{ else }}backup{{ end }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  {{- if $backup.restore }}
  # It is only a template for 'kubectl create job'.
  schedule: "@yearly"
  suspend: true
  {{- else }}
  schedule: {{ quote $backup.schedule }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      {{- if not $backup.restore }}
      # A job that hangs would block all later ones. The next one resumes an unfinished backup.
      activeDeadlineSeconds: 86400
      {{- end }}
      template:
        metadata:
          # The labels of the nodes would add this pod to their Services and their disruption budget.
          labels: {app.kubernetes.io/name: shoal-backup, app.kubernetes.io/instance: {{ quote .Release.Name }}}
          annotations: {{- toYaml .Values.jobAnnotations | nindent 12 }}
        spec:
          {{- include "shoal.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "shoal.container" . | nindent 14 }}
              {{- if $backup.restore }}
              args: [restore, {{ quote $directory }}]
              {{- else }}
              args: [backup, {{ with $backup.keep }}--keep={{ . }}, {{ end }}{{ quote $directory }}]
              {{- end }}
              env:
                - {name: SHOAL_DATA, value: ""}
                - {name: SHOAL_CREDENTIALS_FILE, value: /login/credentials}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                - {name: login, mountPath: /login, readOnly: true}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - name: backup
              persistentVolumeClaim:
                claimName: {{ required "backup.claim is not set; create a volume claim, and name it there" $backup.claim | quote }}
            - name: login
              secret:
                secretName: {{ required "backup.loginSecret is not set; see values.yaml" $backup.loginSecret | quote }}
                defaultMode: 288 # 0440
            - {name: tmp, emptyDir: {}}
{{- end }}
