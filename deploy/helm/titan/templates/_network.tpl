{{/* After `helm upgrade --reuse-values` from an earlier chart, `api` is missing. */}}
{{- define "titan.hasApi" -}}
{{- if (.Values.api).enabled }}true{{ end }}
{{- end }}

{{- define "titan.service" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "titan.name" . }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "titan.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420, targetPort: grpc, appProtocol: tcp}
    {{- if include "titan.hasApi" . }}
    - {name: api, port: 7460, targetPort: api, appProtocol: tcp}
    {{- end }}
{{- end }}

{{- define "titan.peerService" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "titan.name" . }}-peers
  labels:
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Nodes have to find each other in order to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "titan.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420, targetPort: grpc, appProtocol: tcp}
    - {name: raft, port: 7421, targetPort: raft, appProtocol: tcp}
    - {name: http, port: 7480, targetPort: http, appProtocol: tcp}
{{- end }}

{{- define "titan.consoleService" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "titan.name" . }}-console
spec:
  # The console is needed most when the majority is lost, and no pod is ready.
  publishNotReadyAddresses: true
  selector: {{- include "titan.nodeLabels" . | nindent 4 }}
  ports:
    - {name: console, port: 7440, targetPort: console}
{{- end }}

{{- define "titan.certificate" -}}
{{- $name := include "titan.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  annotations:
    # The scale-down hook needs the Secret.
    argocd.argoproj.io/sync-wave: "-2"
spec:
  secretName: {{ include "titan.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.certManager.issuerRef }}
  commonName: titan-node
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  dnsNames:
    - "*.{{ include "titan.peerDomain" . }}"
    - {{ include "titan.serviceHost" . }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}
    - localhost
    {{- range .Values.tls.certManager.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}

{{- define "titan.networkPolicy" -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "titan.name" . }}
spec:
  podSelector:
    matchLabels: {{- include "titan.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7421}]
      from:
        - podSelector:
            matchLabels: {{- include "titan.nodeLabels" . | nindent 14 }}
    - ports: [{port: 7420}]
      from:
        - podSelector:
            matchLabels: {{- include "titan.releaseLabels" . | nindent 14 }}
    # A rule with an empty list would admit everybody.
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 7420}, {port: 7440}{{ if include "titan.hasApi" $ }}, {port: 7460}{{ end }}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.monitors }}
    - ports: [{port: 7480}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
