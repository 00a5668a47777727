{{- include "ringmq.fillEmptyValues" . }}
{{- $name := include "ringmq.name" . }}
# The address for bootstrapping and for the console.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  selector: {{- include "ringmq.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- if or (.Values.jobs).enabled (ne (include "ringmq.securityMode" .) "on") }}
    - { name: jobs, port: 11300, targetPort: jobs }
    {{- end }}
---
# A host name for each pod. Brokers must reach each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "ringmq.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: {{ include "ringmq.kafkaPort" . }}, targetPort: kafka }
    - { name: brokers, port: {{ include "ringmq.brokersPort" . }}, targetPort: brokers }
{{- range $index, $address := .Values.outside.addresses }}
{{- $port := regexFind ":[0-9]+$" $address | trimPrefix ":" | required (printf "outside.addresses: %s has no port" $address) }}
---
# A broker that is still catching up on one partition already leads others, so its Service ignores readiness.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $index }}-outside
  labels: {{- include "ringmq.labels" $ | nindent 4 }}
  annotations: {{ toJson $.Values.outside.annotations }}
spec:
  type: {{ $.Values.outside.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports:
    - name: outside
      port: {{ $port }}
      targetPort: outside
      {{- if eq $.Values.outside.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
