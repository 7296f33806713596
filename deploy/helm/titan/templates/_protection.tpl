{{/*
Fails if the nodes would refuse to start for lack of protection, so that an upgrade stops before it
touches a pod. Takes the patched StatefulSet, since `settings`, `env` and `patches` all have a say.
*/}}
{{- define "titan.checkProtection" -}}
  {{- $given := include "titan.nodeVariables" .spec.template | fromJson }}
  {{- $hasTls := and $given.TITAN_TLS_CERT_FILE (not (has $given.TITAN_TLS_ENABLED (list "false" "0"))) }}
  {{- $tlsMode := $given.TITAN_TLS_MODE | default "require" }}
  {{- $verifiesClients := eq (toString $given.TITAN_TLS_CLIENT_AUTH) "RequireAndVerifyClientCert" }}
  {{- $gaps := list }}
  {{- if not $hasTls }}
    {{- $gaps = append $gaps "TLS is off (set tls.existingSecret or tls.certManager.issuerRef)" }}
  {{- else if has $tlsMode (list "allow" "prefer") }}
    {{- $gaps = append $gaps (printf "the TLS mode %s admits plaintext (set settings.tlsMode to require)" $tlsMode) }}
  {{- end }}
  {{- if not (or $given.TITAN_ROOT_TOKEN_FILE $verifiesClients) }}
    {{- $gaps = append $gaps "there is no root token (set access.existingSecret)" }}
  {{- end }}
  {{- if and $gaps (not (has $given.TITAN_INSECURE (list "true" "1"))) }}
    {{- fail (printf "anybody who reaches the nodes could read and delete all data: %s. Protect them as in docs/operate/kubernetes.md of https://github.com/titan-kv/titan, or state that the network is trusted with insecure: true" (join ", and " $gaps)) }}
  {{- end }}
{{- end }}

{{/* The settings of a pod template by their variables' names, as JSON. Variables override the file. */}}
{{- define "titan.nodeVariables" -}}
  {{- $given := dict }}
  {{- range $name, $value := dig "metadata" "annotations" "titan/settings" "{}" . | fromJson }}
    {{- if not (kindIs "invalid" $value) }}
      {{- $_ := set $given (print "TITAN_" (snakecase $name | upper)) (toString $value) }}
    {{- end }}
  {{- end }}
  {{- range .spec.containers }}
    {{- if eq .name "titan" }}
      {{- range .env }}
        {{- /* The value of a reference is known only to the node, which makes the same check. */}}
        {{- if or .value .valueFrom }}{{ $_ := set $given .name (toString .value) }}{{ end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- toJson $given }}
{{- end }}
