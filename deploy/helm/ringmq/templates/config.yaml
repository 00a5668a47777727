{{- $name := include "ringmq.name" . }}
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
{{- /*
Earlier ConfigMaps stay in the release while pods mount them, because Helm would delete them at once. The policy `keep`
is no substitute: it would leave them for ever.
*/}}
{{- $mounted := list }}
{{- range $index := until (ternary (int .Values.replicas) 0 .Release.IsUpgrade) }}
{{- range ((lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $index)).spec).volumes }}
{{- if regexMatch (printf "^%s(-[0-9a-f]{10})?$" $name) ((.configMap).name | default "") }}
{{- $mounted = append $mounted .configMap.name }}
{{- end }}
{{- end }}
{{- end }}
{{- range without (uniq $mounted) $current }}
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
