{{- include "ringmq.fillEmptyValues" . }}
# A partition with three replicas needs two of them, whatever the number of brokers.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ringmq.name" . }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "ringmq.selector" . | nindent 6 }}
