{{/*
Helm takes a key without a value for the order to remove its default, as when all lines below `config:` are commented
out. This puts back the defaults that the chart cannot do without. Every template begins with it.
*/}}
{{- define "ringmq.fillEmptyValues" -}}
{{- range $key, $default := dict
  "replicas" 3
  "clusterDomain" "cluster.local"
  "config" (dict "threads" 2)
  "image" (dict "repository" "ringmq" "pullPolicy" "IfNotPresent")
  "security" (dict "mode" "on")
  "outside" (dict "addresses" list "type" "LoadBalancer")
  "metrics" (dict "enabled" false)
  "storage" (dict "size" "50Gi")
}}
{{- if kindIs "invalid" (index $.Values $key) }}
{{- $_ := set $.Values $key $default }}
{{- else if and (kindIs "map" $default) (ne $key "config") }}
{{- range $inner, $value := $default }}
{{- if kindIs "invalid" (index $.Values $key $inner) }}
{{- $_ := set (index $.Values $key) $inner $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The ports in a pod. The Service for clients keeps its own numbers, and finds these by name. */}}
{{- define "ringmq.kafkaPort" -}}
{{ .Values.config.bind_port | int | default 9092 }}
{{- end }}

{{- define "ringmq.brokersPort" -}}
{{ toString .Values.config.raft_addr | regexFind ":[0-9]+$" | trimPrefix ":" | default 7001 }}
{{- end }}

{{- define "ringmq.jobsPort" -}}
{{- $hasListener := and (.Values.jobs).enabled (ne (include "ringmq.securityMode" .) "off") }}
{{- and (not $hasListener) (int .Values.config.jobs_port) | default 11300 }}
{{- end }}

{{/* The name of the StatefulSet. Kubernetes appends 11 characters to it for a label of at most 63. */}}
{{- define "ringmq.name" -}}
{{- ternary .Release.Name (printf "%s-ringmq" .Release.Name) (contains "ringmq" .Release.Name) | trunc 48 | trimSuffix "-" }}
{{- end }}

{{- define "ringmq.selector" -}}
app.kubernetes.io/name: ringmq
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "ringmq.labels" -}}
{{ include "ringmq.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The domain in which each pod has its host name. */}}
{{- define "ringmq.domain" -}}
{{ include "ringmq.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* YAML 1.1 reads an unquoted on or off as a boolean. */}}
{{- define "ringmq.securityMode" -}}
{{- $given := toString .Values.security.mode }}
{{- get (dict "true" "on" "on" "on" "false" "off" "off" "off" "migrate" "migrate") $given | required "security.mode must be on, migrate or off" }}
{{- end }}

{{- define "ringmq.securitySecret" -}}
{{ .Values.security.secret | default (printf "%s-security" (include "ringmq.name" .)) }}
{{- end }}

{{- define "ringmq.loginSecret" -}}
{{ .Values.backup.loginSecret | default (printf "%s-backup" (include "ringmq.name" .)) }}
{{- end }}

{{/* The parentheses allow a section to be absent, as after `helm upgrade --reuse-values` from a chart without it. */}}
{{- define "ringmq.store" -}}
{{- $store := or (.Values.backup).store (and (.Values.backup).claim "/backups/ringmq") }}
{{- required "backups and restores need backup.store or backup.claim" $store }}
{{- end }}

{{/* Takes the context and a pod's own labels. Those win over podLabels, because selectors depend on them. */}}
{{- define "ringmq.podLabels" -}}
{{- $given := (first .).Values.podLabels }}
{{- $labels := dict }}
{{- range $key, $value := ternary $given dict (kindIs "map" $given) }}
{{- if not (kindIs "invalid" $value) }}
{{- $labels = set $labels $key (toJson $value | trimAll "\"") }}
{{- end }}
{{- end }}
{{- mergeOverwrite $labels (last .) | toYaml }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "ringmq.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  {{- if ne (toString .Values.userId) "auto" }}
  {{- $id := or (.Values.userId | default 1000 | int64) (fail "userId must be a number or auto") }}
  runAsUser: {{ $id }}
  runAsGroup: {{ $id }}
  fsGroup: {{ $id }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "ringmq.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
