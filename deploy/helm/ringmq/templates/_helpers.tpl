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
