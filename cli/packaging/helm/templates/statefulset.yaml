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
  # A restarted node catches up before a rolling update stops the next one.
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
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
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
          image: "{{ required "image.repository is not set; push the image to your registry, and name it there" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: SHOAL_PEERS, value: {{ include "shoal.peers" . | quote }}}
            {{- if not (hasKey .Values.env "SHOAL_EXPECT") }}
            - {name: SHOAL_EXPECT, value: {{ int .Values.replicas | quote }}}
            {{- end }}
            {{- if not (hasKey .Values.env "SHOAL_HOST") }}
            - {name: SHOAL_HOST, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- end }}
            - {name: SHOAL_BUCKETS, value: {{ join "," .Values.s3.buckets | quote }}}
            - {name: SHOAL_SWARM_SECRET_FILE, value: /secrets/swarm-secret}
            - {name: SHOAL_ACCESS_KEY_FILE, value: /secrets/access-key}
            - {name: SHOAL_SECRET_KEY_FILE, value: /secrets/secret-key}
            {{- if .Values.s3.sseKeysSecret }}
            - {name: SHOAL_S3_SSE_KEYS_FILE, value: /sse/sse-keys}
            {{- end }}
            {{- range $name, $value := .Values.env }}
            - {name: {{ quote $name }}, value: {{ quote $value }}}
            {{- end }}
          ports:
            - {name: s3, containerPort: 3900}
            - {name: dashboard, containerPort: 3901}
            - {name: probes, containerPort: 3903}
            - {name: node, containerPort: 7440}
          livenessProbe:
            httpGet: {path: /healthz, port: probes}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            timeoutSeconds: 5
            periodSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            {{- if .Values.s3.sseKeysSecret }}
            - {name: sse, mountPath: /sse, readOnly: true}
            {{- end }}
      volumes:
        - name: secrets
          secret:
            secretName: {{ include "shoal.secretName" . }}
            defaultMode: 288 # 0440
        {{- with .Values.s3.sseKeysSecret }}
        - name: sse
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
