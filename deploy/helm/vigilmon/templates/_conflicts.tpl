{{/*
Each template here prints one line per conflict between values, with its cause and its fix.
values.schema.json checks keys and types. Formats that need an explanation are checked here, because
the schema's error would only quote a regular expression.
*/}}

{{- define "vigilmon.commonConflicts" -}}
{{- $secrets := dict
  "discovery.existingSecret" (.Values.discovery).existingSecret
  "existingSecret" .Values.existingSecret
  "ingress.tlsSecret" .Values.ingress.tlsSecret
  "postgres.existingSecret" .Values.postgres.existingSecret
  "smtp.existingSecret" .Values.smtp.existingSecret
}}
{{- range $index, $entry := include "vigilmon.regions" . | fromJsonArray }}
{{- $_ := set $secrets (printf "agents.regions[%d].existingSecret" $index) .existingSecret }}
{{- end }}
{{- /* An invalid name may be the secret itself, so it is not printed. */}}
{{- range $path, $name := $secrets }}
{{- if and $name (or (gt (len $name) 253) (not (regexMatch "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$" $name))) }}
{{ $path }} is not a valid Secret name. Store the value in a Secret, and specify the name of that Secret, in lowercase letters, digits, hyphens and dots.
{{- end }}
{{- end }}
{{- range $key, $_ := pick .Values.ingress "host" "hosts" }}
ingress.{{ $key }} is not a value of this chart. The Ingress uses the host of coordinator.publicUrl, and ingress.extraHosts for status pages.
{{- end }}
{{- end -}}

{{- define "vigilmon.coordinatorConflicts" -}}
{{- $values := .Values.coordinator -}}
{{- if and (gt (int $values.replicas) 1) (not .Values.postgres.existingSecret) }}
coordinator.replicas is {{ $values.replicas }}, but the embedded store supports one coordinator. Set postgres.existingSecret, or set coordinator.replicas=1.
{{- end }}
{{- if and $values.persistence.existingClaim .Values.postgres.existingSecret }}
coordinator.persistence.existingClaim is set, but coordinators on PostgreSQL use no volume. Remove it, or remove postgres.existingSecret.
{{- else if and $values.persistence.existingClaim (not $values.persistence.enabled) }}
coordinator.persistence.existingClaim is set, but persistence is disabled. Remove it, or set coordinator.persistence.enabled=true.
{{- end }}
{{- if and .Values.smtp.existingSecret (not .Values.smtp.from) }}
smtp.existingSecret is set without a sender address. Set smtp.from.
{{- else if and .Values.smtp.from (not .Values.smtp.existingSecret) }}
smtp.from is set without an SMTP server. Set smtp.existingSecret to a Secret that contains the SMTP URL.
{{- end }}
{{- if not (regexMatch `^(?i)https?://([a-z0-9][a-z0-9._-]*|\[[0-9a-f]*:[0-9a-f:.]+\])(:[0-9]+)?(/[a-z0-9._~/-]*)?$` (trim $values.publicUrl)) }}
coordinator.publicUrl is not a valid URL. Use http:// or https://, a host, and optionally a port and path, such as https://vigilmon.example.com.
{{- else if .Values.ingress.enabled }}
{{- $url := urlParse (trim $values.publicUrl) }}
{{- if regexMatch "^(localhost|[0-9.]+|.*:.*)$" (lower $url.hostname) }}
ingress.enabled is true, but the host of coordinator.publicUrl is {{ $url.hostname }}. Set coordinator.publicUrl to a URL with a DNS name, such as https://vigilmon.example.com.
{{- else if and .Values.ingress.tlsSecret (ne $url.scheme "https") }}
ingress.tlsSecret is set, but coordinator.publicUrl starts with http://. Use https://, or remove ingress.tlsSecret.
{{- end }}
{{- end }}
{{- with .Values.grpcService }}
{{- if and .enabled .nodePort (eq .type "ClusterIP") }}
grpcService.nodePort is set, but a ClusterIP Service has no node port. Remove it, or set grpcService.type=NodePort.
{{- end }}
{{- if and .enabled .loadBalancerSourceRanges (ne .type "LoadBalancer") }}
grpcService.loadBalancerSourceRanges is set, but grpcService.type is {{ .type }}. Remove it, or set grpcService.type=LoadBalancer.
{{- end }}
{{- end }}
{{- include "vigilmon.podConflicts" (dict "path" "coordinator" "values" $values "env" (include "vigilmon.coordinatorEnv" .) "data" "/var/lib/vigilmon") }}
{{- end -}}

{{- define "vigilmon.agentsOnlyConflicts" -}}
{{- if not (or .Values.agents.regions (.Values.discovery).enabled) }}
coordinator.enabled is false and agents.regions is empty, so there is nothing to install. Add a region, or set coordinator.enabled=true.
{{- end }}
{{- $needCoordinator := dict
  "coordinator.replicas" (gt (int .Values.coordinator.replicas) 1)
  "coordinator.maintenance" .Values.coordinator.maintenance
  "coordinator.persistence.existingClaim" .Values.coordinator.persistence.existingClaim
  "existingSecret" .Values.existingSecret
  "grpcService.enabled" .Values.grpcService.enabled
  "ingress.enabled" .Values.ingress.enabled
  "postgres.existingSecret" .Values.postgres.existingSecret
  "smtp.existingSecret" .Values.smtp.existingSecret
  "smtp.from" .Values.smtp.from
}}
{{- range $key, $isSet := $needCoordinator }}
{{- if $isSet }}
{{ $key }} applies to the coordinator, but coordinator.enabled is false. Remove it, or set coordinator.enabled=true.
{{- end }}
{{- end }}
{{- end -}}

{{- define "vigilmon.regionConflicts" -}}
{{- $names := dict -}}
{{- $tokens := dict -}}
{{- range $index, $entry := include "vigilmon.regions" . | fromJsonArray }}
{{- $path := printf "agents.regions[%d]" $index }}
{{- if or (gt (len .name) 40) (not (regexMatch "^[a-z0-9]+(-[a-z0-9]+)*$" .name)) }}
{{ $path }} has the invalid name {{ quote .name }}. Use 1 to 40 lowercase letters and digits, optionally separated by single hyphens, such as us-east.
{{- else if hasKey $names .name }}
agents.regions lists the region {{ .name }} more than once. Keep one entry, and set its replicas for more agents.
{{- end }}
{{- $_ := set $names .name true }}
{{- if .existingSecret }}
{{- $token := printf "%s/%s" .existingSecret (.key | default "token") }}
{{- if and (hasKey $tokens $token) (ne (get $tokens $token) .name) }}
The regions {{ get $tokens $token }} and {{ .name }} use the same token, but a token is valid for one region. Change {{ $path }}.existingSecret or {{ $path }}.key.
{{- end }}
{{- $_ := set $tokens $token .name }}
{{- else if not $.Values.coordinator.enabled }}
The region {{ .name }} has no join token, and coordinator.enabled is false. Set {{ $path }}.existingSecret to a Secret that contains the output of `vigilmon agent token add --region {{ .name }} --join`.
{{- else if eq .name "admin" }}
The region admin cannot have a generated token, because admin.token contains the admin token. Rename the region, or set {{ $path }}.existingSecret.
{{- else if .key }}
{{ $path }}.key is set without a Secret. Remove it, or set {{ $path }}.existingSecret.
{{- end }}
{{- $values := include "vigilmon.regionValues" (list $ $entry) | fromYaml }}
{{- $pod := dict "env" (include "vigilmon.agentEnv" (list $ $values)) "data" "/var/lib/vigilmon-agent" }}
{{- $inherited := dict }}
{{- range $key, $value := $values }}
{{- if not (hasKey $entry $key) }}{{ $_ := set $inherited $key $value }}{{ end }}
{{- end }}
{{- include "vigilmon.podConflicts" (merge (dict "path" $path "values" $entry) $pod) }}
{{- include "vigilmon.podConflicts" (merge (dict "path" "agents" "values" $inherited) $pod) }}
{{- end }}
{{- end -}}

{{- define "vigilmon.discoveryConflicts" -}}
{{- /* `helm upgrade --reuse-values` omits this key if the previous chart did not have it. */ -}}
{{- $values := .Values.discovery | default dict -}}
{{- if $values.enabled }}
{{- range $key, $value := pick $values "every" "minAge" "removeAfter" }}
{{- if not (regexMatch "^([0-9]+(ms|s|m|h|d))+$" $value) }}
discovery.{{ $key }} is {{ quote $value }}, which is not a duration. Use a number with the unit s, m, h or d, such as 5m.
{{- end }}
{{- end }}
{{- if not .Values.coordinator.enabled }}
{{- $remote := dict
  "endpoint" "the coordinator's gRPC URL, such as https://vigilmon.example.com:8441"
  "existingSecret" "a Secret that contains an editor token and the coordinator's ca.pem"
  "source" "a name that no other cluster uses"
}}
{{- range $key, $fix := $remote }}
{{- if not (get $values $key) }}
discovery.{{ $key }} is required, because coordinator.enabled is false. Set it to {{ $fix }}.
{{- end }}
{{- end }}
{{- else if $values.endpoint }}
discovery.endpoint is set, but discovery uses the coordinator of this release. Remove it, or set coordinator.enabled=false.
{{- end }}
{{- include "vigilmon.podConflicts" (dict "path" "discovery" "values" $values "env" (include "vigilmon.discoveryEnv" .)) }}
{{- end }}
{{- end -}}

{{/* Conflicts in the values of a pod. Arguments: path, values, env, data. */}}
{{- define "vigilmon.podConflicts" -}}
{{- $valueOf := dict
  "VIGILMON_ALLOW_NET" "allowNet"
  "VIGILMON_ENDPOINT" "discovery.endpoint"
  "VIGILMON_GRPC_NAMES" "coordinator.grpcNames"
  "VIGILMON_PUBLIC_URL" "coordinator.publicUrl"
  "VIGILMON_REGION" "agents.regions"
  "VIGILMON_REGIONS" "agents.regions"
  "VIGILMON_SMTP_FROM" "smtp.from"
  "VIGILMON_SMTP_URL" "smtp.existingSecret"
  "VIGILMON_STORE" "postgres.existingSecret"
  "VIGILMON_STORE_FILE" "postgres.existingSecret"
  "VIGILMON_TOKEN" "discovery.existingSecret"
}}
{{- with .values.image }}
{{- if regexMatch "(@|:[^/]*$)" .repository }}
{{ $.path }}.image.repository contains a tag or digest. Move it to {{ $.path }}.image.tag, as TAG or TAG@DIGEST.
{{- end }}
{{- end }}
{{- with .values.persistence }}
{{- if not (regexMatch `^[0-9]+(\.[0-9]+)?[MGTP]i?$` .size) }}
{{ $.path }}.persistence.size is {{ quote .size }}, which is not a valid size. Use a number with the unit Mi, Gi or Ti, such as 10Gi.
{{- end }}
{{- end }}
{{- range join "," (.values.allowNet | default list) | splitList "," }}
{{- if not (regexMatch (include "vigilmon.networkPattern" .) .) }}
{{ $.path }}.allowNet contains {{ quote . }}, which is not a network. Use private, an IP address or a CIDR range such as 10.0.0.0/8.
{{- end }}
{{- end }}
{{- $own := list }}
{{- range fromYamlArray .env }}{{ $own = append $own .name }}{{ end }}
{{- if has "VIGILMON_STORE_FILE" $own }}{{ $own = append $own "VIGILMON_STORE" }}{{ end }}
{{- range .values.extraEnv }}
{{- if has .name $own }}
{{ $.path }}.extraEnv contains {{ .name }}, which the chart sets. Remove it{{ with get $valueOf .name }}, and use {{ . }}{{ end }}.
{{- end }}
{{- end }}
{{- range .values.extraVolumes }}
{{- if has .name (list "data" "credentials" "vigilmon-store") }}
{{ $.path }}.extraVolumes contains the name {{ .name }}, which the chart uses. Rename the volume.
{{- end }}
{{- end }}
{{- range .values.extraVolumeMounts }}
{{- if has (clean .mountPath) (list $.data "/run/vigilmon" "/run/vigilmon-store") }}
{{ $.path }}.extraVolumeMounts contains the path {{ .mountPath }}, which the chart mounts. Use another path.
{{- end }}
{{- end }}
{{- range $label, $_ := pick (.values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "vigilmon-region" }}
{{ $.path }}.podLabels contains {{ $label }}, which the chart uses to select pods. Remove it.
{{- end }}
{{- end -}}

{{/* Matches an entry of VIGILMON_ALLOW_NET. Like the daemons, it ignores case, spaces and quotes. */}}
{{- define "vigilmon.networkPattern" -}}
{{- $byte := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" -}}
{{- $v4 := printf `%[1]s(\.%[1]s){3}` $byte -}}
{{- $v6 := printf "((%[1]s:){6}(%[1]s:%[1]s|%[2]s)|(%[1]s(:%[1]s){0,6})?::((%[1]s:){0,6}(%[1]s|%[2]s))?)" "[0-9a-f]{1,4}" $v4 -}}
{{- printf `^(?i)[\s"']*(private|%s(/(3[0-2]|[12]?[0-9]))?|%s(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)?[\s"']*$` $v4 $v6 -}}
{{- end -}}
