{{- include "ringmq.fillEmptyValues" . }}
{{- $name := include "ringmq.name" . }}
{{- $current := include "ringmq.configMap" . }}
{{- with include "ringmq.ignored" . }}
{{- fail (print "these values would be ignored or look mistaken:" .) }}
{{- end }}
{{- /* Earlier files stay while pods may use them. The StatefulSet tells, because a deployer may not read pods. */}}
{{- $files := dict }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $isObserved := eq (int (.status).observedGeneration) (int .metadata.generation) }}
{{- $isRolledOut := and $isObserved (eq (int (.status).updatedReplicas) (int (.status).replicas)) }}
{{- $containers := toJson .spec.template.spec.containers | replace "$(POD_NAME)" $name }}
{{- range $file, $text := (lookup "v1" "ConfigMap" $.Release.Namespace $current).data }}
{{- $isInUse := contains (print "/config/" (regexReplaceAll "-[0-9]+[.]yaml$" $file ".yaml")) $containers }}
{{- if or $isInUse (not $isRolledOut) }}
{{- $files = set $files $file $text }}
{{- end }}
{{- end }}
{{- end }}
{{- $prefix := include "ringmq.filePrefix" . }}
{{- range $file, $text := print (include "ringmq.files" .) "\n" | fromYaml }}
{{- $files = set $files (print $prefix $file) $text }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $current }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
data: {{- toYaml $files | nindent 2 }}
