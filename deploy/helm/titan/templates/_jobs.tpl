{{/* The spec of a pod that runs the CLI. Takes root, args and optionally backup, restartPolicy and command. */}}
{{- define "titan.cliPod" -}}
{{- $values := .root.Values }}
{{- $secrets := dict "ca" (include "titan.tlsSecret" .root) "client" $values.tls.clientSecret "access" $values.access.existingSecret "backup-key" (.backup).encryptionSecret }}
{{- if and (hasPrefix "Require" ($values.settings.tlsClientAuth | default "")) (not $secrets.client) }}
  {{- fail "settings.tlsClientAuth requires client certificates, so the jobs need tls.clientSecret" }}
{{- end }}
{{- $endpoints := list }}
{{- range until (int $values.replicas) }}
  {{- $endpoints = append $endpoints (printf "%s-%d.%s:7420" (include "titan.name" $.root) . (include "titan.peerDomain" $.root)) }}
{{- end }}
{{ include "titan.commonPod" .root }}
restartPolicy: {{ .restartPolicy | default "Never" }}
containers:
  - name: titan
    {{- include "titan.commonContainer" .root | nindent 4 }}
    resources: {{ toJson $values.jobResources }}
    command: {{ .command | default (list "titan") | toJson }}
    args: {{ toStrings .args | toJson }}
    {{- with (.backup).storageSecret }}
    envFrom: [{secretRef: {name: {{ quote . }}}}]
    {{- end }}
    env:
      - {name: TITAN_ENDPOINTS, value: {{ join "," $endpoints | quote }}}
      {{- if $secrets.ca }}
      - {name: TITAN_TLS_CA_FILE, value: /etc/titan/ca/ca.crt}
      {{- end }}
      {{- with $values.settings.tlsServerName }}
      - {name: TITAN_TLS_SERVER_NAME, value: {{ quote . }}}
      {{- end }}
      {{- if $secrets.client }}
      - {name: TITAN_TLS_CERT_FILE, value: /etc/titan/client/tls.crt}
      - {name: TITAN_TLS_KEY_FILE, value: /etc/titan/client/tls.key}
      {{- end }}
      {{- if $secrets.access }}
      - {name: TITAN_TOKEN_FILE, value: /etc/titan/access/token}
      {{- end }}
      {{- if .spool }}
      - {name: XDG_STATE_HOME, value: /spool}
      {{- end }}
    volumeMounts:
      - {name: tmp, mountPath: /tmp}
      {{- if .spool }}
      - {name: spool, mountPath: /spool}
      {{- end }}
      {{- if (.backup).volume }}
      - {name: backups, mountPath: /backups}
      {{- end }}
      {{- include "titan.secretMounts" $secrets | nindent 6 }}
volumes:
  - {name: tmp, emptyDir: {}}
  {{- with .spool }}
  - {{ merge (dict "name" "spool") . | toJson }}
  {{- end }}
  {{- with (.backup).volume }}
  - {{ merge (dict "name" "backups") . | toJson }}
  {{- end }}
  {{- include "titan.secretVolumes" $secrets | nindent 2 }}
{{- end }}

{{/*
It is no hook, because `helm install --wait` runs those only once the pods are ready. It has no time
to live, because Argo CD would create it again, and it would then found a cluster on lost volumes.
*/}}
{{- define "titan.initJob" -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "titan.name" . }}-init
spec:
  # The pods may have to wait for machines and volumes.
  backoffLimit: 5
  template:
    metadata:
      labels: {{- include "titan.releaseLabels" . | nindent 8 }}
    spec: {{- include "titan.cliPod" (dict "root" . "args" (list "init" "--wait" "10m")) | nindent 6 }}
{{- end }}

{{- define "titan.scaleDownJob" -}}
{{- $args := list "scale-down" (include "titan.name" .) (include "titan.replicas" .) "--wait" .Values.scaleDown.timeout "--domain" (include "titan.peerDomain" .) }}
{{- if .Values.scaleDown.allowFewerReplicas }}{{ $args = append $args "--allow-fewer-replicas" }}{{ end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "titan.name" . }}-scale-down
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/sync-wave: "-1"
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "titan.releaseLabels" . | nindent 8 }}
    spec: {{- include "titan.cliPod" (dict "root" . "args" $args) | nindent 6 }}
{{- end }}

{{/* Fails if a backup would expose encrypted data without consent. Takes root and the name of the backup's values. */}}
{{- define "titan.checkBackupEncryption" -}}
{{- $backup := get .root.Values .name }}
{{- if and $backup.encryptionSecret $backup.noEncryption }}
  {{- fail (printf "%s.encryptionSecret and %s.noEncryption are mutually exclusive" .name .name) }}
{{- end }}
{{- if and .root.Values.encryption.existingSecret (not $backup.encryptionSecret) (not $backup.noEncryption) }}
  {{- fail (printf "the volumes are encrypted, but the backup would not be: set %s.encryptionSecret, or accept that with %s.noEncryption" .name .name) }}
{{- end }}
{{- end }}

{{- define "titan.backupCronJob" -}}
{{- $backup := .Values.backup }}
{{- if include "titan.isStandby" . }}
  {{- fail "a standby cannot be backed up: promote it and set standby.enabled to false first" }}
{{- end }}
{{- if not $backup.volume }}{{ fail "backup.enabled requires backup.volume" }}{{ end }}
{{- $args := list "backup" (printf "/backups/%s.%s" (include "titan.name" .) .Release.Namespace) "--keep" (int $backup.keep) }}
{{- if $backup.encryptionSecret }}{{ $args = append $args "--encryption-key-file=/etc/titan/backup-key/key" }}{{ end }}
{{- include "titan.checkBackupEncryption" (dict "root" . "name" "backup") }}
{{- if $backup.noEncryption }}{{ $args = append $args "--no-encryption" }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "titan.name" . }}-backup
spec:
  schedule: {{ quote $backup.schedule }}
  timeZone: {{ quote $backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        metadata:
          labels: {{- include "titan.releaseLabels" . | nindent 12 }}
        spec: {{- include "titan.cliPod" (dict "root" . "args" $args "backup" $backup) | nindent 10 }}
{{- end }}

{{- define "titan.testPod" -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "titan.name" . }}-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec: {{- include "titan.cliPod" (dict "root" . "args" (list "doctor" "--wait" "2m")) | nindent 2 }}
{{- end }}
