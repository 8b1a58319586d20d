apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "shoal.labels" . | nindent 4 }}
  ports:
    - {name: s3, port: 3900, targetPort: s3}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A pod is ready only with a quorum, and needs the other pods' names to get one.
  publishNotReadyAddresses: true
  selector: {{- include "shoal.labels" . | nindent 4 }}
  ports:
    - {name: node, port: 7440, targetPort: node}
    - {name: dashboard, port: 3901, targetPort: dashboard}
{{- if (.Values.ingress).dashboardHost }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-web
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  selector: {{- include "shoal.labels" . | nindent 4 }}
  ports:
    - {name: dashboard, port: 3901, targetPort: dashboard}
{{- end }}
{{- if (.Values.dns).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-dns
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  selector: {{- include "shoal.labels" . | nindent 4 }}
  ports:
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
{{- end }}
{{- if (.Values.etcd).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-etcd
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  selector: {{- include "shoal.labels" . | nindent 4 }}
  ports:
    - {name: etcd, port: 2379, targetPort: etcd}
{{- end }}
