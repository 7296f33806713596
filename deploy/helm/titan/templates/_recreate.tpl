{{/*
A rolling update replaces one pod and waits until it is ready, which takes a majority. So it never
repairs a release without a ready pod. This is empty unless the release is in that state, and its
volumes outlive the StatefulSet.
*/}}
{{- define "titan.isDown" -}}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "titan.name" .) }}
  {{- $hasPods := dig "status" "replicas" 0 $live }}
  {{- $hasReadyPods := dig "status" "readyReplicas" 0 $live }}
  {{- $retention := dig "spec" "persistentVolumeClaimRetentionPolicy" "whenDeleted" "Retain" $live }}
  {{- if and .Release.IsUpgrade $hasPods (not $hasReadyPods) (eq $retention "Retain") }}true{{ end }}
{{- end }}

{{/*
Helm deletes the resource that has a hook's name before it creates the hook, and the hook afterwards.
The upgrade then creates the StatefulSet again, and no pod needs access to the Kubernetes API.
*/}}
{{- define "titan.recreateHook" -}}
{{- $labels := merge (dict "app.kubernetes.io/component" "recreate") (include "titan.releaseLabels" . | fromYaml) | toJson }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "titan.name" . }}
  annotations:
    helm.sh/hook: pre-upgrade
    # After the scale-down hook, which fails if the new image or Secrets are unusable.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  replicas: 0
  serviceName: {{ include "titan.name" . }}-peers
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "titan.commonPod" . | nindent 6 }}
      containers:
        - name: titan
          {{- include "titan.commonContainer" . | nindent 10 }}
{{- end }}
