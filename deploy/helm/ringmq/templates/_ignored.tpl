{{/*
The keys of values.yaml, which a template cannot read. Each has the list of its own keys, or an empty one if they are
free. A parent chart adds `global` and `enabled`.
*/}}
{{- define "ringmq.keys" -}}
image: [repository, tag, pullPolicy]
security: [mode, secret, tlsSecret]
jobs: [enabled, principal]
rack: [label, names]
archive: [store, storeSecret, claim]
backup: [schedule, keep, store, storeSecret, claim, username, loginSecret, extraArgs, extraEnv, podAnnotations, resources]
restore: [backup, from]
outside: [addresses, type, annotations]
metrics: [enabled]
storage: [size, className]
resources: [requests, limits, claims]
affinity: [nodeAffinity, podAffinity, podAntiAffinity]
{{- range list
  "strict" "replicas" "imagePullSecrets" "config" "extraArgs" "extraEnv" "userId" "serviceAccountName" "secrets"
  "volumeName" "clusterDomain" "podAnnotations" "podLabels" "priorityClassName" "nodeSelector" "tolerations"
  "topologySpreadConstraints" "global" "enabled"
}}
{{ . }}: []
{{- end }}
{{- end }}

{{/* A line for each value that has no effect. */}}
{{- define "ringmq.ignored" -}}
{{- $keys := include "ringmq.keys" . | fromYaml }}
{{- range $key, $value := .Values }}
{{- if not (hasKey $keys $key) }}
  {{ $key }} is unknown
{{- else if and (get $keys $key) (kindIs "map" $value) }}
{{- range keys $value | sortAlpha }}
{{- if not (has . (get $keys $key)) }}
  {{ $key }}.{{ . }} is unknown; {{ $key }} has {{ get $keys $key | join ", " }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values }}
{{- $rack := .rack | default dict }}
{{- $backup := .backup | default dict }}
{{- range $text, $applies := dict
  "podLabels is not a map" (and .podLabels (not (kindIs "map" .podLabels)))
  "topologySpreadConstraints is not a list" (and .topologySpreadConstraints (not (kindIs "slice" .topologySpreadConstraints)))
  "backup.extraEnv is not a list" (and $backup.extraEnv (not (kindIs "slice" $backup.extraEnv)))
  "config.data_dir is overridden by /data/ringmq, which lies on the volume" .config.data_dir
  "config.rack is overridden by rack.label" (and .config.rack $rack.label)
  "rack.names is overridden by rack.label or config.rack" (and $rack.names (or $rack.label .config.rack))
  "jobs.principal needs jobs.enabled" (and (.jobs).principal (not .jobs.enabled))
}}
{{- if $applies }}
  {{ $text }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
