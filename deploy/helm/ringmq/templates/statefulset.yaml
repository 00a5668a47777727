{{- include "ringmq.fillEmptyValues" . }}
{{- $name := include "ringmq.name" . }}
{{- $mode := include "ringmq.securityMode" . }}
{{- $volume := .Values.volumeName | default "data" | quote }}
{{- $restored := (.Values.restore).backup }}
{{- $backupClaim := and $restored (.Values.backup).claim }}
{{- $archive := .Values.archive | default dict }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # The founders create the cluster only once all of them are up. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "ringmq.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ringmq.podLabels" (list . (include "ringmq.labels" . | fromYaml)) | nindent 8 }}
      annotations:
        ringmq/settings: {{ include "ringmq.checksum" . | quote }}
        {{- if .Values.metrics.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9100"
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ringmq.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 90
      {{- if and .Values.topologySpreadConstraints (kindIs "slice" .Values.topologySpreadConstraints) }}
      {{- $brokers := dict "matchLabels" (include "ringmq.selector" . | fromYaml) }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $brokers) | toJson }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "ringmq.selector" $ | nindent 20 }}
            {{- end }}
        {{- end }}
      containers:
        - name: broker
          {{- include "ringmq.container" . | nindent 10 }}
          args:
            - broker
            - --config
            - /etc/ringmq/config/{{ include "ringmq.filePrefix" . }}$(POD_NAME).yaml
            {{- if $restored }}
            - --restore-from
            - {{ or .Values.restore.from (include "ringmq.store" .) | quote }}
            - --restore-backup
            - {{ quote $restored }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "ringmq.variables" . | trim | nindent 10 }}
          ports:
            - { name: kafka, containerPort: {{ include "ringmq.kafkaPort" . }} }
            - { name: brokers, containerPort: {{ include "ringmq.brokersPort" . }} }
            {{- if or (.Values.jobs).enabled (ne $mode "on") }}
            - { name: jobs, containerPort: {{ include "ringmq.jobsPort" . }} }
            {{- end }}
            {{- if .Values.outside.addresses }}
            - { name: outside, containerPort: 19092 }
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 9100 }
            {{- end }}
          # The port opens once the broker has found its cluster, which may have to wait for other pods. That may take an
          # hour, or a week with a restore, because a restart would begin the download again.
          startupProbe:
            tcpSocket: { port: kafka }
            periodSeconds: 2
            failureThreshold: {{ if $restored }}302400{{ else }}1800{{ end }}
          # Any response passes. An httpGet probe would also fail for a full disk or a damaged partition, which a restart
          # does not repair. A tcpSocket probe would pass for a frozen broker, because the kernel accepts the connection.
          # The probe inherits the broker's variables, so the default agent might ask a proxy instead.
          livenessProbe:
            exec:
              command:
                - node
                - --no-concurrent-sparkplug
                - --eval
                - |
                  setTimeout(() => process.exit(1), 10000)
                  require('node:http').get('http://127.0.0.1:{{ include "ringmq.kafkaPort" . }}/health', { agent: false }, () => process.exit(0))
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /ready, port: kafka }
            periodSeconds: 3
            timeoutSeconds: 3
            # Clients need some time to find a restarted broker before the next one stops. minReadySeconds is
            # no substitute: evictions ignore it, and so do the updates of Parallel pods in many versions of Kubernetes.
            successThreshold: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: {{ $volume }}, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/ringmq/config, readOnly: true }
            {{- if ne $mode "off" }}
            - { name: security, mountPath: /etc/ringmq/security, readOnly: true }
            {{- end }}
            {{- range $index, $secret := .Values.secrets }}
            - { name: secret-{{ $index }}, mountPath: /etc/ringmq/secrets/{{ $secret }}, readOnly: true }
            {{- end }}
            {{- if $backupClaim }}
            - { name: backups, mountPath: /backups, readOnly: true }
            {{- end }}
            {{- if $archive.claim }}
            - { name: archive, mountPath: /archive }
            {{- end }}
      volumes:
        {{- with $archive.claim }}
        - { name: archive, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        {{- with $backupClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }}, readOnly: true } }
        {{- end }}
        - { name: tmp, emptyDir: { sizeLimit: 256Mi } }
        - { name: config, configMap: { name: {{ include "ringmq.configMap" . }} } }
        {{- /* 288 is the mode 0440. */}}
        {{- if ne $mode "off" }}
        {{- $secret := include "ringmq.securitySecret" . | quote }}
        {{- with .Values.security.tlsSecret }}
        - name: security
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ $secret }} }
              - secret:
                  name: {{ quote . }}
                  items: [{ key: tls.crt, path: cert.pem }, { key: tls.key, path: key.pem }]
        {{- else }}
        - { name: security, secret: { secretName: {{ $secret }}, defaultMode: 288 } }
        {{- end }}
        {{- end }}
        {{- range $index, $secret := .Values.secrets }}
        - { name: secret-{{ $index }}, secret: { secretName: {{ quote $secret }}, defaultMode: 288 } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: {{ $volume }} }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
