{{- include "ringmq.fillEmptyValues" . }}
{{- if (.Values.backup).schedule }}
{{- $name := include "ringmq.name" . }}
{{- $backup := .Values.backup }}
{{- $archive := .Values.archive | default dict }}
{{- $isSecured := ne (include "ringmq.securityMode" .) "off" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-backup
  labels: {{- include "ringmq.labels" . | nindent 4 }}
data:
  profile.yaml: |
    broker_addrs: ["{{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:9092"]
    {{- if $isSecured }}
    tls:
      ca_file: /etc/ringmq/login/ca.pem
    sasl:
      username: {{ $backup.username | default "backup" | quote }}
      password_file: /etc/ringmq/login/password
    {{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  # The name of a CronJob has at most 52 characters.
  name: {{ $name | trunc 45 | trimSuffix "-" }}-backup
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          # With the brokers' labels, the Services and the disruption budget would take this pod for a broker.
          {{- $labels := dict "app.kubernetes.io/name" "ringmq-backup" "app.kubernetes.io/instance" .Release.Name }}
          labels: {{- include "ringmq.podLabels" (list . $labels) | nindent 12 }}
          {{- with $backup.podAnnotations }}
          annotations: {{ toJson . }}
          {{- end }}
        spec:
          {{- include "ringmq.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "ringmq.container" . | nindent 14 }}
              args:
                - backup
                - create
                - --profile
                - /etc/ringmq/config/profile.yaml
                - --store
                - {{ include "ringmq.store" . | quote }}
                {{- with $backup.keep }}
                - --keep={{ . }}
                {{- end }}
                {{- range $backup.extraArgs }}
                - {{ quote . }}
                {{- end }}
              {{- with or $backup.storeSecret $archive.storeSecret }}
              envFrom: [{ secretRef: { name: {{ quote . }} } }]
              {{- end }}
              {{- if and $backup.extraEnv (kindIs "slice" $backup.extraEnv) }}
              env: {{ toJson $backup.extraEnv }}
              {{- end }}
              resources: {{ toJson $backup.resources }}
              volumeMounts:
                - { name: config, mountPath: /etc/ringmq/config, readOnly: true }
                {{- if $isSecured }}
                - { name: login, mountPath: /etc/ringmq/login, readOnly: true }
                {{- end }}
                {{- if $backup.claim }}
                - { name: backups, mountPath: /backups }
                {{- end }}
                {{- if $archive.claim }}
                - { name: archive, mountPath: /archive, readOnly: true }
                {{- end }}
          volumes:
            {{- with $archive.claim }}
            - { name: archive, persistentVolumeClaim: { claimName: {{ quote . }}, readOnly: true } }
            {{- end }}
            - { name: config, configMap: { name: {{ $name }}-backup } }
            {{- if $isSecured }}
            - { name: login, secret: { secretName: {{ include "ringmq.loginSecret" . | quote }}, defaultMode: 288 } }
            {{- end }}
            {{- with $backup.claim }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
            {{- end }}
{{- end }}
