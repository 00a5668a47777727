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
  {{- $listeners = append $listeners (dict "name" "outside" "bind" "0.0.0.0:19092" "advertised" (index $outside $index)) }}
  {{- end }}
  {{- if $.Values.metrics.enabled }}
  {{- $metrics := dict "name" "metrics" "protocol" "http" "bind" "0.0.0.0:9100" }}
  {{- if ne $mode "off" }}
  {{- $metrics = merge $metrics (dict "tls" "off" "principal" "User:prometheus") }}
  {{- end }}
  {{- $listeners = append $listeners $metrics }}
  {{- end }}
  {{- $own := dict
    "node_id" $pod
    "advertised_addr" (printf "%s.%s" $pod $domain)
    "raft_addr" "0.0.0.0:7001"
    "advertised_raft_addr" (index $endpoints $index)
    "discovery" (dict "endpoints" $endpoints)
    "default_replication_factor" (min 3 $replicas)
    "security" (dict "mode" $mode "dir" (ternary "" "/etc/ringmq/security" (eq $mode "off")))
  }}
  {{ $pod }}.yaml: |
    {{- mergeOverwrite $own (deepCopy $.Values.config) (dict "listeners" $listeners) | toYaml | nindent 4 }}
  {{- end }}
