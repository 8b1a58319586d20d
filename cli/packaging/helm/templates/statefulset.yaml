{{- $env := dict "SHOAL_SWARM_SECRET_FILE" "/secrets/swarm-secret" }}
{{- if (.Values.backup).restore }}
{{- $_ := set $env "SHOAL_KEYS_FILE" "" }}
{{- else }}
{{- $_ := set $env "SHOAL_ACCESS_KEY_FILE" "/secrets/access-key" }}
{{- $_ := set $env "SHOAL_SECRET_KEY_FILE" "/secrets/secret-key" }}
{{- $_ := set $env "SHOAL_BUCKETS" (include "shoal.list" (list "s3.buckets" .Values.s3.buckets)) }}
{{- end }}
{{- if .Values.s3.sseKeysSecret }}
{{- $_ := set $env "SHOAL_S3_SSE_KEYS_FILE" "/sse/sse-keys" }}
{{- end }}
{{- with (.Values.ingress).dashboardHost }}
{{- $_ := set $env "SHOAL_WEB_HOST" . }}
{{- end }}
{{- if (.Values.dns).enabled }}
{{- $_ := set $env "SHOAL_DNS_LISTEN" "[::]:8600" }}
{{- end }}
{{- $etcdSecret := and (.Values.etcd).enabled .Values.etcd.tlsSecret }}
{{- if (.Values.etcd).enabled }}
{{- $_ := set $env "SHOAL_ETCD_LISTEN" "[::]:2379" }}
{{- $_ := set $env "SHOAL_ETCD_ADVERTISE" (include "shoal.etcdUrl" .) }}
{{- if $etcdSecret }}
{{- $_ := set $env "SHOAL_ETCD_CERT" "/etcd/tls.crt" }}
{{- $_ := set $env "SHOAL_ETCD_KEY" "/etcd/tls.key" }}
{{- $_ := set $env "SHOAL_ETCD_CLIENT_CA" "/etcd/ca.crt" }}
{{- else if not (.Values.env).SHOAL_ETCD_INSECURE }}
{{- fail "etcd.enabled needs etcd.tlsSecret; to let every pod change the keys instead, set env.SHOAL_ETCD_INSECURE=true" }}
{{- end }}
{{- end }}
{{- range $name, $value := .Values.env }}
{{- $_ := set $env $name (include "shoal.list" (list (print "env." $name) $value)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ int .Values.replicas }}
  # No pod is ready before all of them have founded the swarm.
  podManagementPolicy: Parallel
  # A restarted node has time to catch up before a rolling update stops the next one. Kubernetes 1.34 ignores this for
  # parallel pods, and waits only for readiness.
  minReadySeconds: 15
  selector:
    matchLabels: {{- include "shoal.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shoal.labels" . | nindent 8 }}
      annotations:
        checksum/s3: {{ toJson .Values.s3 | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "shoal.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 90
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "shoal.labels" . | nindent 18 }}
          {{- else if eq .Values.antiAffinity "preferred" }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "shoal.labels" . | nindent 20 }}
          {{- else }}{{ fail "antiAffinity: expected required or preferred" }}
          {{- end }}
      containers:
        - name: shoal
          {{- include "shoal.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- .Files.Get "scripts/start.sh" | trim | nindent 14 }}
          env:
            {{- if not (hasKey $env "SHOAL_HOST") }}
            - {name: SHOAL_HOST, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- end }}
            {{- range $name, $value := $env }}
            - {name: {{ quote $name }}, value: {{ quote $value }}}
            {{- end }}
          ports:
            - {name: s3, containerPort: 3900}
            - {name: dashboard, containerPort: 3901}
            - {name: probes, containerPort: 3903}
            - {name: node, containerPort: 7440}
            {{- if (.Values.dns).enabled }}
            - {name: dns, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600, protocol: TCP}
            {{- end }}
            {{- if (.Values.etcd).enabled }}
            - {name: etcd, containerPort: 2379}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - | {{- .Files.Get "scripts/pre_stop.sh" | trim | nindent 20 }}
          livenessProbe:
            httpGet: {path: /healthz, port: probes}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            timeoutSeconds: 5
            periodSeconds: 2 # Three failures must fit into the 10 seconds of notice at the end of a drain.
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peers, mountPath: /peers, readOnly: true}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            {{- if .Values.s3.sseKeysSecret }}
            - {name: sse, mountPath: /sse, readOnly: true}
            {{- end }}
            {{- if $etcdSecret }}
            - {name: etcd, mountPath: /etcd, readOnly: true}
            {{- end }}
      volumes:
        - name: peers
          configMap: {name: {{ .Release.Name }}-peers}
        - name: secrets
          secret:
            secretName: {{ include "shoal.secretName" . }}
            defaultMode: 288 # 0440
        {{- with .Values.s3.sseKeysSecret }}
        - name: sse
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- with $etcdSecret }}
        - name: etcd
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
