{{- /* Each resource is the template "titan.NAME", with patches.NAME applied. */}}
{{- $values := .Values }}
{{- /* With --reuse-values, a release of an earlier chart has no recreateWhenDown. */}}
{{- $enabled := dict
  "serviceAccount" true
  "configMap" true
  "service" true
  "peerService" true
  "statefulSet" true
  "testPod" true
  "initJob" (and .Release.IsInstall ($values.init).enabled)
  "consoleService" $values.console.enabled
  "disruptionBudget" $values.disruptionBudget.enabled
  "autoscaler" $values.autoscaling.enabled
  "scaleDownJob" $values.scaleDown.enabled
  "recreateHook" (and (ne (toString $values.recreateWhenDown) "false") (include "titan.isDown" .))
  "backupCronJob" $values.backup.enabled
  "follower" ($values.continuousBackup).enabled
  "restorer" (include "titan.isStandby" .)
  "certificate" $values.tls.certManager.issuerRef
  "networkPolicy" $values.networkPolicy.enabled
  "serviceMonitor" $values.monitoring.serviceMonitor
  "alerts" $values.monitoring.alerts
  "dashboards" $values.monitoring.dashboards
}}
{{- range $name, $_ := $values.patches }}
  {{- if not (hasKey $enabled $name) }}
    {{- fail (printf "patches.%s: expected one of %s" $name (keys $enabled | sortAlpha | join ", ")) }}
  {{- end }}
{{- end }}
{{- range $name, $isEnabled := $enabled }}
  {{- if $isEnabled }}
    {{- $resource := include (print "titan." $name) $ | fromYaml }}
    {{- with $resource.Error }}{{ fail (printf "%s: %s" $name .) }}{{ end }}
    {{- include "titan.patch" (list $resource.metadata (include "titan.metadata" $ | fromYaml)) }}
    {{- include "titan.patch" (list $resource (get ($values.patches | default dict) $name | default dict)) }}
    {{- if eq $name "statefulSet" }}{{ include "titan.checkProtection" $resource }}{{ end }}
---
{{ toYaml $resource }}
  {{- end }}
{{- end }}
