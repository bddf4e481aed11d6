{{/* Translates the values to the settings of the daemons. */}}

{{/* agents.regions, with each plain name expanded to an entry. */}}
{{- define "vigilmon.regions" -}}
{{- $entries := list -}}
{{- range .Values.agents.regions -}}
{{- $entries = append $entries (kindIs "string" . | ternary (dict "name" .) .) -}}
{{- end -}}
{{- toJson $entries -}}
{{- end -}}

{{/* Comma-separated regions whose tokens are in the release's own Secret. */}}
{{- define "vigilmon.provisionedRegions" -}}
{{- $names := list -}}
{{- range include "vigilmon.regions" . | fromJsonArray -}}
{{- if not .existingSecret -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- end -}}
{{- $names | sortAlpha | join "," -}}
{{- end -}}

{{/* The `agents` values, with those of one region replacing them. Argument: (list ROOT ENTRY). */}}
{{- define "vigilmon.regionValues" -}}
{{- $values := omit (index . 0).Values.agents "regions" -}}
{{- range $key, $value := index . 1 -}}
{{- $_ := set $values $key $value -}}
{{- end -}}
{{- toYaml $values -}}
{{- end -}}

{{- define "vigilmon.coordinatorEnv" -}}
{{- $values := .Values.coordinator -}}
{{- $service := include "vigilmon.fullname" . -}}
{{- $names := list $service (printf "%s.%s" $service .Release.Namespace) (include "vigilmon.serviceHost" .) -}}
- {name: VIGILMON_DATA, value: /var/lib/vigilmon}
- {name: VIGILMON_KEYS, value: /run/vigilmon}
- {name: VIGILMON_PROVISION, value: /run/vigilmon}
- {name: VIGILMON_REGIONS, value: {{ include "vigilmon.provisionedRegions" . | quote }}}
- {name: VIGILMON_HTTP, value: {{ include "vigilmon.address" (list . "0.0.0.0" "::" 8440) }}}
- {name: VIGILMON_GRPC, value: {{ include "vigilmon.address" (list . "0.0.0.0" "::" 8441) }}}
- {name: VIGILMON_METRICS, value: {{ include "vigilmon.address" (list . "0.0.0.0" "::" 9465) }}}
- {name: VIGILMON_PUBLIC_URL, value: {{ trim $values.publicUrl | quote }}}
- {name: VIGILMON_GRPC_NAMES, value: {{ concat $names ($values.grpcNames | default list) | join "," | quote }}}
{{- with $values.allowNet }}
- {name: VIGILMON_ALLOW_NET, value: {{ join "," . | quote }}}
{{- end }}
{{- if .Values.postgres.existingSecret }}
- {name: VIGILMON_STORE_FILE, value: /run/vigilmon-store/url}
- name: POD_IP
  valueFrom:
    fieldRef: {fieldPath: status.podIP}
- {name: VIGILMON_ADVERTISE, value: {{ include "vigilmon.address" (list $ "$(POD_IP)" "$(POD_IP)" 8441) }}}
{{- end }}
{{- with .Values.smtp.existingSecret }}
- name: VIGILMON_SMTP_URL
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: {{ quote $.Values.smtp.key }}}
- {name: VIGILMON_SMTP_FROM, value: {{ quote $.Values.smtp.from }}}
{{- end }}
{{- end -}}

{{/* Argument: (list ROOT REGION_VALUES). */}}
{{- define "vigilmon.agentEnv" -}}
{{- $root := index . 0 -}}
{{- $values := index . 1 -}}
- {name: VIGILMON_REGION, value: {{ quote $values.name }}}
- {name: VIGILMON_AGENT_TOKEN_FILE, value: /run/vigilmon/token}
- {name: VIGILMON_AGENT_DATA, value: /var/lib/vigilmon-agent}
- {name: VIGILMON_METRICS, value: {{ include "vigilmon.address" (list $root "0.0.0.0" "::" 9464) }}}
{{- if and $root.Values.coordinator.enabled (not $values.existingSecret) }}
{{- /* The address in the token is out of date if the Secret was restored to another namespace. */}}
- {name: VIGILMON_COORDINATOR, value: "https://{{ include "vigilmon.serviceHost" $root }}:8441"}
{{- end }}
{{- with $values.allowNet }}
- {name: VIGILMON_ALLOW_NET, value: {{ join "," . | quote }}}
{{- end }}
{{- end -}}

{{- define "vigilmon.discoveryEnv" -}}
- {name: VIGILMON_ENDPOINT, value: {{ .Values.discovery.endpoint | default (printf "https://%s:8441" (include "vigilmon.serviceHost" .)) | quote }}}
- {name: VIGILMON_TOKEN, value: "@/run/vigilmon/token/token"}
- {name: VIGILMON_CA, value: /run/vigilmon/ca/ca.pem}
{{- end -}}
