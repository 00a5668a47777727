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
affinity: [nodeAffinity, podAffinity, podAntiAffinity]
{{- range list
  "strict" "replicas" "resources" "imagePullSecrets" "config" "extraArgs" "extraEnv" "userId" "serviceAccountName" "secrets"
  "volumeName" "clusterDomain" "podAnnotations" "podLabels" "priorityClassName" "nodeSelector" "tolerations"
  "topologySpreadConstraints" "global" "enabled"
}}
{{ . }}: []
{{- end }}
{{- end }}

{{/* The bytes of `memory` in a map of requests or limits, or nothing if it has no usual form. */}}
{{- define "ringmq.memoryBytes" -}}
{{- if kindIs "map" . }}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .memory) }}
{{- with mulf (toString .memory | trimSuffix $unit) (get $units $unit) }}{{ int64 . }}{{ end }}
{{- end }}
{{- end }}

{{/* A line for each value that has no effect, or hardly the intended one. */}}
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
  "config.bind_port is 0, but the probes need a fixed port" (eq (toString .config.bind_port) "0")
  "config.rack is overridden by rack.label" (and .config.rack $rack.label)
  "rack.names is overridden by rack.label or config.rack" (and $rack.names (or $rack.label .config.rack))
  "jobs.principal needs jobs.enabled" (and (.jobs).principal (not .jobs.enabled))
  "extraEnv is not a list" (and .extraEnv (not (kindIs "slice" .extraEnv)))
  "backup.store needs backup.schedule or restore.backup" (and $backup.store (not (or $backup.schedule (.restore).backup)))
}}
{{- if $applies }}
  {{ $text }}
{{- end }}
{{- end }}
{{- range $key, $value := dict "jobs" (.jobs).enabled "metrics" (.metrics).enabled }}
{{- if and $value (kindIs "string" $value) (ne (toString $value) "true") }}
  {{ $key }}.enabled is the string {{ quote $value }}; write true or false without quotes
{{- end }}
{{- end }}
{{- range $key, $value := dict "archive.store" (.archive).store "backup.store" $backup.store "restore.from" (.restore).from }}
{{- if and $value (not (regexMatch "^(?i)(s3://|file:|/)" (toString $value | trim))) }}
  {{ $key }} is a relative path in the pod; a bucket begins with s3://
{{- end }}
{{- end }}
{{- range $key, $value := dict "resources" .resources "backup.resources" $backup.resources }}
{{- if kindIs "map" $value }}
{{- range without (keys $value | sortAlpha) "requests" "limits" "claims" }}
  {{ $key }}.{{ . }} is unknown; {{ $key }} has requests, limits, claims
{{- end }}
{{- $limit := include "ringmq.memoryBytes" $value.limits }}
{{- if and $limit (lt (int64 $limit) (include "ringmq.memoryBytes" $value.requests | int64)) }}
  {{ $key }}.limits.memory is below {{ $key }}.requests.memory ({{ $value.requests.memory }}), which Kubernetes rejects
{{- end }}
{{- end }}
{{- end }}
{{- if and (kindIs "slice" .config.listeners) (not .outside.addresses) }}
{{- range .config.listeners }}
{{- if and (kindIs "map" .) (eq (toString .name) "outside") (not .bind) }}
  config.listeners changes the listener outside, which needs outside.addresses
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
