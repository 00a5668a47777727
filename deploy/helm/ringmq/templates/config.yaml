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
{{- $endpoints = append $endpoints (printf "%s-%d.%s:7001" $name $index $domain) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
data:
  {{- range $index := until $replicas }}
  {{- $pod := printf "%s-%d" $name $index }}
  {{- $listeners := $.Values.config.listeners | default list }}
  {{- if $outside }}
  {{- $listeners = append $listeners (dict "name" "outside" "bind" (print $host ":19092") "advertised" (index $outside $index)) }}
  {{- end }}
  {{- if $.Values.metrics.enabled }}
  {{- $metrics := dict "name" "metrics" "protocol" "http" "bind" (print $host ":9100") }}
  {{- if ne $mode "off" }}
  {{- $metrics = merge $metrics (dict "tls" "off" "principal" "User:prometheus") }}
  {{- end }}
  {{- $listeners = append $listeners $metrics }}
  {{- end }}
  {{- if and ($.Values.jobs).enabled (ne $mode "off") }}
  {{- $jobs := dict "name" "jobs" "protocol" "jobs" "bind" (print $host ":11300") }}
  {{- with $.Values.jobs.principal }}
  {{- $jobs = merge $jobs (dict "tls" "off" "principal" .) }}
  {{- end }}
  {{- $listeners = append $listeners $jobs }}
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
  {{- if $racks }}
  {{- $own = set $own "rack" (index $racks $index | toString) }}
  {{- end }}
  {{ $pod }}.yaml: |
    {{- mergeOverwrite $own (deepCopy $.Values.config) (dict "listeners" $listeners) | toYaml | nindent 4 }}
  {{- end }}
