{{/* Where a continuous backup is. Takes the name of its values, the values and its directory in a volume. */}}
{{- define "titan.feedLocation" -}}
  {{- if eq (empty .values.url) (empty .values.volume) }}
    {{- fail (printf "%s.enabled requires either %s.volume or %s.url" .name .name .name) }}
  {{- end }}
  {{- .values.url | default (print "/backups/" .directory) }}
{{- end }}

{{/* One pod that runs the CLI for good. Takes root, component, args, backup and optionally command and spool. */}}
{{- define "titan.cliDeployment" -}}
{{- $args := concat .args (.backup.args | default list) }}
{{- if .backup.encryptionSecret }}{{ $args = append $args "--encryption-key-file=/etc/titan/backup-key/key" }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "titan.name" .root }}-{{ .component }}
spec:
  replicas: 1
  # Two at once would only take over from each other.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "titan.releaseLabels" .root | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
  template:
    metadata:
      labels:
        {{- include "titan.releaseLabels" .root | nindent 8 }}
        app.kubernetes.io/component: {{ .component }}
    spec: {{- include "titan.cliPod" (merge (dict "args" $args "restartPolicy" "Always") .) | nindent 6 }}
{{- end }}

{{- define "titan.follower" -}}
{{- $backup := .Values.continuousBackup }}
{{- if include "titan.isStandby" . }}
  {{- fail "a standby cannot be backed up: promote it and set standby.enabled to false first" }}
{{- end }}
{{- $directory := printf "%s.%s-continuous" (include "titan.name" .) .Release.Namespace }}
{{- $location := include "titan.feedLocation" (dict "name" "continuousBackup" "values" $backup "directory" $directory) }}
{{- $args := list "backup" $location "--follow" "--keep" (int ($backup.keep | default 7)) }}
{{- include "titan.checkBackupEncryption" (dict "root" . "name" "continuousBackup") }}
{{- if $backup.noEncryption }}{{ $args = append $args "--no-encryption" }}{{ end }}
{{- $spool := $backup.spoolVolume | default (dict "emptyDir" dict) }}
{{- include "titan.cliDeployment" (dict "root" . "component" "follower" "args" $args "backup" $backup "spool" $spool) }}
{{- end }}

{{- define "titan.restorer" -}}
{{- $standby := .Values.standby }}
{{- if and $standby.volume (not $standby.path) }}{{ fail "standby.volume requires standby.path" }}{{ end }}
{{- $location := include "titan.feedLocation" (dict "name" "standby" "values" $standby "directory" $standby.path) }}
{{- /* `titan promote` runs in this pod, so it must stay up when the restorer fails, as after losing the storage, or ends. */}}
{{- $script := "trap 'kill $! 2>/dev/null; exit 0' TERM; until titan \"$@\" & wait $!; do sleep 10 & wait; done; sleep infinity & wait" }}
{{- $pod := dict "root" . "component" "restorer" "command" (list "sh" "-c" $script "titan") "backup" $standby }}
{{- include "titan.cliDeployment" (merge (dict "args" (list "restore" $location "--follow")) $pod) }}
{{- end }}

{{/* With --reuse-values, a release of an earlier chart has no standby. */}}
{{- define "titan.isStandby" -}}
{{- if (.Values.standby).enabled }}true{{ end }}
{{- end }}
