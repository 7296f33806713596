{{- define "titan.serviceMonitor" -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "titan.name" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels:
      {{- include "titan.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      interval: 15s
      relabelings:
        # The alerts expect one job per cluster, with "titan" in its name.
        - {action: replace, targetLabel: job, replacement: "titan/{{ .Release.Name }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- with include "titan.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "titan.serviceHost" $ }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        {{- with $.Values.tls.clientSecret }}
        cert: {secret: {name: {{ quote . }}, key: tls.crt}}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}

{{- define "titan.alerts" -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "titan.name" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups: {{ (.Files.Get "files/alerts.yml" | fromYaml).groups | required "files/alerts.yml is missing: use the packaged chart" | toJson }}
{{- end }}

{{- define "titan.dashboards" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "titan.name" . }}-dashboards
  labels: {{ merge (dict) .Values.monitoring.labels (dict "grafana_dashboard" "1") | toJson }}
data:
  {{- range $path, $_ := .Files.Glob "files/grafana/*.json" }}
  titan-{{ base $path }}: {{ $.Files.Get $path | toJson }}
  {{- else }}
  {{- fail "files/grafana is missing: use the packaged chart" }}
  {{- end }}
{{- end }}
