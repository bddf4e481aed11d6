{{- $name := include "vigilmon.fullname" . }}
{{- $id := list . "monitoring" }}
{{- if .Values.podMonitor.enabled }}
---
# The alert rules treat the coordinators of one job as one installation. The operator names the job
# after this object.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id "labels" .Values.podMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: vigilmon
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [coordinator, agent]}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        # Unlike its IP address, the name of a pod survives a restart.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id "labels" .Values.prometheusRule.labels) | nindent 2 }}
spec:
  groups:
    {{- range (include "vigilmon.monitoringFile" (list . "alerts.yml") | fromYaml).groups }}
    {{- /* Without a coordinator, the rule about a missing leader would always fire. */}}
    {{- if or $.Values.coordinator.enabled (eq .name "vigilmon-agent") }}
    {{- list . | toYaml | nindent 4 }}
    {{- end }}
    {{- end }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vigilmon.metadata" (dict "name" (printf "%s-dashboard" $name) "id" $id "labels" .Values.dashboard.labels) | nindent 2 }}
  {{- with .Values.dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  vigilmon.json: |
    {{- include "vigilmon.monitoringFile" (list . "dashboard.json") | trim | nindent 4 }}
{{- end }}

{{- /* Argument: (list ROOT FILE). */}}
{{- define "vigilmon.monitoringFile" -}}
{{- $path := printf "monitoring/%s" (index . 1) -}}
{{- $error := printf "the chart lacks %s; use a packaged chart, or a checkout with symbolic links enabled" $path -}}
{{- (index . 0).Files.Get $path | required $error -}}
{{- end -}}
