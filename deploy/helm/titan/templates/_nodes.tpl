{{/* The configuration file. It does not depend on the number of replicas. */}}
{{- define "titan.settings" -}}
  {{- $own := include "titan.ownSettings" . | fromYaml }}
  {{- $reserved := list "nodeId" "peers" "bootstrap" "insecure" "zone" "advertiseGrpcAddr" "advertiseRaftAddr" | concat (keys $own) }}
  {{- range $name, $_ := .Values.settings }}
    {{- if has $name $reserved }}{{ fail (printf "settings.%s is set by the chart" $name) }}{{ end }}
  {{- end }}
  {{- merge $own .Values.settings | toPrettyJson }}
{{- end }}

{{- define "titan.ownSettings" -}}
autoJoin: true
join: "{{ include "titan.serviceHost" . }}:7420"
dataDir: /data/titan
grpcAddr: "{{ .Values.listenHost }}:7420"
raftAddr: "{{ .Values.listenHost }}:7421"
httpAddr: "{{ .Values.listenHost }}:7480"
{{- if include "titan.isStandby" . }}
standby: true
{{- end }}
{{- with .Values.index }}
index: {{ . }}
{{- end }}
{{- with .Values.maxMemory }}
maxMemory: {{ quote . }}
{{- end }}
{{- if include "titan.hasApi" . }}
{{- $name := include "titan.name" . }}
{{- $short := printf "%s.%s" $name .Release.Namespace }}
{{- $hosts := list $name $short (printf "%s.svc" $short) (include "titan.serviceHost" .) }}
apiAddr: "{{ .Values.listenHost }}:7460"
apiHosts: {{ concat $hosts (.Values.api.hosts | default list) | join "," | quote }}
{{- with .Values.api.origins }}
apiOrigins: {{ join "," . | quote }}
{{- end }}
{{- end }}
{{- if .Values.console.enabled }}
consoleAddr: "{{ .Values.listenHost }}:7440"
{{- with .Values.console.origins }}
consoleOrigins: {{ join "," . | quote }}
{{- end }}
{{- end }}
{{- if .Values.access.existingSecret }}
rootTokenFile: /etc/titan/access/token
{{- end }}
{{- if .Values.encryption.existingSecret }}
encryptionKeyFile: /etc/titan/encryption/keys
{{- end }}
{{- end }}

{{- define "titan.configMap" -}}
{{- $name := include "titan.name" . }}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
  {{- $host := printf "%s-%d.%s" $name . (include "titan.peerDomain" $) }}
  {{- $peers = append $peers (printf "%s-%d@%s:7420@%s:7421" $name . $host $host) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  # Only pods of an earlier chart read this, so it must not change under them.
  titan.json: {{ dig "data" "titan.json" (include "titan.settings" .) $live | quote }}
  # Kept out of the pod template, so that scaling restarts no pod.
  peers: {{ join "," $peers | quote }}
{{- end }}

{{- define "titan.serviceAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "titan.name" . }}
automountServiceAccountToken: false
{{- end }}

{{- define "titan.statefulSet" -}}
{{- $name := include "titan.name" . }}
{{- $host := print "$(TITAN_NODE_ID)." (include "titan.peerDomain" .) }}
{{- $labels := include "titan.nodeLabels" . | fromYaml | toJson }}
{{- $secrets := dict "tls" (include "titan.tlsSecret" .) "access" .Values.access.existingSecret "encryption" .Values.encryption.existingSecret }}
{{- $extraVariables := list }}
{{- range .Values.env }}{{ $extraVariables = append $extraVariables .name }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  replicas: {{ include "titan.replicas" . }}
  serviceName: {{ $name }}-peers
  # No pod is ready before the others run.
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
      annotations:
        # In the pod, the settings change together with the Secrets that they name.
        titan/settings: {{ dig "configMap" "data" "titan.json" (include "titan.settings" .) (.Values.patches | default dict) | quote }}
    spec:
      {{- include "titan.commonPod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          {{- $term := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: %s}}" $labels }}
          {{- if eq .Values.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ .Values.spread.zoneLabel }}
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {matchLabels: {{ $labels }}}
      containers:
        - name: titan
          {{- include "titan.commonContainer" . | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          args: [--config, /etc/titan/settings/titan.json]
          env:
            - name: TITAN_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: TITAN_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.spread.zoneLabel }}']"}}
            - name: TITAN_PEERS
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: peers}}
            - {name: TITAN_ADVERTISE_GRPC_ADDR, value: "{{ $host }}:7420"}
            - {name: TITAN_ADVERTISE_RAFT_ADDR, value: "{{ $host }}:7421"}
            {{- if and .Values.insecure (not (has "TITAN_INSECURE" $extraVariables)) }}
            - {name: TITAN_INSECURE, value: "true"}
            {{- end }}
            # The following also configure the CLI under kubectl exec.
            - {name: TITAN_ENDPOINTS, value: "{{ $host }}:7420"}
            {{- if $secrets.tls }}
            - {name: TITAN_TLS_CA_FILE, value: /etc/titan/tls/ca.crt}
            - {name: TITAN_TLS_CERT_FILE, value: /etc/titan/tls/tls.crt}
            - {name: TITAN_TLS_KEY_FILE, value: /etc/titan/tls/tls.key}
            {{- end }}
            {{- if $secrets.access }}
            - {name: TITAN_TOKEN_FILE, value: /etc/titan/access/token}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 7420}
            - {name: raft, containerPort: 7421}
            - {name: http, containerPort: 7480}
            {{- if include "titan.hasApi" . }}
            - {name: api, containerPort: 7460}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 7440}
            {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /rolloutz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 5
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: settings, mountPath: /etc/titan/settings, readOnly: true}
            - {name: config, mountPath: /etc/titan/config, readOnly: true}
            {{- include "titan.secretMounts" $secrets | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: settings
          downwardAPI:
            items: [{path: titan.json, fieldRef: {fieldPath: "metadata.annotations['titan/settings']"}}]
        - {name: config, configMap: {name: {{ $name }}}}
        {{- include "titan.secretVolumes" $secrets | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}

{{- define "titan.autoscaler" -}}
{{- if lt (int .Values.autoscaling.maxReplicas) (include "titan.replicas" . | int) }}
  {{- fail "autoscaling.maxReplicas is below the number of nodes: disable autoscaling to scale down" }}
{{- end }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "titan.name" . }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ include "titan.name" . }}}
  minReplicas: {{ int .Values.replicas }}
  maxReplicas: {{ int .Values.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ int .Values.autoscaling.cpuPercent }}}
  behavior:
    # Moving replicas to a new node uses CPU too, which must not add the next one.
    scaleUp:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 1800}]
    # An autoscaler cannot drain a node.
    scaleDown: {selectPolicy: Disabled}
{{- end }}

{{- define "titan.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "titan.name" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "titan.nodeLabels" . | nindent 6 }}
{{- end }}
