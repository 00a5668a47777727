{{- $current := include "ringmq.configMap" . }}
{{- $ignored := include "ringmq.ignored" . }}
{{- if and $ignored (eq (toString .Values.strict) "true") }}
{{- fail (print "strict is set, and these values would be ignored or look mistaken:" $ignored) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $current }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
data: {{- include "ringmq.files" . }}
{{- range include "ringmq.earlierConfigMaps" . | splitList " " | compact }}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  labels: {{- include "ringmq.labels" $ | nindent 4 }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
