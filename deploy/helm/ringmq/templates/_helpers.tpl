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
