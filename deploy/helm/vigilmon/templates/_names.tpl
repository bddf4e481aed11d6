{{/*
Shortens a name to a maximum length and replaces dots. If that changes the name, a hash of the
original keeps it unique. Argument: (list NAME MAXIMUM).
*/}}
{{- define "vigilmon.shorten" -}}
{{- $name := index . 0 -}}
{{- $max := index . 1 -}}
{{- if or (gt (len $name) $max) (contains "." $name) -}}
{{- $start := $name | replace "." "-" | trunc (int (sub $max 9)) | trimAll "-" -}}
{{- printf "%s-%s" $start (sha256sum $name | trunc 8) -}}
{{- else -}}
{{- $name -}}
{{- end -}}
{{- end -}}

{{/*
Prefix of all object names. A release name may start with a digit, but a Service name may not.
The limit leaves room for "-coordinator" in the name of a StatefulSet.
*/}}
{{- define "vigilmon.fullname" -}}
{{- $name := .Release.Name -}}
{{- if regexMatch "^[0-9]" $name -}}
{{- $name = printf "vigilmon-%s" $name -}}
{{- else if not (contains "vigilmon" $name) -}}
{{- $name = printf "%s-vigilmon" $name -}}
{{- end -}}
{{- include "vigilmon.shorten" (list (.Values.fullnameOverride | default $name) 40) -}}
{{- end -}}

{{- define "vigilmon.coordinatorName" -}}
{{ include "vigilmon.fullname" . }}-coordinator
{{- end -}}

{{/*
A StatefulSet with more than 52 characters in its name cannot create pods, because the name and a
hash must fit in a label. Argument: (list ROOT REGION).
*/}}
{{- define "vigilmon.agentName" -}}
{{- $name := printf "%s-agent-%s" (include "vigilmon.fullname" (index . 0)) (index . 1) -}}
{{- include "vigilmon.shorten" (list $name 52) -}}
{{- end -}}

{{- define "vigilmon.secretName" -}}
{{- .Values.existingSecret | default (printf "%s-keys" (include "vigilmon.fullname" .)) -}}
{{- end -}}

{{- define "vigilmon.claimName" -}}
{{- .Values.coordinator.persistence.existingClaim | default (printf "%s-data" (include "vigilmon.fullname" .)) -}}
{{- end -}}

{{/* The pods' DNS search list completes this name, whatever the cluster domain is. */}}
{{- define "vigilmon.serviceHost" -}}
{{ include "vigilmon.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* Labels that never change. Argument: (list ROOT COMPONENT) or (list ROOT "agent" REGION). */}}
{{- define "vigilmon.selectorLabels" -}}
app.kubernetes.io/name: vigilmon
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- if eq (len .) 3 }}
vigilmon-region: {{ index . 2 | quote }}
{{- end }}
{{- end -}}

{{/* Same argument as vigilmon.selectorLabels. */}}
{{- define "vigilmon.labels" -}}
{{- $root := index . 0 -}}
{{ include "vigilmon.selectorLabels" . }}
app.kubernetes.io/version: {{ $root.Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{/* Name, namespace and labels. Arguments: name, id (as for vigilmon.labels), labels (optional). */}}
{{- define "vigilmon.metadata" -}}
name: {{ .name }}
namespace: {{ (first .id).Release.Namespace | quote }}
labels:
  {{- merge (include "vigilmon.labels" .id | fromYaml) (.labels | default dict) | toYaml | nindent 2 }}
{{- end -}}
