{{/* A CronJob's name has at most 52 characters, including the suffix. */}}
{{- define "titan.name" -}}
  {{- $name := .Values.fullnameOverride | default (contains "titan" .Release.Name | ternary .Release.Name (print .Release.Name "-titan")) }}
  {{- if not (regexMatch "^[a-z]([a-z0-9-]{0,43}[a-z0-9])?$" $name) }}
    {{- fail (printf "the name %q must be at most 45 of a-z, 0-9 and '-', beginning with a letter: set fullnameOverride" $name) }}
  {{- end }}
  {{- $name }}
{{- end }}

{{/* An upgrade keeps the autoscaler's nodes. Where lookup finds nothing, the hook drains them. */}}
{{- define "titan.replicas" -}}
  {{- $live := dict }}
  {{- if .Values.autoscaling.enabled }}
    {{- $live = lookup "apps/v1" "StatefulSet" .Release.Namespace (include "titan.name" .) }}
  {{- end }}
  {{- max .Values.replicas (dig "spec" "replicas" 0 $live) }}
{{- end }}

{{- define "titan.serviceHost" -}}
{{ include "titan.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "titan.peerDomain" -}}
{{ include "titan.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "titan.releaseLabels" -}}
app.kubernetes.io/name: titan
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* Selectors are immutable, so they contain no version. They exclude the pods of jobs. */}}
{{- define "titan.nodeLabels" -}}
{{ include "titan.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "titan.metadata" -}}
namespace: {{ quote .Release.Namespace }}
labels:
  {{- include "titan.releaseLabels" . | nindent 2 }}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "titan.tlsSecret" -}}
  {{- $tls := .Values.tls }}
  {{- if and $tls.existingSecret $tls.certManager.issuerRef }}
    {{- fail "tls.existingSecret and tls.certManager.issuerRef are mutually exclusive" }}
  {{- else if $tls.certManager.issuerRef }}
    {{- include "titan.name" . }}-tls
  {{- else if $tls.existingSecret }}
    {{- $tls.existingSecret }}
  {{- else if or $tls.clientSecret $tls.certManager.dnsNames }}
    {{- fail "TLS requires tls.existingSecret or tls.certManager.issuerRef" }}
  {{- end }}
{{- end }}

{{- define "titan.commonPod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- with .Values.userId }}
  runAsUser: {{ int64 . }}
  runAsGroup: {{ int64 . }}
  fsGroup: {{ int64 . }}
  {{- end }}
{{- range $field, $value := dict "imagePullSecrets" .Values.image.pullSecrets "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "titan.commonContainer" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Both take Secret names by volume name. A subPath mount would never see a renewal. */}}
{{- define "titan.secretMounts" -}}
{{- range $name, $secret := . }}{{ if $secret }}
- {name: {{ $name }}, mountPath: /etc/titan/{{ $name }}, readOnly: true}
{{- end }}{{ end }}
{{- end }}

{{- define "titan.secretVolumes" -}}
{{- range $name, $secret := . }}{{ if $secret }}
- name: {{ $name }}
  secret:
    secretName: {{ quote $secret }}
    {{- if eq $name "ca" }}
    items: [{key: ca.crt, path: ca.crt}]
    {{- end }}
{{- end }}{{ end }}
{{- end }}

{{/*
Takes a target and a patch, and changes the target. Maps are merged, and so are lists of named
items. Other values are replaced, and {$patch: delete} removes a field or a named item.
*/}}
{{- define "titan.patch" -}}
  {{- $target := first . }}
  {{- range $key, $new := last . }}
    {{- $old := get $target $key }}
    {{- if and (kindIs "map" $new) (eq (get $new "$patch") "delete") }}
      {{- $_ := unset $target $key }}
    {{- else if and (kindIs "map" $new) (kindIs "map" $old) }}
      {{- include "titan.patch" (list $old $new) }}
    {{- else if and (kindIs "slice" $new) $new (kindIs "slice" $old) (kindIs "map" (first $old)) (hasKey (first $old) "name") }}
      {{- $names := list }}
      {{- $items := dict }}
      {{- range concat $old $new }}
        {{- $names = append $names (required (printf "patches: each item of %s needs a name" $key) .name) }}
        {{- include "titan.patch" (list $items (dict .name .)) }}
      {{- end }}
      {{- $merged := list }}
      {{- range uniq $names }}{{ $merged = append $merged (get $items .) }}{{ end }}
      {{- $_ := set $target $key (compact $merged) }}
    {{- else }}
      {{- $_ := set $target $key $new }}
    {{- end }}
  {{- end }}
{{- end }}
