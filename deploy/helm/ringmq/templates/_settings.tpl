{{/* The configuration file of each broker, as the data of a ConfigMap. */}}
{{- define "ringmq.files" -}}
{{- $name := include "ringmq.name" . }}
{{- $domain := include "ringmq.domain" . }}
{{- $mode := include "ringmq.securityMode" . }}
{{- $replicas := int .Values.replicas }}
{{- $outside := .Values.outside.addresses }}
{{- if and $outside (lt (len $outside) $replicas) }}
{{- fail (printf "outside.addresses needs one HOST:PORT for each of the %d brokers" $replicas) }}
{{- end }}
{{- if and $outside (eq $mode "off") }}
{{- fail "outside.addresses needs security.mode on or migrate, because anyone who reaches a broker could do anything" }}
{{- end }}
{{- $racks := (.Values.rack).names }}
{{- if and $racks (lt (len $racks) $replicas) }}
{{- fail (printf "rack.names needs one name for each of the %d brokers" $replicas) }}
{{- end }}
{{- $host := .Values.config.bind_addr | default "0.0.0.0" | trimAll "[]" }}
{{- $host = ternary (printf "[%s]" $host) $host (contains ":" $host) }}
{{- $endpoints := list }}
{{- range $index := until $replicas }}
{{- $endpoints = append $endpoints (printf "%s-%d.%s:%s" $name $index $domain (include "ringmq.brokersPort" $)) }}
{{- end }}
  {{- range $index := until $replicas }}
  {{- $pod := printf "%s-%d" $name $index }}
  {{- $added := list }}
  {{- if $outside }}
  {{- $added = append $added (dict "name" "outside" "bind" (print $host ":19092") "advertised" (index $outside $index)) }}
  {{- end }}
  {{- if $.Values.metrics.enabled }}
  {{- $metrics := dict "name" "metrics" "protocol" "http" "bind" (print $host ":9100") }}
  {{- if ne $mode "off" }}
  {{- $metrics = merge $metrics (dict "tls" "off" "principal" "User:prometheus") }}
  {{- end }}
  {{- $added = append $added $metrics }}
  {{- end }}
  {{- if and ($.Values.jobs).enabled (ne $mode "off") }}
  {{- $jobs := dict "name" "jobs" "protocol" "jobs" "bind" (print $host ":11300") }}
  {{- with $.Values.jobs.principal }}
  {{- $jobs = merge $jobs (dict "tls" "off" "principal" .) }}
  {{- end }}
  {{- $added = append $added $jobs }}
  {{- end }}
  {{- $listeners := $.Values.config.listeners | default list }}
  {{- range $listener := $added }}
  {{- range $given := $listeners }}
  {{- if eq (toString $given.name) $listener.name }}
  {{- /* The Services depend on the addresses. A way to log in replaces the fixed principal, and brings TLS back. */}}
  {{- $fixed := pick $listener "protocol" "bind" "advertised" }}
  {{- $listener = mergeOverwrite (ternary $listener dict (empty $given.auth)) (deepCopy $given) $fixed }}
  {{- $listeners = without $listeners $given }}
  {{- end }}
  {{- end }}
  {{- $listeners = append $listeners $listener }}
  {{- end }}
  {{- $own := dict
    "node_id" $pod
    "advertised_addr" (printf "%s.%s" $pod $domain)
    "raft_addr" (print $host ":7001")
    "advertised_raft_addr" (index $endpoints $index)
    "discovery" (dict "endpoints" $endpoints)
    "default_replication_factor" (min 3 $replicas)
    "security" (dict "mode" $mode "dir" (ternary "" "/etc/ringmq/security" (eq $mode "off")))
  }}
  {{- if ($.Values.backup).schedule }}
  {{- $own = set $own "alerts" (dict "backup_required" true) }}
  {{- end }}
  {{- if $racks }}
  {{- $own = set $own "rack" (index $racks $index | toString) }}
  {{- end }}
  {{ $pod }}.yaml: |
    {{- mergeOverwrite $own (deepCopy $.Values.config) (dict "listeners" $listeners) | toYaml | nindent 4 }}
  {{- end }}
{{- end }}

{{/*
Changed settings get files with a new id, so that a pod keeps its own until the rollout replaces it. An added broker
leaves the id alone, and so restarts no other, unless it raises the replication factor.
*/}}
{{- define "ringmq.settingsId" -}}
{{- $first := list (first .Values.outside.addresses) (first ((.Values.rack).names | default list)) }}
{{- $common := list .Values.config .Values.clusterDomain (.Values.jobs).enabled (.Values.jobs).principal .Values.metrics.enabled (empty (.Values.backup).schedule) }}
{{- $all := list .Chart.AppVersion (include "ringmq.securityMode" .) (min 3 (int .Values.replicas)) $common $first }}
{{- toJson $all | sha256sum | trunc 10 }}
{{- end }}

{{/*
An upgrade keeps the ConfigMap and adds files to it, because a deployer may lack the right to delete one. `helm template`
cannot read the earlier files, so there the id goes into the name of a new ConfigMap.
*/}}
{{- define "ringmq.configMap" -}}
{{- $name := include "ringmq.name" . }}
{{- $chosen := printf "%s-%s" $name (include "ringmq.settingsId" .) }}
{{- range dig "spec" "template" "spec" "volumes" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if regexMatch (printf "^%s(-[0-9a-f]{10})?$" $name) ((.configMap).name | default "") }}
{{- $chosen = .configMap.name }}
{{- end }}
{{- end }}
{{- $chosen }}
{{- end }}

{{/* What precedes the pod's name in that of its file. */}}
{{- define "ringmq.filePrefix" -}}
{{- $id := include "ringmq.settingsId" . }}
{{- if not (hasSuffix $id (include "ringmq.configMap" .)) }}{{ $id }}-{{ end }}
{{- end }}

{{/* Changes with all that the check before an upgrade looks at. */}}
{{- define "ringmq.checksum" -}}
{{- list (include "ringmq.settingsId" .) (include "ringmq.container" .) (include "ringmq.variables" .) .Values.extraArgs | toJson | sha256sum }}
{{- end }}

{{- define "ringmq.variables" -}}
{{- $restored := (.Values.restore).backup }}
{{- $archive := .Values.archive | default dict }}
{{- /* The key of the backups must not displace the role with which brokers reach their archive. */}}
{{- $hasBucket := regexMatch "^(?i)\\s*s3://" (toString $archive.store) }}
{{- with or $archive.storeSecret (and $restored (not $hasBucket) (.Values.backup).storeSecret) }}
envFrom: [{ secretRef: { name: {{ quote . }} } }]
{{- end }}
env:
  - name: POD_NAME
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  # The root of a volume belongs to root, and may contain lost+found.
  - { name: RINGMQ_DATA_DIR, value: /data/ringmq }
  {{- with .Values.config.bind_addr }}
  # An image before 0.8.0 sets this variable, which overrides the configuration file.
  - { name: RINGMQ_BIND_ADDR, value: {{ quote . }} }
  {{- end }}
  {{- with or $archive.store (and $archive.claim "/archive/ringmq") }}
  - { name: RINGMQ_ARCHIVE_STORE, value: {{ quote . }} }
  {{- end }}
  {{- with (.Values.rack).label }}
  - name: RINGMQ_RACK
    valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ . }}']" } }
  {{- end }}
  {{- range .Values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
