{{- include "ringmq.fillEmptyValues" . }}
{{- /*
Refuses an upgrade whose settings are invalid. It is not enough that the rollout would halt at the last pod, because
Kubernetes also gives the new settings to any other pod that it has to create again. There is no check while no broker
serves, nor in the output of `helm template`, which tools that know no hooks may apply. It runs only on
request, because a job needs rights and quota that the rest of the chart does not.
*/}}
{{- $name := include "ringmq.name" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $before := dig "spec" "template" "metadata" "annotations" "ringmq/settings" "" $running }}
{{- if and (eq (toString .Values.strict) "true") ($running.status).readyReplicas (ne $before (include "ringmq.checksum" .)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-check
  labels: {{- include "ringmq.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{- include "ringmq.files" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  labels: {{- include "ringmq.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- /* The sidecar of a service mesh would keep the job from ending. */}}
      {{- $labels := dict "app.kubernetes.io/name" "ringmq-check" "app.kubernetes.io/instance" .Release.Name "sidecar.istio.io/inject" "false" }}
      labels: {{- include "ringmq.podLabels" (list . $labels) | nindent 8 }}
      annotations: { linkerd.io/inject: disabled }
    spec:
      {{- include "ringmq.pod" . | nindent 6 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      restartPolicy: Never
      containers:
        # An entry of extraEnv may refer to the container by this name.
        - name: broker
          {{- include "ringmq.container" . | nindent 10 }}
          args:
            - config
            - check
            - /etc/ringmq/config/{{ $name }}-0.yaml
            {{- range without (.Values.extraArgs | default list) "--lower-security" }}
            - {{ quote . }}
            {{- end }}
          {{- include "ringmq.variables" . | trim | nindent 10 }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { cpu: 500m, memory: 512Mi }
          volumeMounts:
            - { name: config, mountPath: /etc/ringmq/config, readOnly: true }
      volumes:
        - { name: config, configMap: { name: {{ $name }}-check } }
{{- end }}
