{{- $name := include "ringmq.name" . }}
{{- $mode := include "ringmq.securityMode" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ringmq.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # The founders create the cluster only once all of them are up. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "ringmq.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ringmq.labels" . | nindent 8 }}
      annotations:
        # A changed setting restarts the brokers. An added one does not, unless it raises the replication factor.
        ringmq/settings: {{ list .Values.config $mode (min 3 (int .Values.replicas)) .Values.clusterDomain (first .Values.outside.addresses) | toJson | sha256sum | quote }}
        {{- if .Values.metrics.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9100"
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "ringmq.selector" $ | nindent 20 }}
            {{- end }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: broker
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [broker, --config, "/etc/ringmq/config/$(POD_NAME).yaml"]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The root of a volume belongs to root, and may contain lost+found.
            - { name: RINGMQ_DATA_DIR, value: /data/ringmq }
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: brokers, containerPort: 7001 }
            {{- if ne $mode "on" }}
            - { name: jobs, containerPort: 11300 }
            {{- end }}
            {{- if .Values.outside.addresses }}
            - { name: outside, containerPort: 19092 }
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 9100 }
            {{- end }}
          # The port opens once the broker has found its cluster, which may have to wait for other pods.
          startupProbe:
            tcpSocket: { port: kafka }
            periodSeconds: 2
            failureThreshold: 1800
          # /health also fails for a full disk or a damaged partition, which a restart does not repair.
          livenessProbe:
            tcpSocket: { port: kafka }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /ready, port: kafka }
            periodSeconds: 3
            timeoutSeconds: 3
            # A broker that has just started may briefly go by the metadata from before its restart. minReadySeconds is
            # no substitute: evictions ignore it, and so do the updates of Parallel pods in many versions of Kubernetes.
            successThreshold: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/ringmq/config, readOnly: true }
            {{- if ne $mode "off" }}
            - { name: security, mountPath: /etc/ringmq/security, readOnly: true }
            {{- end }}
            {{- range $index, $secret := .Values.secrets }}
            - { name: secret-{{ $index }}, mountPath: /etc/ringmq/secrets/{{ $secret }}, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: { sizeLimit: 256Mi } }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- /* 288 is the mode 0440. */}}
        {{- if ne $mode "off" }}
        - { name: security, secret: { secretName: {{ include "ringmq.securitySecret" . | quote }}, defaultMode: 288 } }
        {{- end }}
        {{- range $index, $secret := .Values.secrets }}
        - { name: secret-{{ $index }}, secret: { secretName: {{ quote $secret }}, defaultMode: 288 } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
